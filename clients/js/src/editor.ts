// Puts the edits of this tab into the queue, in the order in which they were made.
import { cryptFile, WAITING } from "./attachments.js";
import { type Edit, type Intent, shapeOf } from "./edits.js";
import { needsKeys } from "./packing.js";
import { append, fileOf, recordOf } from "./queue.js";
import { Refused } from "./refused.js";
import { seal } from "./sealing.js";
import type { Head } from "./store.js";
import type { Tab } from "./tab.js";
import { ignore, serial } from "./tasks.js";
import type { Cipher } from "./types.js";

/** How many edits share a transaction, so that the page can draw in between. */
const EDITS_PER_WRITE = 250;

/** An edit that a list shows already, while it is on its way to the store. */
export interface Draft extends Intent {
  id: string;
  /** The clock of the store from which on the queue has it. */
  stored?: number;
}

interface Job {
  draft: Draft;
  uriOf(head: Head): string;
  keys?: Cipher;
  file?: Blob;
  /** The head when the edit was made. Its clock is 0 if it had not been read yet. */
  head: Head;
  resolve(): void;
  reject(error: unknown): void;
}

interface Prepared {
  job: Job;
  edit: Omit<Edit, "key">;
  bytes?: Uint8Array<ArrayBuffer>;
  /** For an update or an addition: the record and the names of the fields. */
  shape?: string;
}

/** Throws unless the user of `then` is still the one whose data the lists show. */
export function checkUser(then: Head, now: Head) {
  if (then.user && then.user.id === now.user?.id) return;
  throw new Refused(401, { message: "Sign in first" });
}

export class Editor {
  #tab: Tab;
  #jobs: Job[] = [];
  /** The last edit that this tab has stored. */
  #last?: { edit: Edit; shape?: string };
  #persisting: unknown;

  constructor(tab: Tab) {
    this.#tab = tab;
  }

  /** Resolves when the edit is stored. */
  add(job: Omit<Job, "head" | "resolve" | "reject">) {
    this.#persisting ??= globalThis.navigator?.storage?.persist?.().catch(ignore);
    return new Promise<void>((resolve, reject) => {
      this.#jobs.push({ ...job, head: this.#tab.head, resolve, reject });
      this.flush();
    });
  }

  /** Resolves when all edits so far are stored or have failed. */
  flush = serial(async () => {
    await this.#tab.ready;
    while (this.#jobs[0]) {
      const all: Prepared[] = [];
      for (const job of this.#jobs.splice(0, EDITS_PER_WRITE)) {
        await this.#prepare(job).then((prepared) => all.push(prepared), job.reject);
      }
      await this.#store(all);
    }
  });

  async #prepare(job: Job): Promise<Prepared> {
    const tab = this.#tab;
    const { draft, keys, file } = job;
    if (!tab.head.clock) await tab.store.sync(); // if it cannot be read, that is the reason
    if (!job.head.clock) job.head = tab.head;
    checkUser(job.head, tab.head);
    const { id, kind, expects, data } = draft;
    const uri = job.uriOf(job.head);
    if (!keys && data && tab.isEncrypted(uri)) throw needsKeys();
    const edit: Prepared["edit"] = { uri, id, kind, expects, sealed: keys && true };
    edit.data = data && (await seal(edit, data, keys));
    if (keys) tab.addKeys(keys, uri);
    if (!file) {
      const patches = kind === "update" || kind === "add";
      const shape = patches ? `${recordOf(edit)} ${kind} ${!keys} ${shapeOf(data!)}` : undefined;
      return { job, edit, shape };
    }
    const { location, key } = data!.attachment;
    edit.file = location.slice(WAITING.length);
    const bytes = new Uint8Array(await file.arrayBuffer());
    return { job, edit, bytes: key ? await cryptFile("encrypt", key, bytes) : bytes };
  }

  async #store(all: Prepared[]) {
    if (!all[0]) return;
    try {
      this.#last = await this.#tab.store.write((tx) => {
        let last = this.#last;
        for (const { job, edit, bytes, shape } of all) {
          checkUser(job.head, tx.head);
          const outdone = shape && shape === last?.shape ? last.edit : undefined;
          last = { edit: append(tx, edit, outdone), shape };
          if (bytes) tx.put(fileOf(tx.head, edit.file!), bytes);
        }
        tx.committed = (clock) => all.forEach(({ job }) => (job.draft.stored = clock));
        return last;
      });
      for (const { job } of all) job.resolve();
    } catch (error) {
      // A file that does not fit must not take the other edits with it.
      if (all[1]) for (const each of all) await this.#store([each]);
      else all[0].job.reject(error);
    }
  }
}

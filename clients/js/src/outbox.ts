// Sends edits. A batch is stored with its Idempotency-Key before it leaves, and is sent unchanged
// until it is answered. So it is done once, whichever tabs send it and however often.
import { bearer } from "./credentials.js";
import { type Entry, type Head, recordURI, type Transaction } from "./disk.js";
import { apply, combine, unseal } from "./edits.js";
import { aliased, type Answer, temporary } from "./http.js";
import { Refused } from "./refused.js";
import type { Tab } from "./tab.js";
import { backoff, serial } from "./tasks.js";
import type { Cipher } from "./types.js";

/** The default of the server's `batch_max_requests`. */
const BATCH = 25;
/**
 * Just below the default of `quinto.limit_body_bytes`. The server hangs up on a larger request, and
 * a browser that is still sending then sees no 413. Such a batch would block the queue forever.
 */
const BATCH_BYTES = 4_000_000;

/** The request for one record. */
interface Part {
  uri: string;
  id: string;
  request: object;
  /** The `at` of the last edit that it contains, and of the last one that the record had. */
  through: number;
  newest: number;
  expects?: number;
  removes: boolean;
  /** It replaces an encrypted record, and is made again if another write came first. */
  rewrites: boolean;
}

/** The key changes at each step. By it a tab notices that another one was faster. */
interface Batch {
  key?: string;
  parts?: Part[];
}

async function prepare(entry: Entry, head: Head, keys?: Cipher): Promise<Part> {
  const { uri, id } = entry;
  const path = recordURI(entry);
  const patches = entry.edits[0].data && !entry.edits[0].whole;
  const [row, edits] = await unseal(path, patches ? entry.row : undefined, entry.edits, keys);
  const edit = combine(edits);
  const { data, whole, expects, at } = edit;
  const rewrites = !!(keys && patches && !expects);
  // No record has the time 1, so the answer to that brings the version that is unknown here.
  const condition = rewrites ? (entry.row?.last_modified ?? 1) : expects;
  const method = !data ? "DELETE" : whole || keys ? "PUT" : "PATCH";
  const headers: Record<string, string> = {};
  if (method === "PATCH") headers["Content-Type"] = "application/merge-patch+json";
  if (condition) headers["If-Match"] = `"${condition}"`;
  if (condition === 0) headers["If-None-Match"] = "*";
  const body = data && { data: keys ? await keys.seal(path, apply(row ?? {}, edit)!) : data };
  const request = { method, path: aliased(path, head), headers, body: body ?? undefined };
  const newest = edits.at(-1)!.at;
  return { uri, id, request, through: at, newest, expects, removes: !data, rewrites };
}

/** Stores the answer to a part. Edits that are neither done nor parked will be sent again. */
async function settle(tx: Transaction, part: Part, { status, body }: Answer, revision: number) {
  const entry = await tx.entry(part.uri, part.id);
  const done = status < 300 || (status === 404 && part.removes);
  const row = done ? (part.removes ? undefined : body.data) : body?.details?.existing;
  const outdated = status === 412 && part.rewrites && (row || entry.row);
  if ((done || outdated) && revision >= Math.max(entry.revision, entry.floor ?? 0)) {
    Object.assign(entry, { row, revision });
  }
  if (done) {
    entry.edits = entry.edits.filter((edit) => edit.at > part.through);
    // Who goes on typing must not be in conflict with his own earlier letters.
    for (const edit of entry.edits) {
      if (part.expects && edit.expects === part.expects) edit.expects = row.last_modified;
    }
  } else if (!outdated && entry.edits.at(-1)?.at === part.newest) {
    entry.error = [status, body];
  }
  tx.save(entry);
}

const mustWait = (answer: Answer) => temporary(answer) || answer.status === 429;

/** Sends the edits of all plain lists, or with `keys` those of one encrypted list. */
export class Outbox {
  #tab: Tab;
  #lane: (head: Head) => string;
  #keys?: Cipher;
  #size = BATCH;
  #failures = 0;
  #pause?: number;

  constructor(tab: Tab, lane: (head: Head) => string, keys?: Cipher) {
    this.#tab = tab;
    this.#lane = lane;
    this.#keys = keys;
  }

  /** Ends the pause after a failure. */
  resume = () => {
    clearTimeout(this.#pause);
    this.#pause = 0;
    this.step();
  };

  /** Stores a batch, or sends the stored one. Each write to the disk leads to the next step. */
  step = serial(async () => {
    const tab = this.#tab;
    if (this.#pause || tab.closed || !(this.#keys || tab.leads)) return;
    const [head, lane, batch, entries] = await tab.disk.read(async (tx) => {
      const lane = this.#lane(tx.head);
      const batch: Batch = (await tx.get(0, lane)) ?? {};
      return [tx.head, lane, batch, await tx.waiting(this.#size, lane)] as const;
    });
    if (!head.token) return;
    if (!batch.parts && !entries[0]) return (this.#size = BATCH);
    const work = await (batch.parts ? this.#send(batch, head) : this.#pack(entries, head));
    if (!work) return;
    return tab.disk.write(async (tx) => {
      const now: Batch = (await tx.get(0, lane)) ?? {};
      if (tx.head.token === head.token && now.key === batch.key) {
        tx.put({ key: crypto.randomUUID(), parts: await work(tx) }, 0, lane);
      }
    });
  });

  /** Makes the parts of a batch. Edits that are too large, or cannot be encrypted, are parked. */
  async #pack(entries: Entry[], head: Head) {
    let parts: Part[] | undefined;
    const failed: [Entry, Partial<Refused>][] = [];
    let total = 0;
    for (const entry of entries) {
      try {
        const part = await prepare(entry, head, this.#keys);
        const bytes = new TextEncoder().encode(JSON.stringify(part.request)).length;
        if (bytes > BATCH_BYTES) throw new Refused(413, { message: "The record is too large" });
        if ((total += bytes) > BATCH_BYTES) break;
        (parts ??= []).push(part);
      } catch (error) {
        failed.push([entry, error as Error]);
      }
    }
    return async (tx: Transaction) => {
      for (const [{ uri, id }, { status = 0, message }] of failed) {
        tx.save({ ...(await tx.entry(uri, id)), error: [status, { message }] });
      }
      return parts;
    };
  }

  /** Sends a batch once. It returns how to store the answer, or nothing if it must go again. */
  async #send({ key, parts = [] }: Batch, { token }: Head) {
    const requests = parts.map((part) => part.request);
    const headers = { ...bearer(token), "Idempotency-Key": key! };
    const whole = await this.#tab.http.send("POST", "/batch", { requests }, headers);
    const answers: Answer[] = whole.body?.responses ?? [whole];
    const signedOut = answers.some(({ status }) => status === 401);
    // The page of a proxy or of a hotel's network says nothing about the edits.
    const genuine = whole.body?.responses || whole.body?.errno || whole.status === 413;
    const unanswered = !genuine || mustWait(whole);
    if (signedOut) this.#tab.renew();
    if (signedOut || unanswered || answers.some(mustWait)) {
      const asked = Number(whole.headers?.get("Retry-After")) * 1000;
      this.#pause = setTimeout(this.resume, asked || backoff(this.#failures++));
      if (signedOut || unanswered) return;
    } else {
      this.#failures = 0;
    }
    return async (tx: Transaction) => {
      // Refused as a whole, perhaps for its size: smaller batches find the edit that is to blame.
      if (answers.length < parts.length) return void (this.#size = parts.length >> 1);
      const revision = Number(whole.headers?.get("Quinto-Revision"));
      for (const [i, answer] of answers.entries()) {
        if (!mustWait(answer)) await settle(tx, parts[i], answer, revision);
      }
    };
  }
}

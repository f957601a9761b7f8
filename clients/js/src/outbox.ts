// Sends the queue, one batch at a time. Each step ends with a write to the store, and each write
// leads to the next step, so any tab can go on where another has stopped.
import { SEALED_FILE } from "./attachments.js";
import { bearer } from "./credentials.js";
import { type Edit, isFileEdit } from "./edits.js";
import { aliased, type Answer, type HeaderFields, isError, refusalOf } from "./http.js";
import { revisionOf, temporary } from "./http.js";
import { type Facts, needsKeys, pack, refuse, type Step } from "./packing.js";
import { batchesOf, editsOf, fileOf, markTried, nextTurn, type Outcome } from "./queue.js";
import { recordOf, settle, type Turn, unchanged } from "./queue.js";
import { Refused } from "./refused.js";
import { type Batch, type Context, outcomeOf, type Part } from "./requests.js";
import type { Head } from "./store.js";
import type { Tab } from "./tab.js";
import { backoff, ignore, serial, type Timer } from "./tasks.js";
import type { Cipher } from "./types.js";

/** The default of the server's `batch_max_requests`. */
const BATCH = 25;
/** For how many ms news from the server shows that it can be reached. It has heartbeats. */
const FRESH = 20_000;
/** For how many ms it is believed that a list is plain, or that there is no gatekeeper. */
const BELIEVE = 60_000;
/**
 * After how many failed tries an edit is given up, and the edits of a batch are sent one by one.
 * Only tries count in which other requests got through. A firewall's 403 is soon clear. quinto's
 * own 503 may well pass, so it gets about a minute with the default `retry_after_seconds`.
 */
const TRIES = {
  refused: { edit: 3, batch: 1 },
  lost: { edit: 9, batch: 3 },
  unavailable: { edit: 18, batch: 3 },
};
/** The longest pause that a `Retry-After` can ask for, in ms. */
const MAX_PAUSE = 60_000;

/** Ends a step. It is tried again after a pause. */
class RetryLater {
  constructor(readonly answer?: Partial<Answer>) {}
}

const mustWait = (answer: Pick<Answer, "status" | "body">) =>
  temporary(answer) || answer.status === 429 || answer.status === 401;

function triesFor(answer: Answer) {
  if (!mustWait(answer)) return TRIES.refused;
  return answer.status === 503 && isError(answer) ? TRIES.unavailable : TRIES.lost;
}

/** Of the other version of a conflict, this keeps only what a retry needs. */
function withoutRecords(outcome: Outcome): Outcome {
  const details = outcome.error?.[1]?.details;
  const { id, last_modified } = details?.existing ?? {};
  if (id) details.existing = { id, last_modified };
  return { ...outcome, version: undefined };
}

export class Outbox {
  #tab: Tab;
  #size = BATCH;
  /** Up to the edit with this key, batches stay as small as they are. */
  #smallUntil = "";
  #failures = 0;
  #pause?: Timer;
  /** The newest event of the server that is known, and when it was heard of. */
  #newest?: [id: string, at: number];
  /** When plain lists and the root were last looked at. */
  #looked = new Map<string, number>();
  /** The root has named a gatekeeper, or could not be read. */
  #gated?: boolean;
  /** The key of the batch that this tab has just made, until it is sent. */
  #untried?: string;
  /** The key of a batch that keeps failing, and how many tries in a row count against it. */
  #suspicion: [key: string, tries: number] = ["", 0];
  /** The last part that had to be computed again, because the server had another version. */
  #outdated?: Part;

  constructor(tab: Tab) {
    this.#tab = tab;
  }

  /** Ends the pause after a failure. */
  resume = () => {
    clearTimeout(this.#pause);
    this.#pause = undefined;
    this.step();
  };

  /** Notes an event of the server. */
  saw(id: string) {
    const [revision, mark] = id.split(/\W/);
    const [known, knownMark] = this.#newest?.[0].split("-") ?? [];
    const newest = mark === knownMark ? Math.max(+revision, +known) : revision;
    this.#newest = [`${newest}-${mark}`, Date.now()];
  }

  /** Stores a batch, or sends the stored one. */
  step = serial(async () => {
    const tab = this.#tab;
    if (this.#pause || tab.closed || !tab.head.token) return;
    try {
      const turn = await tab.store.read((state) => nextTurn(state, this.#size, tab.sender));
      if (!turn?.head.token) return;
      if (turn.due[0]?.edit.key > this.#smallUntil && this.#size < BATCH) {
        this.#size = BATCH;
        return void this.step();
      }
      await (turn.batch ? this.#send(turn, turn.batch) : this.#pack(turn));
    } catch (error) {
      const answer = error instanceof RetryLater ? error.answer : void console.error(error);
      if (answer?.status === 401) tab.renew();
      const asked = Math.min(Number(answer?.headers?.get("Retry-After")) * 1000, MAX_PAUSE);
      this.#newest = undefined;
      if (!tab.closed) this.#pause = setTimeout(this.resume, asked || backoff(this.#failures));
      this.#failures++;
    }
  });

  /** Writes, unless the user or the batch has changed since the turn was read. */
  #store({ head, group, batch }: Turn, step: Step) {
    return this.#tab.store.insist((tx) => {
      if (tx.head.id !== head.id || tx.head.user?.id !== head.user?.id) return;
      const batches = tx.table<Batch>(batchesOf(head));
      if (batches.get(group)?.key !== batch?.key) return;
      batches.set(group, undefined);
      step(tx);
      return batches.get(group)?.key;
    });
  }

  async #ask(head: Head, method: string, path: string, body?: unknown, fields?: HeaderFields) {
    const headers = { ...bearer(head.token), "Quinto-Sync": "1", ...fields };
    const answer = await this.#tab.http.send(method, path, body, headers);
    const { revision, history } = revisionOf(answer);
    if (revision && history) this.saw(`${revision}-${history}`);
    return answer;
  }

  /** Returns the newest keys of a group, or why there are none. */
  async #keys(group: string): Promise<{ keys?: Cipher; sealedWith?: string; error?: Refused }> {
    let keys: Cipher | undefined;
    try {
      if (group) keys = await this.#tab.keysOf(group);
      return { keys, sealedWith: await keys?.refresh?.() };
    } catch (error: any) {
      if (error.status !== undefined && mustWait(error)) throw new RetryLater({ status: error.status });
      return { keys, error };
    }
  }

  async #pack(turn: Turn) {
    const { due } = turn;
    const keys = await this.#keys(turn.group);
    const barred = keys.error ? {} : await this.#lookAhead(turn);
    const facts = { ...keys, since: this.#newest?.[0], barred, gated: this.#gated };
    const step = await pack(turn, facts);
    const read = due.flatMap(({ edit, refused }) => [edit, ...refused]);
    const store = (step: Step) => this.#store(turn, (tx) => unchanged(tx, read) && step(tx));
    const key = await store(step).catch((error) => {
      if (error.status !== 507) throw error;
      if (due[1]) return void this.#shrink(due.at(-1)!.edit, 1);
      return store(refuse(due[0].edit, error));
    });
    if (!due[0].edit.since) this.#untried = key;
    this.step();
  }

  /**
   * Makes sure that a node answers, since an edit that has been tried can no longer be changed.
   * Returns why the text of some plain lists must not leave: they turn out to be encrypted, or a
   * firewall does not let us ask.
   */
  async #lookAhead({ head, group, due }: Turn) {
    const isOld = (at = 0, ms = BELIEVE) => Math.abs(Date.now() - at) > ms;
    const look = async (path: string, failures = 0): Promise<any> => {
      const answer = await this.#ask(head, "POST", "/batch", {
        requests: [{ method: "GET", path: aliased(path, head) }],
      });
      const part: Answer | undefined = answer.body?.responses?.[0];
      if (!part && (mustWait(answer) || !isError(answer))) {
        if (mustWait(answer) || path === "/") throw new RetryLater(answer);
        // A balancer can give each second request to a broken node. A hotel's page would answer
        // for the root, too.
        if (failures > 1) return refusalOf(answer);
        if (failures) await look("/");
        return look(path, failures + 1);
      }
      this.#looked.set(path, Date.now());
      const capabilities = part?.body?.capabilities;
      if (path === "/") this.#gated = !capabilities || !!capabilities.gatekeeper;
      return part?.body;
    };
    const barred: Facts["barred"] = {};
    for (const uri of new Set(due.map(({ edit }) => edit.uri))) {
      if (group || !isOld(this.#looked.get(uri))) continue;
      const found = await look(uri);
      barred[uri] =
        found instanceof Refused ? found : found?.data?.quinto?.encrypted && needsKeys();
      if (barred[uri]) this.#looked.delete(uri);
    }
    if (isOld(this.#newest?.[1], FRESH) || (due[1] && isOld(this.#looked.get("/")))) {
      await look("/");
    }
    return barred;
  }

  #shrink(last: Edit, size: number) {
    this.#size = size;
    if (last.key > this.#smallUntil) this.#smallUntil = last.key;
  }

  async #send(turn: Turn, batch: Batch) {
    const { head } = turn;
    const edits = await this.#tab.store.read(({ table }) =>
      batch.parts.map(({ key }) => table<Edit>(editsOf(head)).get(key)!),
    );
    if (!edits[0]) return; // the user has signed out
    const { keys, sealedWith } = await this.#keys(turn.group);
    // A member may have been removed, who has the key of this batch.
    if (sealedWith !== batch.sealedWith && !(await this.#arrived(head, batch))) {
      return this.#unpack(turn, edits);
    }
    const again = batch.key !== this.#untried;
    this.#untried = undefined;
    const whole = await this.#post(head, batch, edits, again);
    if (whole.status === 503 && whole.body?.details?.frozen) {
      // The bucket may move to a cell that could not tell that this try has done nothing.
      if (!again) await this.#store(turn, ignore);
      throw new RetryLater(whole);
    }
    const parts: Answer[] | undefined = whole.body?.responses;
    const succeeded = whole.status === 204 || (whole.status < 300 && whole.body?.location);
    const single = isFileEdit(edits[0]) && (succeeded || isError(whole));
    const genuine = parts?.length === edits.length || single || isError(whole);
    if (!genuine || [500, 503].includes(whole.status)) return this.#suspect(turn, edits, whole);
    // If the session still works, a 401 is a gatekeeper's refusal.
    if (single && whole.body?.errno === 104) await this.#arrived(head, batch);
    else if (!parts && mustWait(whole)) throw new RetryLater(whole);
    if (!parts && !single) return this.#refuseAll(turn, edits, whole);
    // Without the right, a file is refused unread, even if an earlier try has brought it.
    const unread = single && again && whole.status === 403;
    if (unread && (await this.#arrived(head, batch))) whole.status = 204;
    return this.#settle(turn, edits, whole, again, keys);
  }

  /** Stores what the answer to a batch means. `again` says that it was not the first try. */
  async #settle(turn: Turn, edits: Edit[], whole: Answer, again: boolean, keys?: Cipher) {
    const [head, batch] = [turn.head, turn.batch!];
    const parts: Answer[] | undefined = whole.body?.responses;
    const aborted = batch.transaction && whole.status >= 400;
    const failed = refusalOf(whole).part!;
    const get = (edit: Edit) => this.#get(head, edit);
    const records = edits.map(recordOf);
    const undone = aborted && records.indexOf(records[failed]) < failed;
    const outdated = this.#outdated;
    const context: Context = { ...revisionOf(whole), undone, keys, outdated, get };
    const outcomes: Outcome[] = [];
    for (const [i, answer] of (parts ?? [whole]).entries()) {
      if (aborted && failed !== i) continue; // it was not done, and goes again
      outcomes.push(await outcomeOf(edits[i], batch.parts[i], answer, context));
    }
    const store = (outcomes: Outcome[]) =>
      this.#store(turn, (tx) => {
        // That this try has done nothing does not mean that an earlier one has not.
        if (aborted && again) markTried(tx, edits, batch);
        settle(tx, outcomes);
      });
    // Without room for the records, the queue must still go on. A stream brings them later.
    await store(outcomes).catch(() => store(outcomes.map(withoutRecords)));
    const decided = outcomes.some(({ done, error }) => done || error);
    this.#outdated = decided ? undefined : batch.parts[aborted ? failed : 0];
    if (decided) this.#failures = 0;
    // Others keep writing first, unless a transaction has got further than last time.
    else if (this.#outdated!.key <= outdated?.key! && this.#failures++) throw new RetryLater();
  }

  /** Sends a batch once. A file travels alone, and not as a batch. */
  async #post(head: Head, batch: Batch, edits: Edit[], again: boolean) {
    const { key, parts, transaction, since } = batch;
    const [first] = edits;
    const fields: HeaderFields = { "Idempotency-Key": key };
    if (again && since) fields["Quinto-Sync"] = `retry=${since}`;
    if (!isFileEdit(first)) {
      const requests = parts.map(({ request }, i) => {
        const { kind, data } = edits[i];
        const body = request.body ?? (kind === "add" ? { add: data } : data && { data });
        return { ...request, body };
      });
      return this.#ask(head, "POST", "/batch", { requests, transaction }, fields);
    }
    const { method, path, headers, body } = parts[0].request;
    const form = first.file ? new FormData() : undefined;
    if (form) {
      const bytes = await this.#tab.store.get(fileOf(head, first.file!));
      if (bytes === undefined) throw new RetryLater(); // another tab was faster
      const { filename = SEALED_FILE, mimetype } = first.sealed ? {} : first.data!.attachment;
      if (body) form.set("data", JSON.stringify(body.data));
      form.set("attachment", new Blob([bytes], { type: mimetype }), filename);
    }
    return this.#ask(head, method, path, form, { ...headers, ...fields });
  }

  async #get(head: Head, edit: Edit) {
    const answer = await this.#ask(head, "GET", aliased(recordOf(edit), head));
    const row = answer.status === 200 ? answer.body?.data : undefined;
    if (row || (answer.status === 404 && isError(answer))) return { row, ...revisionOf(answer) };
    if (mustWait(answer)) throw new RetryLater(answer);
  }

  /** Asks whether a batch has been done, by using its key for a request that changes nothing. */
  async #arrived(head: Head, { key }: Batch) {
    const body = { requests: [{ method: "GET", path: "/" }] };
    const answer = await this.#ask(head, "POST", "/batch", body, { "Idempotency-Key": key });
    const used = answer.status === 400 && isError(answer);
    if (!used && !answer.body?.responses) {
      this.#suspicion = ["", 0];
      throw new RetryLater(answer);
    }
    return used;
  }

  /**
   * Deals with a try that has decided nothing. A dead network or a hotel's page says nothing about
   * the edits. But if other requests get through each time, a firewall or a gatekeeper cannot cope
   * with their content, and they must not hold up the queue forever.
   */
  async #suspect(turn: Turn, edits: Edit[], answer: Answer) {
    const { key } = turn.batch!;
    const tries = this.#suspicion[0] === key ? this.#suspicion[1] + 1 : 1;
    // Now twice, now once, or a balancer that takes turns could give each try to its dead node.
    if (tries % 2) await this.#arrived(turn.head, turn.batch!);
    const arrived = await this.#arrived(turn.head, turn.batch!);
    this.#suspicion = [key, tries];
    const { edit, batch } = triesFor(answer);
    if (tries < (edits[1] && !arrived ? batch : edit)) throw new RetryLater(answer);
    this.#failures = 0;
    if (!arrived) return this.#refuseAll(turn, edits, answer, 1);
    const body = { errno: 122, message: "The edit has arrived, but its answer does not" };
    return this.#refuseAll(turn, edits, { ...answer, status: 409, body });
  }

  /** Deals with the refusal of a whole batch. Smaller ones find the edit that is to blame. */
  #refuseAll(turn: Turn, edits: Edit[], answer: Answer, size = edits.length >> 1) {
    // The server has done the batch, and cannot give its answer again.
    const unknown = answer.status === 409 && answer.body?.errno === 122;
    if (edits[1] && !unknown) {
      this.#shrink(edits.at(-1)!, size);
      return this.#unpack(turn, edits);
    }
    const { status, errno, message, details } = refusalOf(answer);
    const body = { errno, message, details: unknown ? { outcome: "unknown" } : details };
    const outcomes = edits.map((edit): Outcome => ({ edit, error: [status, body] }));
    return this.#store(turn, (tx) => settle(tx, outcomes));
  }

  /** Forgets a batch, but not that its edits may have been sent. */
  #unpack(turn: Turn, edits: Edit[]) {
    return this.#store(turn, (tx) => markTried(tx, edits, turn.batch!));
  }
}

// Decides what happens to the edits at the front of the queue.
import { type Edit, isFileEdit, join, overlap, replacesObject } from "./edits.js";
import { batchesOf, drop, type Due, editsOf, recordOf, type Turn } from "./queue.js";
import { Refused } from "./refused.js";
import { type Batch, type Part, partOf } from "./requests.js";
import { openEdit, seal } from "./sealing.js";
import type { Transaction } from "./store.js";
import type { Cipher } from "./types.js";
import { type Fields, invalid, randomHex, same } from "./values.js";

/** A batch grows up to this size, which is what many proxies allow. */
const BATCH_BYTES = 1_000_000;
/**
 * Just below the default of `quinto.limit_body_bytes`. The server hangs up on a larger request, and
 * a browser that is still sending then sees no 413.
 */
const EDIT_BYTES = 4_000_000;

/** What is to be stored, provided that the edits of the turn have not changed. */
export type Step = (tx: Transaction) => void;

/** What is known from the server when a batch is made. */
export interface Facts extends Pick<Batch, "since" | "sealedWith"> {
  keys?: Cipher;
  /** Why nothing may be sent with these keys, or why there are none. */
  error?: Refused;
  /** Why no plain text of a list may be sent, by its URI. */
  barred: Record<string, Refused | undefined>;
  /** The server may have a gatekeeper. */
  gated?: boolean;
}

export const needsKeys = () => invalid("The list is encrypted, and needs its keys");

/** Returns the step that refuses an edit. */
export function refuse(edit: Edit, { status = 400, errno, message }: Partial<Refused>): Step {
  const error: Edit["error"] = [status, { errno, message }];
  return (tx) => tx.table<Edit>(editsOf(tx.head)).set(edit.key, { ...edit, error });
}

/** Returns the step that joins an edit with refused ones, if it depends on any. */
async function joining({ edit, refused }: Due, keys?: Cipher): Promise<Step | undefined> {
  if (!refused[0]) return;
  const reads = edit.kind === "update" || edit.restores;
  const related = refused.filter((other) => !reads || !other.sealed === !edit.sealed);
  const earlier = reads ? await Promise.all(related.map((e) => openEdit(e, keys))) : related;
  const opened = await openEdit(edit, keys);
  // Edits that have missed the record go again when it is back, and must not undo a later value.
  const undoes = ({ kind, error, data }: Edit) =>
    edit.restores && kind === "update" && error![0] === 404 && overlap(data, opened.data, same);
  const outdone = related[earlier.findIndex(undoes)];
  const message = "The record was put back with another value";
  if (outdone) return refuse(outdone, { status: 409, errno: 122, message });
  const sum = join(earlier, opened);
  if (!sum) return;
  const data = sum.edit?.data && (await seal(edit, sum.edit.data, keys));
  return (tx) => {
    for (const other of sum.replaces) drop(tx, other);
    const edits = tx.table<Edit>(editsOf(tx.head));
    edits.set(edit.key, undefined);
    if (sum.edit) edits.set(sum.edit.key, { ...sum.edit, data });
  };
}

/** Whether an edit can be sent without the answer to an earlier one of its record. */
const isBlind = ({ kind, sealed, expects, data }: Edit, before?: Fields) =>
  expects === undefined &&
  (kind === "remove" ||
    ((kind === "update" || kind === "add") && (sealed ? before : !replacesObject(data))));

/**
 * Whether a gatekeeper may want to read what other edits write, which it cannot within a batch:
 * they are of another list, or this edit names one of their records.
 */
function mayRefer({ uri, id, data }: Edit, others: Due[]) {
  const words = new Set(JSON.stringify(data ?? 0).split(/["/]/));
  return others.some(({ edit }) => edit.uri !== uri || (edit.id !== id && words.has(edit.id)));
}

/**
 * Returns the step that stores a batch of as many edits as can travel together. If the first edit
 * cannot be sent as it is, the step joins or refuses it instead.
 */
export async function pack({ head, group, due }: Turn, facts: Facts): Promise<Step> {
  const { keys, sealedWith, error } = facts;
  if (error && !keys) return refuse(due[0].edit, error);
  const parts: Part[] = [];
  /** The records of the parts. Encrypted ones are written whole, so their new fields are known. */
  const records = new Map<string, Fields | undefined>();
  let bytes = 0;
  for (const next of due) {
    const { edit } = next;
    if (parts[0] && (isFileEdit(edit) || edit.since !== due[0].edit.since)) break;
    const before = records.get(recordOf(edit));
    if (records.has(recordOf(edit)) && !isBlind(edit, before)) break;
    if (facts.gated && mayRefer(edit, due.slice(0, parts.length))) break;
    let instead: Step | undefined;
    try {
      if (edit.data && facts.barred[edit.uri]) throw facts.barred[edit.uri];
      instead = await joining(next, keys);
      if (!instead) {
        if (error) throw error;
        const opened = { ...next, edit: await openEdit(edit, keys) };
        const [part, data] = await partOf(opened, head, keys, before);
        const size = new TextEncoder().encode(JSON.stringify(part.request.body ?? edit)).length;
        if (size > EDIT_BYTES) throw new Refused(413, { message: "The record is too large" });
        if ((bytes += size) > BATCH_BYTES && parts[0]) break;
        parts.push(part);
        records.set(recordOf(edit), keys && data);
      }
    } catch (error: any) {
      instead = refuse(edit, error);
    }
    if (instead && !parts[0]) return instead;
    if (instead || isFileEdit(edit)) break;
  }
  const repeats = records.size < parts.length;
  const transaction = repeats || (!!parts[1] && parts.some(({ from }) => from !== undefined));
  const since = due[0].edit.since ?? facts.since;
  const batch: Batch = { key: randomHex(), parts, transaction, since, sealedWith };
  return (tx) => tx.table<Batch>(batchesOf(head)).set(group, batch);
}

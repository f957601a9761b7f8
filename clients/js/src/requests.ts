// How edits become requests, and what the answers mean for them.
import { apply, type Edit, isFileEdit, merge, overlap, replacesObject, standard } from "./edits.js";
import { aliased, type Answer, type HeaderFields } from "./http.js";
import { type Due, type Outcome, recordOf } from "./queue.js";
import { open, openEdit, seal } from "./sealing.js";
import type { Head } from "./store.js";
import type { Cipher } from "./types.js";
import { type Fields, same } from "./values.js";

/** The request for one edit. */
export interface Part {
  /** The key of the edit. */
  key: string;
  /** Without a `body`, that is the `data` of the edit, which a full device cannot store twice. */
  request: { method: string; path: string; headers: HeaderFields; body?: { data: Fields } };
  /**
   * It was computed from the version with this `last_modified` (0: from none), and is computed
   * again if the server has another.
   */
  from?: number;
  /** What the edit's condition needs. A newer version is a conflict, however often it is tried. */
  needs?: number;
}

/** Requests as they are stored before they leave, and sent unchanged until they are answered. */
export interface Batch {
  /**
   * The Idempotency-Key. By it the batch is done once, whichever tabs send it and however often.
   */
  key: string;
  parts: Part[];
  /** All parts are done or none, because one must not pass another that fails. */
  transaction: boolean;
  /** The id of an event before its first try. */
  since?: string;
  /** What `Cipher.refresh` called the key with which it is encrypted. */
  sealedWith?: string;
}

/** The server refuses this `last_modified` for a record, so as a condition it always fails. */
export const NEVER = Number.MAX_SAFE_INTEGER;

/** Returns the `last_modified` that an edit needs. This device's own writes do not count. */
function conditionOf({ edit: { expects }, entry }: Due) {
  if (expects === undefined) return;
  const [from, to, created] = entry?.own ?? [];
  if (!expects) return created ? to : NEVER;
  return from! <= expects && expects <= to! ? to : expects;
}

/**
 * Returns the fields with which a lost version is put back, and whether they overwrite a value that
 * somebody else may have written since the restore.
 */
function restored({ edit, entry }: Due, row?: Fields, present?: Fields) {
  const { data, restores } = edit;
  const [from, to] = entry?.own ?? [];
  const newer = (row && to === row.last_modified ? from : row?.last_modified) > restores!;
  // A file that the backup lacks cannot come back, and one that the server has stays.
  const lost = row?.attachment ? { ...data, attachment: present?.attachment } : data!;
  const clashes = newer && overlap({ ...lost, schema: present!.schema }, present, same);
  return { data: newer ? merge(present, lost) : lost, clashes };
}

/**
 * Returns the request for an edit, which has been decrypted, and its plain data. `before` is an
 * encrypted record as an earlier part of the same transaction leaves it.
 */
export async function partOf(due: Due, head: Head, keys?: Cipher, before?: Fields) {
  const { edit, entry } = due;
  const { kind, key } = edit;
  let { data } = edit;
  let method =
    { create: "PUT", update: "PATCH", add: "PATCH", attach: "POST" }[kind as string] ?? "DELETE";
  const needs = conditionOf(due);
  const row = entry?.revision ? entry.row : undefined;
  const version: number = row?.last_modified ?? 0;
  let condition = needs;
  let from: number | undefined;
  if (before) {
    data = apply(before, edit);
  } else if (
    edit.restores ||
    (keys ? kind === "update" || kind === "attach" : replacesObject(data))
  ) {
    // The server cannot do this merge, so the device does, and the write is a compare-and-swap.
    const present = row && (await open(edit, row, keys));
    const back = edit.restores ? restored(due, row, present) : undefined;
    data = back?.data ?? (keys ? apply(present ?? {}, edit) : standard(data, present));
    if (keys && row) method = kind === "attach" ? method : "PATCH"; // PUT would drop the file
    // What cannot be written over this row is still sent, because the row may be outdated.
    const holds = needs ? needs === version : (row || back) && !back?.clashes;
    condition = holds ? version : NEVER;
    from = version;
  } else if (needs !== edit.expects && needs !== NEVER) {
    from = version; // only the answer tells whether a restore has kept this device's writes
  }
  const headers: HeaderFields = {};
  if (condition) headers["If-Match"] = `"${condition}"`;
  else if (kind === "create") headers["If-None-Match"] = "*";
  else if (isFileEdit(edit)) headers["If-Match"] = "*";
  if (method === "PATCH" && !keys) headers["Content-Type"] = "application/merge-patch+json";
  const path = aliased(recordOf(edit), head) + (isFileEdit(edit) ? "/attachment" : "");
  const body =
    data && (keys || data !== edit.data) ? { data: await seal(edit, data, keys) } : undefined;
  const part: Part = { key, request: { method, path, headers, body }, from, needs };
  return [part, data] as const;
}

/** Whether a record is as an edit would leave it. */
async function hasEffect(edit: Edit, row: Fields | undefined, keys?: Cipher) {
  if (!row || isFileEdit(edit)) return false;
  try {
    const present = await open(edit, row, keys);
    const after = apply(present, await openEdit(edit, keys));
    // A collection with a schema adds this field.
    return !!after && same({ ...present, schema: 0 }, { ...after, schema: 0 });
  } catch {
    return false;
  }
}

/** Returns a record's `last_modified` before and after a write, from the answer to a part. */
export const replacedOf = ({ headers }: Answer) =>
  new Headers(headers).get("Quinto-Replaced")?.split(" ").map(Number);

/** What `outcomeOf` needs besides the answer to a part. */
export interface Context {
  /** The revision and the history of the whole answer. */
  revision: number;
  history: string | null;
  /** The answer shows an earlier write of the record, which its failed transaction has undone. */
  undone: boolean;
  keys?: Cipher;
  /** The last part that had to be computed again. */
  outdated?: Part;
  /** Asks the server for the record of an edit. It gives nothing if the user cannot read it. */
  get(edit: Edit): Promise<Outcome["version"]>;
}

/** Returns what the answer to a part means. */
export async function outcomeOf(edit: Edit, part: Part, answer: Answer, c: Context): Promise<Outcome> {
  const { status, body } = answer;
  const { kind } = edit;
  const { existing, revision: written } = body?.details ?? {};
  const at = (row?: Fields) => ({ row, revision: c.revision, written, history: c.history });
  if (status < 300) {
    const replaced = replacedOf(answer);
    const row = kind === "remove" ? undefined : body?.data;
    return { edit, done: true, replaced, version: isFileEdit(edit) ? await c.get(edit) : at(row) };
  }
  if (status === 409 && body?.details?.outcome && (await hasEffect(edit, existing, c.keys))) {
    return { edit, done: true, version: at(existing) };
  }
  const refused: Outcome = { edit, error: [status, body] };
  // What is put back as a creation needs a right on the list, which a change of it does not.
  const mayExist = edit.restores && status === 403;
  if (![110, 111, 114].includes(body?.errno) && !mayExist) return refused;
  // A gatekeeper's refusal has no details, and an answer that is given again can lack them.
  const version = existing || (status === 404 && body.details) ? at(existing) : await c.get(edit);
  if (!version) return refused;
  const { row } = version;
  if (!row && (kind === "remove" || kind === "detach")) {
    return { edit, done: true, version: c.undone || kind === "detach" ? undefined : version };
  }
  const found = row?.last_modified ?? 0;
  const { key, from = found, needs } = part;
  // The local copy does not take an answer if it is full, or if the server's disk was set back.
  const stuck = key === c.outdated?.key && from === c.outdated.from;
  const outdated = from !== found && !(found > needs! || stuck);
  if (outdated && (row || edit.restores)) return { edit, version };
  if (row && status === 412) return { edit, error: [412, { ...body, details: { existing: row } }] };
  if (kind === "create") return refused;
  // No stream tells of a record that it does not choose, and the edit would bring it into a filter.
  const gone = { edit, version: c.undone ? undefined : version };
  const missing = { errno: 110, message: "The record does not exist" };
  return { ...gone, error: [404, status === 404 ? { ...missing, ...body } : missing] };
}

// The queue of a user's edits: one for all lists, in the order in which they were made. An edit
// leaves it when the server has done it, or when the user discards it.
import { apply, type Edit, HELD, oldest } from "./edits.js";
import { type Entry, Replica, rowsOf, type Version } from "./replica.js";
import type { Batch } from "./requests.js";
import { type Head, type Snapshot, sortable, tableOf, type Transaction } from "./store.js";
import { same } from "./values.js";

export const editsOf = (head: Head) => tableOf(head, "edits");
/** Has the batch that is being sent: under "" for plain lists, or the URI of an encrypted one. */
export const batchesOf = (head: Head) => tableOf(head, "batches");
export const fileOf = (head: Head, name: string) => tableOf(head, "files", name);

/** Names the batch in which an edit travels. Each encrypted list has its own. */
export const groupOf = ({ sealed, uri }: Edit) => (sealed ? uri : "");
export const recordOf = ({ uri, id }: Pick<Edit, "uri" | "id">) => `${uri}/records/${id}`;

/**
 * Appends an edit, and returns it as it is stored. If `outdone` is the last edit and not on its
 * way, the new one takes its place, so that typing does not fill the queue.
 */
export function append(tx: Transaction, made: Omit<Edit, "key">, outdone?: Edit): Edit {
  const edits = tx.table<Edit>(editsOf(tx.head));
  const replica = new Replica(tx, made.uri);
  const { row, lost } = replica.entry(made.id);
  let edit: Edit = { ...made, key: sortable(tx.head.edits + 1), base: row?.last_modified };
  if (lost && (made.kind === "create" || made.kind === "remove")) {
    if (made.kind === "create") edit.restores = lost.row.last_modified;
    replica.change(made.id, { lost: undefined });
  }
  const batch = tx.table<Batch>(batchesOf(tx.head)).get(groupOf(edit));
  const last = edits.get(sortable(tx.head.edits));
  const waits = last && last === outdone && !batch?.parts.some(({ key }) => key === last.key);
  if (waits && (last.expects !== undefined || edit.expects === undefined)) {
    const data = edit.kind === "add" ? apply(last.data, edit) : edit.data;
    edit = { ...last, data, expects: oldest([last.expects, edit.expects]) };
  } else {
    tx.head.edits++;
  }
  edits.set(edit.key, edit);
  return edit;
}

/** Takes an edit out of the queue, with its file. */
export function drop(tx: Transaction, { key, file }: Edit) {
  tx.table(editsOf(tx.head)).set(key, undefined);
  if (file) tx.put(fileOf(tx.head, file));
}

/** Notes that edits may have been done by a batch whose key they will no longer have. */
export function markTried(tx: Transaction, edits: Edit[], { since }: Batch) {
  for (const edit of edits) tx.table(editsOf(tx.head)).set(edit.key, { ...edit, since });
}

/** Whether all these edits are still as they were read. */
export const unchanged = (tx: Transaction, edits: Edit[]) =>
  edits.every((edit) => same(plain(tx.table(editsOf(tx.head)).get(edit.key)), plain(edit)));

/** A value that has been stored and read again has no fields that are `undefined`. */
const plain = (value: unknown = null) => JSON.parse(JSON.stringify(value));

/** Gives another try to the edits of a record before or after `edit` that have these statuses. */
export function release(tx: Transaction, { uri, id }: Edit, statuses: number[]) {
  const edits = tx.table<Edit>(editsOf(tx.head));
  for (const [key, other] of edits.all()) {
    if (other.id !== id || other.uri !== uri || !statuses.includes(other.error?.[0]!)) continue;
    edits.set(key, { ...other, error: undefined });
  }
}

/** An edit whose turn has come, with what is known of its record. */
export interface Due {
  edit: Edit;
  entry?: Entry;
  /** The earlier edits of the record that were refused. */
  refused: Edit[];
}

/** What is to be sent next: the stored batch of a group, or else its next edits. */
export interface Turn {
  head: Head;
  group: string;
  batch?: Batch;
  due: Due[];
}

/** Who can send the edits of a group: this tab, another one, or nobody, as its keys are locked. */
export type Sender = "this" | "other" | "nobody";

/** Returns up to `limit` edits from the front of the queue, if this tab is to send them. */
export function nextTurn(state: Snapshot, limit: number, sender: (group: string) => Sender) {
  const { head, table } = state;
  const refused = new Map<string, Edit[]>();
  const locked = new Set<string>();
  /** If these records get through, their refused edits are tried again, before any later ones. */
  const releasing = new Set<string>();
  let turn: Turn | undefined;
  for (const edit of table<Edit>(editsOf(head)).values()) {
    const [group, record] = [groupOf(edit), recordOf(edit)];
    const earlier = refused.get(record) ?? [];
    if (edit.error) {
      if (releasing.has(record)) break;
      refused.set(record, [...earlier, edit]);
    } else if (locked.has(edit.uri) || sender(group) === "nobody") {
      locked.add(edit.uri);
    } else {
      if (sender(group) !== "this") break;
      turn ??= { head, group, batch: table<Batch>(batchesOf(head)).get(group), due: [] };
      if (turn.batch || group !== turn.group || turn.due.length === limit) break;
      const entry = table<Entry>(rowsOf(head, edit.uri)).get(edit.id);
      turn.due.push({ edit, entry, refused: earlier });
      if (edit.retried || edit.restores) releasing.add(record);
      if (releasing.has(record) && earlier[0]) break;
    }
  }
  return turn;
}

/** What an answer means for an edit. If it is neither done nor refused, it is sent again. */
export interface Outcome {
  edit: Edit;
  done?: boolean;
  error?: Edit["error"];
  /** What the answer says about the record, and the history to which its revision belongs. */
  version?: Version & { history?: string | null };
  /** The record's `last_modified` before and after the write. */
  replaced?: number[];
}

/** Stores outcomes. */
export function settle(tx: Transaction, outcomes: Outcome[]) {
  const edits = tx.table<Edit>(editsOf(tx.head));
  // All versions of an answer have the revision of its end, when only a record's last one was true.
  const last = new Map(outcomes.map(({ edit, version }) => [recordOf(edit), version]));
  for (const { edit, done, error, version, replaced } of outcomes) {
    const replica = new Replica(tx, edit.uri);
    const { id, kind, data } = edit;
    replica.enter(version?.history);
    const { row, revision, own, lost } = replica.entry(id);
    // The stream may have brought this version already, and knows its revision exactly.
    const known = revision && row && row.last_modified === version?.row?.last_modified;
    if (version && version === last.get(recordOf(edit)) && !known) replica.put(id, version);
    if (replaced) {
      const [before, after] = replaced;
      const [from, , created] = own?.[1] === before ? own : [before || after, 0, !before];
      // Nothing is kept of a record that this device has removed.
      replica.change(id, { own: version && !version.row ? undefined : [from, after, created] });
    }
    if (done && (kind === "update" || kind === "add") && replica.entry(id).lost) {
      replica.change(id, { lost: { ...lost!, later: [...lost!.later, { kind, data }] } });
    }
    // The removal may have been made before the device knew of the restore.
    if (done && kind === "remove" && lost) replica.change(id, { lost: undefined });
    replica.save();
    if (error) edits.set(edit.key, { ...edit, error, since: undefined });
    if (done) drop(tx, edit);
    if (done && edit.retried) release(tx, edit, [HELD]);
    if (done && edit.restores) release(tx, edit, [404, HELD]);
  }
}

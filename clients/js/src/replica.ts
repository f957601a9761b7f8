// What the device knows of one collection on the server.
//
// There is one row for each record: the newest version that any stream or answer has brought. But
// each stream claims its own rows, and has its own resume point. A list shows what its stream has
// claimed, and what is newer than that point. So no stream can spoil the lists of another.
import type { Edit } from "./edits.js";
import { aliased } from "./http.js";
import { type Head, type Snapshot, type Table, tableOf, type Transaction } from "./store.js";
import { content, type Fields, same } from "./values.js";
import type { Filter } from "./where.js";

/**
 * For how many ms a record is offered after a restore. For as long after its last write of a
 * record that is gone, the device remembers that write, because a restore may bring it back.
 */
const KEEP = 30 * 86400_000;
/** How many filters of a collection keep their resume point while nobody follows them. */
const IDLE_STREAMS = 16;

/** All that the device knows of a record on the server. */
export interface Entry {
  /** It is missing if the record was deleted. */
  row?: Fields;
  /** The revision that wrote the row, or a later one at which it was read. 0: it was lost. */
  revision: number;
  /** See `Version.written`. */
  written?: number;
  /** The numbers of the streams that have the record. */
  claims: number[];
  /** Two values of `last_modified`, between which only this device has written. */
  own?: [from: number, to: number, created: boolean];
  lost?: Lost;
}

/** A version that a restore has lost. */
export interface Lost {
  row: Fields;
  /** What this device has done to the record since. */
  later: Pick<Edit, "kind" | "data">[];
  /** When the loss was noticed, by this device's clock. */
  at: number;
}

/** The stream of one filter. */
export interface Stream {
  query: string;
  /** Where it resumes. */
  id?: string;
  /** Its number in `Entry.claims`, or 0 until its first snapshot is complete. */
  claim: number;
  /** The revision up to which those claims are complete. */
  revision: number;
  /** The number of a snapshot that is on its way. It replaces `claim` when it is complete. */
  next?: number;
  /** Names the subscription that may go on writing. Any other has to begin again. */
  writer?: string;
}

export interface Collection {
  /** The text of the server's `Quinto-History`, to which all revisions belong. */
  history?: string;
  /** How often the server was found to be set back. */
  setBacks?: number;
  /** The last number that a snapshot was given. */
  claims: number;
  streams: Stream[];
}

/** A record as of a revision. `row` is missing if there was none. */
export interface Version {
  row?: Fields;
  revision: number;
  /** The revision that wrote the row, if a conflict has told it. */
  written?: number;
}

/** Whether something of that time, in ms since 1970, is still to be kept. */
export const isRecent = (at?: number) => Date.now() - at! < KEEP;

// The user's own lists are stored under "default", as that bucket may have another id one day.
export const rowsOf = (head: Head, uri: string) => tableOf(head, "rows", aliased(uri, head));
export const collectionsOf = (head: Head) => tableOf(head, "collections");

/** Returns the stream of a filter, as far as it has been stored. */
export const streamOf = ({ head, table }: Snapshot, uri: string, query: string) =>
  table<Collection>(collectionsOf(head))
    .get(aliased(uri, head))
    ?.streams.find((stream) => stream.query === query);

/**
 * Returns the query by which a stream asks whether the server still has all that the device knows
 * of a collection, and `Collection.setBacks`. A disk that was set back keeps its history.
 */
export function seenOf({ head, table }: Snapshot, uri: string): [string, number?] {
  const { history, streams, setBacks } =
    table<Collection>(collectionsOf(head)).get(aliased(uri, head)) ?? {};
  if (!history) return [""];
  let newest = 0;
  for (const { revision } of table<Entry>(rowsOf(head, uri)).values()) {
    newest = Math.max(newest, revision);
  }
  // Only the id of an event can tell that a revision was used again.
  const ids = streams!.flatMap(({ id }) => id ?? []).sort((a, b) => parseInt(b) - parseInt(a));
  const seen = [`${newest}-${history.split(",")[0]}`, ...ids.slice(0, 1)];
  return [`_seen=${seen.join("&_seen=")}`, setBacks];
}

/** Returns the last revision that two histories have in common. */
function lastShared(a: string, b: string) {
  const parse = (text: string) => text.split(/, */).map((part) => part.split("="));
  let last = 0;
  for (const [mark, end = Infinity] of parse(a)) {
    for (const [other, otherEnd = Infinity] of parse(b)) {
      if (mark === other) last = Math.max(last, Math.min(+end, +otherEnd) || 0);
    }
  }
  return last;
}

/** A collection within a transaction. `save` must be called at the end. */
export class Replica {
  #tx: Transaction;
  #uri: string;
  #collection: Collection;

  constructor(tx: Transaction, uri: string) {
    uri = aliased(uri, tx.head);
    const stored = tx.table<Collection>(collectionsOf(tx.head)).get(uri);
    const streams = stored?.streams.map((stream) => ({ ...stream })) ?? [];
    this.#tx = tx;
    this.#uri = uri;
    this.#collection = { claims: 0, ...stored, streams };
  }

  get #rows(): Table<Entry> {
    return (this.#table ??= this.#tx.table(rowsOf(this.#tx.head, this.#uri)));
  }
  #table?: Table<Entry>;

  save() {
    const table = this.#tx.table<Collection>(collectionsOf(this.#tx.head));
    if (!same(table.get(this.#uri), this.#collection)) table.set(this.#uri, this.#collection);
  }

  entry = (id: string): Entry => this.#rows.get(id) ?? { revision: 0, claims: [] };

  /** Changes some fields of an entry. */
  change(id: string, fields: Partial<Entry>) {
    const entry = { ...this.entry(id), ...fields };
    entry.claims = entry.claims.filter(this.#inUse);
    this.#rows.set(id, entry);
  }

  #inUse = (claim: number) =>
    this.#collection.streams.some((stream) => claim === stream.claim || claim === stream.next);

  /**
   * Notes the history to which the next revisions belong. After a restore, all versions that the
   * backup lacks are kept as lost, before anything can replace them. `setBack` says that the
   * server has lost revisions without knowing which. It counts only for the first stream that says
   * so, and has `Collection.setBacks` as it was when that stream was asked for.
   */
  enter(history: string | null | undefined, setBack?: { setBacks?: number } | false) {
    const collection = this.#collection;
    if (!history) return;
    const rolledBack = setBack && setBack.setBacks === collection.setBacks;
    if (rolledBack) collection.setBacks = (collection.setBacks ?? 0) + 1;
    // Another cell has other revisions, but nothing is lost.
    const moved = history.includes(`${collection.history?.split(",")[0]}=moved`);
    const last = rolledBack || moved ? 0 : lastShared(collection.history ?? history, history);
    collection.history = history;
    if (last === Infinity) return;
    for (const stream of collection.streams) {
      const revision = Math.min(stream.revision, last);
      Object.assign(stream, { revision, id: undefined, next: undefined, writer: undefined });
    }
    for (const [id, { row, revision, written, lost: earlier }] of this.#rows.all()) {
      if (revision <= last) continue;
      if (written! <= last) {
        this.change(id, { revision: written });
        continue;
      }
      const later: Lost["later"] = earlier ? [...earlier.later, { kind: "update", data: row }] : [];
      // An encrypted record goes on naming a file that was taken away.
      if (earlier && row?.attachment === null) later.push({ kind: "detach" });
      const at = Math.max(Date.now(), row?.last_modified); // the device's clock may be years behind
      const lost = row && !moved ? { row: earlier?.row ?? row, later, at } : earlier;
      this.change(id, { revision: 0, lost });
    }
  }

  /** Stores a version unless a newer one is known. With `claim`, that stream has the record. */
  put(id: string, { row, revision, written }: Version, claim?: number) {
    const entry = this.entry(id);
    const fields: Partial<Entry> = {};
    if (revision > entry.revision) {
      Object.assign(fields, { row, revision, written });
      const { lost, own } = entry;
      // A restore has lost this device's last write, on which its conditions rest.
      if (row?.last_modified < own?.[1]!) fields.own = undefined;
      if (row && lost && !lost.later[0] && same(content(row), content(lost.row))) {
        fields.lost = undefined;
      }
    } else if (claim && revision < entry.revision && same(row, entry.row)) {
      // Only a stream knows which revision wrote it, and so whether a restore can lose it.
      fields.revision = revision;
    }
    if (claim && !entry.claims.includes(claim)) fields.claims = [...entry.claims, claim];
    if (fields.revision || fields.claims) this.change(id, fields);
  }

  streamFor = (query: string) => this.#collection.streams.find((each) => each.query === query);

  /** Begins a snapshot. `followed` says which other streams are in use. */
  beginSnapshot(query: string, writer: string, followed: (query: string) => boolean) {
    const collection = this.#collection;
    const idle = collection.streams
      .filter((other) => other.query && other.query !== query && !followed(other.query))
      .sort((a, b) => b.revision - a.revision)
      .slice(IDLE_STREAMS);
    collection.streams = collection.streams.filter((other) => !idle.includes(other));
    if (!this.streamFor(query)) collection.streams.push({ query, claim: 0, revision: 0 });
    Object.assign(this.streamFor(query)!, { id: undefined, next: ++collection.claims, writer });
  }

  /** Stores that a stream no longer has a record, as of a revision, which may have deleted it. */
  leave(stream: Stream, id: string, revision: number, deleted: boolean) {
    const entry = this.entry(id);
    const claims = entry.claims.filter((claim) => claim !== stream.claim && claim !== stream.next);
    if (deleted) this.put(id, { revision });
    if (claims.length < entry.claims.length) this.change(id, { claims });
    this.#outdate(stream, id, revision);
    // A record that has left a filter still exists, so other lists may show it as outdated.
    const { row, lost, own } = this.entry(id);
    if (!(row || lost || own || this.#collection.streams[1])) this.#rows.set(id, undefined);
  }

  /**
   * Notes that a row is gone if the whole list lacks it as of a revision. An idle filter may go on
   * showing it, but a restore cannot lose it.
   */
  #outdate(stream: Stream, id: string, asOf: number) {
    const { row, revision, claims } = this.entry(id);
    if (revision > asOf) return;
    if (row && !stream.query && !claims.includes(stream.claim)) this.change(id, { revision: 0 });
  }

  /**
   * Deletes the rows that a stream has shown to be outdated, unless another one claims them.
   * `edited` are the ids of records with edits, whose conditions may need `Entry.own`.
   */
  sweep(stream: Stream, filter: Filter, edited: Set<string>) {
    for (const [id, { row, revision, claims, lost, own }] of this.#rows.all()) {
      const offered = isRecent(lost?.at);
      if (lost && !offered) this.change(id, { lost: undefined });
      if (revision > stream.revision) continue;
      this.#outdate(stream, id, stream.revision);
      if (edited.has(id) || (row && (claims.some(this.#inUse) || !filter.matches(row)))) continue;
      if (!offered && !isRecent(own?.[1])) this.#rows.set(id, undefined);
      else if (row) this.change(id, { row: undefined, revision: 0 }); // this version may return
    }
  }

  /** Gives up a snapshot that does not fit, and frees the room that it has taken. */
  abandon(query: string) {
    const stream = this.streamFor(query);
    const claim = stream?.next;
    if (!claim) return;
    Object.assign(stream, { id: undefined, next: undefined, writer: undefined });
    for (const [id, { claims, lost }] of this.#rows.all()) {
      const alone = claims.includes(claim) && !claims.some(this.#inUse);
      if (alone && !lost) this.#rows.set(id, undefined);
    }
  }
}

// Finds out from the store which records of a list have changed.
import type { Edit } from "./edits.js";
import { editsOf } from "./queue.js";
import { type Entry, isRecent, rowsOf, type Stream, streamOf } from "./replica.js";
import type { Change, Head, Snapshot } from "./store.js";
import type { Source } from "./view.js";
import type { Filter } from "./where.js";

/** How many records are looked at in one go, if all have to be. */
const SLICE = 2000;

/** What has changed since the last look. All of it is as of `clock`. */
export interface News {
  clock: number;
  sources: [id: string, Source][];
  /** The stream has caught up with the present history of the server. */
  complete: boolean;
  /** It is only a part. Together with the next news it is as of their clock. */
  partial: boolean;
}

export class Cursor {
  /** The name of the table of rows. */
  table: string;
  #queue: string;
  /** The tables as they were read. If the store has others, it has missed changes. */
  #rows?: ReadonlyMap<string, Entry>;
  #all?: ReadonlyMap<string, Edit>;
  /** The edits of each record, in their order. */
  #edits = new Map<string, Edit[]>();
  #dirty = new Set<string>();
  /** The ids that are left when all records are looked at again. */
  #rest: string[] = [];
  /** The ids of rows that are shown only because they are newer than the stream. */
  #ahead = new Set<string>();
  #stream?: Stream;
  #uri: string;
  #filter: Filter;
  #only?: string;

  /** `filter` is the one that the server applies. `only` is the only id that it allows, if any. */
  constructor(head: Head, uri: string, filter: Filter, only?: string) {
    this.#uri = uri;
    this.#filter = filter;
    this.#only = only;
    this.table = rowsOf(head, uri);
    this.#queue = editsOf(head);
  }

  /** Has a record looked at again. */
  touch = (id: string) => this.#dirty.add(id);

  /** Must be called with all changes of the store. */
  changed(changes: Change[]) {
    for (const [table, key, value, old] of changes) {
      if (table === this.table && (this.#only ?? key) === key) this.touch(key);
      const edit = (value ?? old) as Edit | undefined;
      if (table !== this.#queue || edit?.uri !== this.#uri) continue;
      const edits = this.#edits.get(edit.id)?.filter((other) => other.key !== key) ?? [];
      if (value) edits.push(edit);
      edits.sort((a, b) => (a.key < b.key ? -1 : 1));
      if (edits[0]) this.#edits.set(edit.id, edits);
      else this.#edits.delete(edit.id);
      this.touch(edit.id);
    }
  }

  /**
   * Returns the news. `live` is the query of a stream that is live. `shown` has the records that
   * the list has now.
   */
  read(state: Snapshot, live: string | undefined, shown: ReadonlyMap<string, Source>): News {
    const rows = state.table<Entry>(this.table);
    const all = state.table<Edit>(this.#queue);
    const stream = this.#streamIn(state, live);
    if (all !== this.#all) {
      this.#edits.clear();
      this.changed([...all].map(([key, edit]) => [this.#queue, key, edit]));
    }
    if (rows !== this.#rows || all !== this.#all || stream?.claim !== this.#stream?.claim) {
      const others = [...shown.keys()].filter((id) => this.#only || !rows.has(id));
      this.#rest = others.concat(this.#only ?? [...rows.keys()]);
    }
    if (stream?.revision !== this.#stream?.revision) this.#ahead.forEach(this.touch);
    this.#rest.splice(-SLICE).forEach(this.touch);
    [this.#rows, this.#all, this.#stream] = [rows, all, stream];

    const sources: News["sources"] = [];
    for (const id of this.#dirty) {
      const source = this.#sourceOf(state, id, rows.get(id), stream);
      const old = shown.get(id);
      if (old?.row !== source.row || old?.edits !== source.edits || old?.lost !== source.lost) {
        sources.push([id, source]);
      }
    }
    this.#dirty.clear();
    const complete = !!stream?.id && !stream.next;
    return { clock: state.head.clock, sources, complete, partial: this.#rest.length > 0 };
  }

  /** Returns the stream that knows most about the list: its own, or that of all records. */
  #streamIn(state: Snapshot, live?: string) {
    if (live !== undefined) return streamOf(state, this.#uri, live);
    const [own, whole] = [this.#filter.query, ""].map((query) => streamOf(state, this.#uri, query));
    return whole?.claim && (!own?.claim || whole.revision >= own.revision) ? whole : own;
  }

  #sourceOf(state: Snapshot, id: string, entry: Entry | undefined, stream?: Stream): Source {
    const edits = this.#edits.get(id);
    this.#ahead.delete(id);
    if (!entry) return { edits };
    let { row } = entry;
    const matches = row && this.#filter.matches(row);
    // Only the stream of all records can tell whether one outside the filter is still there.
    if (edits && !matches) stream = streamOf(state, this.#uri, "");
    if (
      row &&
      stream?.claim &&
      !entry.claims.includes(stream.claim) &&
      (matches || !stream.query)
    ) {
      // The stream would have this row if it were still there, unless the row is newer.
      if (entry.revision > stream.revision) this.#ahead.add(id);
      else row = undefined;
    }
    const lost = isRecent(entry.lost?.at) ? entry.lost : undefined;
    // An edit can make a record match. But a version that is lost must not pass for the server's,
    // which would hide its offer, and no stream of this filter will replace it.
    return { row: matches || (entry.revision && (edits || lost)) ? row : undefined, edits, lost };
  }
}

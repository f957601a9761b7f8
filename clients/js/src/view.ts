// What a list shows. Its work grows with what changes, except for copying `records`.
import type { Draft } from "./editor.js";
import { apply, type Edit, type Intent, mergeAll } from "./edits.js";
import { lowerBound } from "./memory.js";
import type { Lost } from "./replica.js";
import type { Row, Unsent } from "./types.js";
import { type Fields, freeze } from "./values.js";
import type { Filter } from "./where.js";

/** What the store has about a record, as far as it concerns a list. */
export interface Source {
  /** The server's version. */
  row?: Fields;
  edits?: Edit[];
  lost?: Lost;
}

/** A source with what follows from it. */
export interface Item extends Source {
  /** The server's version with the edits laid over it. */
  record?: Row<Fields>;
  unsent?: Unsent<Fields>[];
  /** What `onRestored` offers. */
  offer?: Row<Fields>;
  /** Why something could not be decrypted. */
  unreadable?: { status?: number };
}

/** Returns a record after edits that the server has not done yet. */
export function edited(record: Fields | undefined, id: string, edits: Intent[]) {
  // After a time offline there can be hundreds of updates, and this runs whenever one is sent.
  let first = edits.length;
  while (edits[first - 1]?.kind === "update") first--;
  const before = edits.slice(0, first).reduce(apply, record);
  const patches = edits.slice(first).map(({ data }) => data!);
  const isNew = edits.some(({ kind }) => kind === "create");
  const last_modified = isNew ? undefined : record?.last_modified;
  const fields = before && mergeAll(before, patches);
  return fields && ({ ...fields, id, last_modified, pending: true } as Row<Fields>);
}

export class View {
  items = new Map<string, Item>();
  /** The items that have more than a record. They are few. */
  special = new Map<string, Item>();
  #drafts = new Map<string, { drafts: Draft[]; record?: Row<Fields> }>();
  #records: readonly Row<Fields>[] = [];
  /** The application gets a copy, since it may sort it. */
  #shown?: readonly Row<Fields>[];
  /** The ids for which `#records` is out of date. */
  #stale = new Set<string>();
  #waiting = new Set<string>();
  #unsent?: readonly Unsent<Fields>[];
  #filter: Filter;

  constructor(filter: Filter) {
    this.#filter = filter;
  }

  /** Returns a record, whether or not it matches the filter. */
  record = (id: string) => (this.#drafts.get(id) ?? this.items.get(id))?.record;

  get records() {
    if (this.#stale.size) this.sort();
    return (this.#shown ??= [...this.#records]);
  }

  /** Brings the changed records into the order of `records`. */
  sort() {
    const old = this.#records;
    const next: Row<Fields>[] = [];
    let i = 0;
    let differs = false;
    for (const id of [...this.#stale].sort()) {
      for (const end = lowerBound(old, (row) => row.id < id); i < end;) next.push(old[i++]);
      const before = old[i]?.id === id ? old[i++] : undefined;
      const record = this.record(id);
      const shown = record && this.#filter.matches(record) ? record : undefined;
      if (shown) next.push(freeze(shown));
      differs ||= shown !== before;
    }
    this.#stale.clear();
    if (differs) [this.#records, this.#shown] = [next.concat(old.slice(i)), undefined];
  }

  get pending() {
    return this.#waiting.size;
  }

  get unsent() {
    return (this.#unsent ??= [...this.special.values()]
      .flatMap(({ unsent }) => unsent ?? [])
      .sort((a, b) => (a.key < b.key ? -1 : 1)));
  }

  get hasDrafts() {
    return this.#drafts.size > 0;
  }

  /** Whether an edit that replaces a whole record is on its way to the store. */
  isRewritten = (id: string) =>
    !!this.#drafts.get(id)?.drafts.some(({ kind }) => kind === "create" || kind === "remove");

  /** Returns a copy without the drafts, which can be changed while this one is shown. */
  copy() {
    const copy = new View(this.#filter);
    copy.items = new Map(this.items);
    copy.special = new Map(this.special);
    copy.#records = this.#records;
    copy.#stale = new Set(this.#stale);
    copy.#waiting = new Set(this.#waiting);
    for (const id of this.#drafts.keys()) copy.#redo(id, []);
    return copy;
  }

  /** Takes over the drafts of the view that it replaces. */
  inherit(other: View) {
    for (const [id, { drafts }] of other.#drafts) this.#redo(id, drafts);
    return this;
  }

  /** Replaces an item. */
  set(id: string, item: Item) {
    if (item.unsent || this.items.get(id)?.unsent) this.#unsent = undefined;
    if (item.record || item.edits || item.offer || item.unreadable) this.items.set(id, item);
    else this.items.delete(id);
    if (item.unsent || item.offer || item.unreadable) this.special.set(id, item);
    else this.special.delete(id);
    this.#redo(id, this.#drafts.get(id)?.drafts ?? []);
  }

  addDraft(draft: Draft) {
    const { id } = draft;
    const drafts = this.#drafts.get(id)?.drafts ?? [];
    drafts.push(draft);
    this.#drafts.set(id, { drafts, record: edited(this.record(id), id, [draft]) });
    this.#stale.add(id);
    this.#waiting.add(id);
  }

  /** Removes the drafts that the items contain as of a clock. Returns whether there were any. */
  dropDrafts(clock: number) {
    let any = false;
    for (const [id, { drafts }] of this.#drafts) {
      const left = drafts.filter(({ stored = Infinity }) => stored > clock);
      if (left.length < drafts.length) this.#redo(id, left);
      any ||= left.length < drafts.length;
    }
    return any;
  }

  #redo(id: string, drafts: Draft[]) {
    this.#drafts.delete(id);
    this.#stale.add(id);
    if (this.items.get(id)?.edits?.some(({ error }) => !error)) this.#waiting.add(id);
    else this.#waiting.delete(id);
    for (const draft of drafts) this.addDraft(draft);
  }
}

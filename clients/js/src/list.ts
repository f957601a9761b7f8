// A list as the application sees it: the server's rows, with the waiting edits laid over them.
import { type Entry, type Head, recordURI } from "./disk.js";
import { apply, type Change, type Fields, matches, merge, shapeOf, unseal } from "./edits.js";
import { uriOf } from "./http.js";
import { Outbox } from "./outbox.js";
import { Refused } from "./refused.js";
import type { Tab } from "./tab.js";
import { ignore, notify, serial } from "./tasks.js";
import type { Cipher, List, Row, State, Unsent } from "./types.js";

/** How long records are offered after a restore, in ms. */
const KEEP_LOST = 30 * 86400_000;

/** What the list shows of an entry. */
interface Item {
  record?: Row<Fields> | null;
  waits?: boolean;
  unsent?: Unsent<Fields>;
  lost?: Row<Fields>;
}

/** A change that shows already, while it is on its way to the disk. */
type Draft = Change & { id: string; at?: number };

let lastTime = 0;
let persisting: unknown;

/** Returns an id that sorts after the earlier ones: the time, and 48 random bits. */
function newID() {
  lastTime = Math.max(Date.now(), lastTime + 1);
  return lastTime.toString(36).padStart(9, "0") + crypto.randomUUID().slice(23);
}

/** Returns a copy as the server will get it, without the fields that are not the application's. */
const clean = ({ id, last_modified, pending, ...fields }: Fields): Fields =>
  JSON.parse(JSON.stringify(fields));

export class LiveList implements List<Fields> {
  records: Row<Fields>[] = [];
  state: State = "loading";
  pending = 0;
  unsent: Unsent<Fields>[] = [];
  #tab: Tab;
  #path: string;
  #where: Fields;
  #keys?: Cipher;
  #items = new Map<string, Item>();
  #drafts: Draft[] = [];
  #subscribers = new Set<() => void>();
  /** The head that the items were read with. */
  #head?: Head;
  /** A list is followed from the start, until its last subscriber leaves. */
  #active = true;
  #stream = "";
  #wish?: AbortController;
  #unreadable = false;

  constructor(tab: Tab, path: string, where: Fields, keys?: Cipher) {
    this.#tab = tab;
    this.#path = path;
    this.#where = where;
    this.#keys = keys;
    tab.readers.push(() => this.#active && this.#load());
    // The leading tab may not have the keys.
    if (keys) tab.outboxes.push(new Outbox(tab, (head) => uriOf(path, head), keys));
    this.#load();
  }

  subscribe = (changed: () => void) => {
    const update = () => {
      this.#active = this.#subscribers.size > 0;
      this.#load();
    };
    // An idle list may still hold the records of an earlier user.
    if (!this.#active && this.#head?.user?.id !== this.#tab.head.user?.id) {
      this.#items.clear();
      this.#head = undefined;
      this.#show();
    }
    this.#subscribers.add(changed);
    update();
    changed();
    return () => {
      this.#subscribers.delete(changed);
      update();
    };
  };

  create = async (data: Fields, id = newID()) => {
    await this.#edit(id, { data: clean(data), whole: true, expects: 0 });
    return id;
  };

  update = async (id: string, fields: Fields, options?: { ifUnmodified?: number }) =>
    this.#edit(id, { data: clean(fields), expects: options?.ifUnmodified });

  remove = (id: string) => this.#edit(id, { data: null });

  onRestored = (found: (lost: Row<Fields>[]) => void) => {
    const told = new Set<string>();
    return this.subscribe(() => {
      const lost = [...this.#items.values()].flatMap((item) => item.lost ?? []);
      const before = told.size;
      for (const { id, last_modified } of lost) told.add(id + last_modified);
      if (told.size > before) found(lost);
    });
  };

  async #edit(id: string, change: Change) {
    const draft: Draft = { ...change, id };
    const stored = this.#tab.lastEdit.then(async () => {
      const { head } = this.#tab;
      const uri = uriOf(this.#path, head);
      const keys = this.#keys;
      const shape = shapeOf(change);
      let { data } = change;
      if (data && keys) data = await keys.seal(recordURI({ uri, id }), data);
      await this.#alter(head, id, (entry, at) => {
        const supersedes = !data || (change.whole && entry.error);
        const kept = entry.edits.filter((old) => !supersedes && (old.whole || old.shape !== shape));
        entry.edits = [...kept, { ...change, data, shape, at }];
        entry.lane = keys ? uri : "";
        entry.lost = undefined;
        draft.at = at;
      });
    });
    this.#tab.lastEdit = stored.catch(() => (draft.at = 0));
    // At once, or an input field that shows the record would drop letters.
    this.#drafts.push(draft);
    this.#show();
    persisting ??= navigator.storage?.persist?.().catch(ignore);
    await stored.finally(this.#load);
  }

  /** Changes an entry of the user in `head`. Parked edits get another chance. */
  #alter(head: Head, id: string, change: (entry: Entry, clock: number) => void) {
    return this.#tab.disk.write(async (tx) => {
      if (!head.user || head.user.id !== tx.head.user?.id) {
        throw new Refused(401, { message: "Sign in first" });
      }
      const entry = await tx.entry(uriOf(this.#path, head), id);
      change(entry, tx.head.clock);
      tx.save({ ...entry, error: undefined });
    });
  }

  /** Reads what has changed on the disk. */
  #load = serial(async () => {
    const { states, disk } = this.#tab; // before the rows, which are stored before "live" is told
    const [head, anew, entries] = await disk.read(async ({ head, since }) => {
      const old = this.#head;
      const anew = !old || old.token !== head.token || old.user?.id !== head.user?.id;
      return [head, anew, await since(uriOf(this.#path, head), anew ? 0 : old.clock)] as const;
    });
    const items = await Promise.all(entries.map((entry) => this.#item(entry, head)));
    if (anew) this.#items.clear();
    for (const [i, item] of items.entries()) {
      const shows = item.record && matches(item.record, this.#where);
      if (shows || item.waits || item.unsent || item.lost) this.#items.set(entries[i].id, item);
      else this.#items.delete(entries[i].id);
    }
    this.#head = head;
    const drafts = this.#drafts;
    this.#drafts = drafts.filter(({ at = Infinity }) => at > head.clock);

    const signedOut = !head.token && (head.user || !this.#path.includes("/"));
    const stream = JSON.stringify([uriOf(this.#path, head), this.#keys ? {} : this.#where]);
    this.#want(signedOut || !this.#active || this.#tab.closed ? "" : stream);
    const before = this.state;
    const told = this.#active && !anew ? (states[stream] ?? states[""]) : undefined;
    this.state = signedOut ? "signed-out" : (told ?? "cached");
    if (anew) this.#load();
    if (this.#unreadable && this.state !== before) {
      // A missing key may be within reach now.
      this.#unreadable = false;
      this.#head = { ...head, clock: 0 };
      this.#load();
    }
    if (anew || entries[0] || drafts.length > this.#drafts.length) this.#show();
    else if (this.state !== before) notify(this.#subscribers);
  });

  #want(stream: string) {
    if (stream === this.#stream) return;
    this.#stream = stream;
    this.#wish?.abort();
    if (stream) this.#tab.want(stream, (this.#wish = new AbortController()).signal);
  }

  async #item(entry: Entry, head: Head): Promise<Item> {
    const { id, error, lost } = entry;
    const open = (row?: Fields, edits = entry.edits) =>
      unseal(recordURI(entry), row, edits, this.#keys).catch(() => {
        this.#unreadable = true;
        return [];
      });
    const named = (fields: Fields, row?: Fields) => ({
      ...fields,
      id,
      last_modified: row?.last_modified,
    });
    const [row] = await open(entry.row, []);
    const [, edits = []] = await open();
    const fields = edits.reduce(apply, row);
    const item: Item = {
      record: fields && named(edits[0] ? { ...fields, pending: true } : fields, entry.row),
      waits: entry.edits[0] && !error,
    };
    if (error) {
      // If the user has edited the record since, the decision is out of date.
      const decide = (decision: (edits: Entry["edits"]) => Entry["edits"]) => () =>
        this.#alter(head, id, (now) => now.error && (now.edits = decision(now.edits))).then(
          this.#load,
        );
      const force = error[0] === 412 && { expects: undefined };
      item.unsent = {
        id,
        data: edits.map(({ data }) => data).reduce<Fields | null>(merge, {}),
        error: new Refused(...error),
        retry: decide((edits) => edits.map((edit) => ({ ...edit, ...force }))),
        discard: decide(() => []),
      };
    }
    if (lost && Date.now() - lost[1] < KEEP_LOST) {
      const [old] = await open(lost[0], []);
      if (old && matches(old, this.#where)) item.lost = named(old, lost[0]);
    }
    return item;
  }

  #show() {
    const all = new Map(this.#items);
    for (const draft of this.#drafts) {
      const { id } = draft;
      const fields = apply(all.get(id)?.record, draft);
      all.set(id, { record: fields && { ...fields, id, pending: true }, waits: true });
    }
    const items = [...all.values()];
    this.records = items
      .flatMap(({ record }) => (record && matches(record, this.#where) ? record : []))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
    this.pending = items.filter((item) => item.waits).length;
    this.unsent = items.flatMap((item) => item.unsent ?? []);
    notify(this.#subscribers);
  }
}

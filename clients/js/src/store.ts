// The local copy: tables of JSON values in a Storage. It is the only thing that tabs trust.
//
// A tab has the tables that it uses in memory, and follows the other tabs through a journal. A
// transaction is a plain function on that memory. It is committed by compare-and-swap, and runs
// again if another tab was faster. So nothing is lost if a tab is closed or frozen at any moment.
//
//   head             the Head
//   journal/CLOCK    the changes of one of the last transactions
//   TABLE/PAGE       some keys and values; see pages.ts
//   FILES/NAME       the bytes of a file
import { Pages, type Written } from "./pages.js";
import type { Changes, Locks, Range, Storage, Value } from "./platform.js";
import { Refused } from "./refused.js";
import { ignore } from "./tasks.js";
import type { User } from "./types.js";
import { randomHex } from "./values.js";

/** The version of the formats of all that is stored. A copy with another one is left alone. */
const FORMAT = 1;
/** How many pages are read at a time, so that the browser can draw. The journal must fit, too. */
const CHUNK = 200;
/** The limits of the journal. A tab that is further behind reads its tables again. */
const JOURNAL_ENTRIES = 64;
const JOURNAL_CHARACTERS = 1_000_000;
/** How long a tab waits for another one's write before it goes first, in ms. */
const LOCK_PATIENCE = 1000;

/** What all tabs need to know at all times. */
export interface Head {
  format: number;
  /** Names this copy. It changes when data was erased, by the user or by the browser. */
  id?: string;
  /** Counts the transactions. */
  clock: number;
  /** The sizes of the entries in the journal, oldest first. */
  journal: number[];
  /** Counts the edits. */
  edits: number;
  /** Whose data the lists show. It stays when the session ends by itself, but the token goes. */
  user?: User;
  token?: string;
  /** When the session was last renewed, by this device's clock. */
  renewed?: number;
  nodes?: string[];
  /** Some of them are read replicas. */
  replicas?: true;
  /** The name of the connection, so that its token and edits go to no other service. */
  name?: string;
  /** The URIs of the lists for which this device has had keys since its last sign-out. */
  encrypted?: string[];
}

/** A value that was written, or `null` if it was deleted. `old` is known if the table is loaded. */
export type Change = [table: string, key: string, value: unknown, old?: unknown];

/** The state of the store for one function call. Values must not be changed in place. */
export interface Snapshot {
  head: Head;
  /** The keys come in the order in which they were added. */
  table<T>(name: string): ReadonlyMap<string, T>;
}

/** An entry of the journal. */
type Entry = [table: string, written: Written[]][];

/** Ends a function that needs a table which is not in memory. It runs again when it is. */
class Missing {
  constructor(readonly table: string) {}
}

/** Returns a number as a key that sorts like it. */
export const sortable = (n: number) => n.toString(36).padStart(10, "0");
const only = (key: string): Range => [key, `${key}\x01`];
const below = (name: string, from = ""): Range => [`${name}/${from}`, `${name}0`];
const versionOf = ({ id, clock }: Head) => (id ? `${id} ${clock}` : "");
const blank = (): Head => ({ format: FORMAT, clock: 0, journal: [], edits: 0 });

/** A table within a transaction. */
export class Table<T> {
  changes = new Map<string, T | undefined>();

  constructor(readonly stored: ReadonlyMap<string, T>) {}

  get = (key: string) => (this.changes.has(key) ? this.changes : this.stored).get(key);

  /** `undefined` deletes the key. */
  set(key: string, value: T | undefined) {
    if (value !== this.get(key)) this.changes.set(key, value);
  }

  /** Returns all keys and values, the changed ones last. */
  all() {
    const kept = [...this.stored].filter(([key]) => !this.changes.has(key));
    return kept.concat([...this.changes].filter(([, value]) => value) as [string, T][]);
  }
}

/** What a function that writes gets. It may run more than once, so it must change nothing else. */
export class Transaction {
  /** It may be changed in place. */
  head: Head;
  tables = new Map<string, Table<any>>();
  raw: Changes = { remove: [], put: [] };
  /** It empties the journal, instead of adding to it. */
  unlogged?: boolean;
  /** Is called with the clock of the commit, before anybody hears of it. */
  committed?: (clock: number) => void;
  #before: Snapshot;

  constructor(before: Snapshot) {
    this.#before = before;
    this.head = { ...before.head };
  }

  table<T>(name: string): Table<T> {
    if (!this.tables.has(name)) this.tables.set(name, new Table(this.#before.table(name)));
    return this.tables.get(name)!;
  }

  /** Stores a value outside of all tables, for `Store.get`. `undefined` deletes it. */
  put(key: string, value?: Value) {
    if (value === undefined) this.raw.remove.push(only(key));
    else this.raw.put.push([key, value]);
  }

  /** Deletes all whose name begins with `name/`. */
  erase(name: string) {
    this.raw.remove.push(below(name));
    this.head.id = randomHex(8);
    this.unlogged = true;
  }
}

export class Store {
  head = blank();
  /** For the caller to count up. It becomes 0 whenever the storage has been read. */
  silence = 0;
  #tables = new Map<string, Pages>();
  #last: Promise<unknown> = Promise.resolve();
  #storage: Storage;
  #locks: Locks;
  #name: string;
  #changed: (changes: Change[], own: boolean) => void;

  /** `changed` is called as soon as memory has changed. `own` says that this tab has written. */
  constructor(
    storage: Storage,
    locks: Locks,
    name: string,
    changed: (changes: Change[], own: boolean) => void,
  ) {
    this.#storage = storage;
    this.#locks = locks;
    this.#name = name;
    this.#changed = changed;
  }

  /** Catches up with the other tabs. */
  sync = () => this.#inTurn(() => this.#fetch());

  /** Returns a value that `Transaction.put` has stored. */
  get = async (key: string): Promise<Value | undefined> =>
    (await this.#storage.read([only(key)], 1))[0][0];

  /** Calls a function with what this tab knows, after loading the tables that it needs. */
  read = <T>(work: (state: Snapshot) => T) => this.#loading(async () => work(this.#snapshot()));

  /** Stores all that `work` does, or nothing if it throws. Rejects with 507 if there is no room. */
  write = <T>(work: (tx: Transaction) => T) =>
    this.#loading(() => this.#inTurn(() => this.#locked(() => this.#commit(work))));

  /**
   * The same, for a write that leads to free room. If it does not fit, it takes the room of the
   * journal, which other writes cannot. Other tabs then read their tables again.
   */
  insist = <T>(work: (tx: Transaction) => T) =>
    this.write(work).catch((error) => {
      if (error.status !== 507) throw error;
      return this.write((tx) => ((tx.unlogged = true), work(tx)));
    });

  /** Frees the tables that have not been used for `ms`, except those that are `needed`. */
  evict(ms: number, needed: string[]) {
    for (const [name, { used }] of this.#tables) {
      if (Date.now() - used > ms && !needed.includes(name)) this.#tables.delete(name);
    }
  }

  #inTurn<T>(work: () => Promise<T>) {
    const result = this.#last.then(work);
    this.#last = result.catch(ignore);
    return result;
  }

  /** The lock only makes tabs take turns, so that a busy one does not always win. */
  async #locked<T>(work: () => Promise<T>) {
    let result: Promise<T> | undefined;
    const run = () => (result ??= work());
    const name = `${this.#name} write`;
    const wait = new AbortController();
    const timer = setTimeout(() => result ?? wait.abort(), LOCK_PATIENCE);
    await this.#locks.request(name, { signal: wait.signal }, run).catch(ignore);
    clearTimeout(timer);
    if (!result) await this.#locks.request(name, { steal: true }, run).catch(ignore);
    return run();
  }

  #snapshot = (): Snapshot => ({
    head: this.head,
    table: (name) => {
      const table = this.#tables.get(name);
      if (!table || table.next !== undefined) throw new Missing(name);
      table.used = Date.now();
      return table.values;
    },
  });

  async #loading<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof Missing)) throw error;
        while (await this.#inTurn(() => this.#loadChunk(error.table)));
      }
    }
  }

  /** Reads more of a table, and returns whether there may be still more. */
  async #loadChunk(name: string) {
    const table = this.#tables.get(name) ?? new Pages();
    this.#tables.set(name, table);
    table.used = Date.now();
    if (table.next === undefined) return false;
    await this.#fetch(below(name, table.next), (chunk) => {
      for (const text of chunk) table.load(text);
      if (chunk.length < CHUNK) table.next = undefined;
    });
    return true;
  }

  /** Catches up. A range is read at the same moment, so `use` gets what fits the journal. */
  async #fetch(range?: Range, use?: (values: string[]) => void) {
    const { id, clock } = this.head;
    const ranges = [only("head"), below("journal", sortable(clock + 1)), ...(range ? [range] : [])];
    const read = this.#storage.read(ranges, CHUNK).catch(explain);
    const [[text], journal, chunk] = (await read) as string[][];
    const head: Head = text ? JSON.parse(text) : blank();
    if (head.format !== FORMAT) throw new Error("The local copy is of another version of quinto");
    if (head.name && head.name !== this.#name)
      throw new Error(`The storage belongs to ${head.name}`);
    this.silence = 0;
    const follows = head.id === id && head.clock === clock + journal.length;
    if (!follows) this.#tables.clear();
    const changes = follows ? this.#apply(journal.flatMap((entry) => JSON.parse(entry))) : [];
    use?.(chunk);
    if (follows && head.clock === clock) return;
    this.head = head;
    this.#changed(changes, false);
  }

  #apply = (entry: Entry) =>
    entry.flatMap(([name, written]) =>
      written.map((one): Change => [name, one[0], one[1], this.#tables.get(name)?.apply(one)]),
    );

  /**
   * Adds the pages that a transaction changes to `tx.raw`, and returns its entry in the journal.
   */
  #paginate(tx: Transaction): Entry {
    const nameOf = (n: number) => sortable(tx.head.clock) + sortable(n);
    return [...tx.tables].flatMap(([name, { changes }]): Entry => {
      const { written, texts } = this.#tables.get(name)!.plan(changes, nameOf);
      for (const [page, text] of texts) tx.put(`${name}/${page}`, text);
      return written[0] ? [[name, written]] : [];
    });
  }

  async #commit<T>(work: (tx: Transaction) => T): Promise<T> {
    for (;;) {
      await this.#fetch();
      const before = this.head;
      const tx = new Transaction(this.#snapshot());
      const result = work(tx);
      const { head, raw } = tx;
      const entry = this.#paginate(tx);
      const idle = !raw.put.length && !raw.remove.length;
      if (idle && head.id && JSON.stringify(head) === JSON.stringify(before)) return result;
      head.name = this.#name;
      advance(tx, JSON.stringify(entry));
      if (!(await this.#storage.write(raw, versionOf(before), versionOf(head)).catch(explain))) {
        continue;
      }
      if (before.id && head.id !== before.id) this.#tables.clear();
      this.head = head;
      tx.committed?.(head.clock);
      this.#changed(this.#apply(entry), true);
      return result;
    }
  }
}

/** Adds an entry of the journal and the next head to `tx.raw`. */
function advance(tx: Transaction, entry: string) {
  const { head } = tx;
  const journal = tx.unlogged ? [] : [...head.journal, entry.length];
  const total = () => journal.reduce((sum, size) => sum + size);
  while (journal.length > JOURNAL_ENTRIES || (journal[1] && total() > JOURNAL_CHARACTERS)) {
    tx.put(`journal/${sortable(head.clock + 2 - journal.length)}`);
    journal.shift();
  }
  Object.assign(head, { id: head.id ?? randomHex(8), clock: head.clock + 1, journal });
  if (tx.unlogged) tx.raw.remove.push(below("journal"));
  else tx.put(`journal/${sortable(head.clock)}`, entry);
  tx.put("head", JSON.stringify(head));
}

/** Chromium names a disk that is really full only in the message, and then cannot even read. */
function explain(error?: Error & { code?: unknown }): never {
  if (!/QuotaExceeded|ENOSPC|NO_SPACE/.test(`${error} ${error?.code}`)) throw error;
  throw new Refused(507, { message: "The storage of this device is full" });
}

/** Names the copy and the sign-in. When it changes, all that was known of the server is void. */
export const sessionOf = ({ id, token }: Head) => `${id} ${token}`;

/** Names the user. On a server that was set up anew, the same name has another bucket. */
export const ownerOf = ({ user }: Head) => `${user?.id} ${user?.bucket}`;

/** Is the same from signing in to signing out, also if a session ends in between. */
export const visitOf = (head: Head) => `${head.id} ${ownerOf(head)}`;

/** Returns the name of a table of the present user. Without parts, it names all of them. */
export const tableOf = ({ user }: Head, ...parts: string[]) =>
  ["user", user?.id ?? "", ...parts].map(encodeURIComponent).join("/");

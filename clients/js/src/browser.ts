// Storage in IndexedDB, and locks among the tabs and workers of a site.
import type { Changes, Locks, Range, Storage, Value } from "./platform.js";
import { ignore, type Timer } from "./tasks.js";

const STORES = ["values", "version"];

/** After this many ms, opening a database has failed. In Safari it can hang. */
const OPEN_TIMEOUT = 10_000;

/**
 * How many characters or bytes are stored in one piece. Chrome keeps a value of more than 64 KB as
 * a file, and disk cleaners delete those. The pieces of a value lie in the range of its key, and
 * all but the last are wrapped in an array.
 */
const PIECE = 30_000;
type Piece = Value | [Value];

type Work<T> = (tx: IDBTransaction) => T;

function open(name: string) {
  let timer: Timer;
  return new Promise<IDBDatabase>((resolve, reject) => {
    const request = indexedDB.open(name);
    timer = setTimeout(() => reject(new Error("IndexedDB does not open")), OPEN_TIMEOUT);
    request.onupgradeneeded = () => {
      request.result.createObjectStore("values");
      const version = request.result.createObjectStore("version");
      version.createIndex("only", "", { unique: true });
      version.add(0, "");
    };
    request.onerror = () => reject(request.error);
    request.onsuccess = () => {
      request.result.onversionchange = () => request.result.close();
      resolve(request.result);
    };
  }).finally(() => clearTimeout(timer));
}

const keys = ([from, to]: Range) => IDBKeyRange.bound(from, to, false, true);

function store(values: IDBObjectStore, key: string, value: Value) {
  values.delete(keys([key, `${key}\x01`]));
  let at = 0;
  const name = () => (at ? `${key}\0${`${at}`.padStart(10)}` : key);
  for (; at + PIECE < value.length; at += PIECE) values.put([value.slice(at, at + PIECE)], name());
  values.put(value.slice(at), name());
}

/** Returns the pieces of each value that is complete. */
function group(pieces: Piece[]) {
  const groups: Value[][] = [[]];
  for (const piece of pieces) {
    const more = Array.isArray(piece);
    groups.at(-1)!.push(more ? piece[0] : piece);
    if (!more) groups.push([]);
  }
  return groups.slice(0, -1);
}

const join = async (pieces: Value[]) =>
  typeof pieces[0] === "string"
    ? pieces.join("")
    : new Uint8Array(await new Blob(pieces).arrayBuffer());

/**
 * Returns a storage in the database of this name. Each transaction is made and committed in one
 * task, so a tab that is frozen between two tasks never holds up the others. Only in a browser in
 * which that is not atomic does a write wait for its tab.
 */
export function indexedDBStorage(name: string): Storage {
  let opened: Promise<IDBDatabase> | undefined;
  /** Whether `commit` goes through although a request fails. The first write finds out. */
  let commitsErrors: boolean | undefined;

  /**
   * Resolves to what `work` returns, once its transaction is complete. One that `waits` is only
   * committed when this tab has heard that all its requests have succeeded.
   */
  async function attempt<T>(mode: IDBTransactionMode, work: Work<T>, waits?: boolean) {
    const connection = (opened ??= open(name));
    let tx!: IDBTransaction;
    try {
      tx = (await connection).transaction(STORES, mode, { durability: "strict" });
      return await new Promise<T>((resolve, reject) => {
        tx.onabort = () => reject(tx.error ?? new Error("IndexedDB has aborted"));
        try {
          const result = work(tx);
          tx.oncomplete = () => resolve(result);
          if (!waits) tx.commit();
        } catch (error) {
          reject(error);
          tx.abort();
        }
      });
    } catch (error: any) {
      // Browsers close connections, with or without an event. The next use opens a new one.
      const refused = tx && /^(Constraint|QuotaExceeded)/.test(error.name);
      if (!refused && opened === connection) {
        opened = undefined;
        connection.then((database) => database.close(), ignore);
      }
      throw error;
    }
  }

  async function getAll(ranges: Range[], count: number): Promise<Piece[][]> {
    const requests = await attempt("readonly", (tx) =>
      ranges.map((range) => tx.objectStore("values").getAll(keys(range), count)),
    );
    // After `commit`, a read that fails does not abort its transaction.
    return Promise.all(requests.map(({ result, error }) => result ?? Promise.reject(error)));
  }

  const swap = ({ remove, put }: Changes, expected: string, next: string, waits?: boolean) =>
    attempt("readwrite", (tx) => {
      // The version is the key of the only row that the unique index allows. If it is not the
      // expected one, it stays, and adding the next one aborts the transaction.
      const [values, version] = STORES.map((store) => tx.objectStore(store));
      version.delete(expected);
      version.add(0, next);
      for (const range of remove) values.delete(keys(range));
      for (const [key, value] of put) store(values, key, value);
      return true;
    }, waits).catch(async (error) => {
      if (error.name === "ConstraintError") return false;
      // Chromium can count a refused write as stored until the next commit, and would refuse all
      // others. Firefox lets the next transaction only delete. An empty one always fits.
      if (error.name === "QuotaExceededError") await attempt("readwrite", ignore).catch(ignore);
      throw error;
    });

  return {
    async read(ranges, limit) {
      for (let count = limit; ; count *= 4) {
        // A write needs no second try, as the store reads right before it.
        const pieces = await getAll(ranges, count).catch(() => getAll(ranges, count));
        const groups = pieces.map(group);
        if (groups.some(({ length }, i) => length < limit && pieces[i].length === count)) continue;
        return Promise.all(groups.map((all) => Promise.all(all.slice(0, limit).map(join))));
      }
    },
    async write(changes, expected, next) {
      // After `commit`, Firefox aborts only if the last request fails, and else keeps the others.
      // A write that must fail, and ends by removing nothing, shows that. No version is "\0", and
      // no key is empty.
      commitsErrors ??= await swap({ remove: [["", "\0"]], put: [] }, "\0", "\0");
      return swap(changes, expected, next, commitsErrors);
    },
  };
}

/** Returns Web Locks and a BroadcastChannel. They reach all tabs and workers of a site. */
export const webLocks = (): Locks => ({
  request: (name, options, work) => navigator.locks.request(name, options, work) as Promise<any>,
  channel(name, hear) {
    const channel = new BroadcastChannel(name);
    channel.onmessage = ({ data }) => hear(data);
    return { post: (message) => channel.postMessage(message), close: () => channel.close() };
  },
});

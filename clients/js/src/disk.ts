// The local copy in IndexedDB. It is the only thing that tabs trust: messages between them just say
// when to look. So a tab can be closed or frozen at any moment.
//
//   "head"               the Head
//   [owner, uri, id]     an Entry; owner is the id of a user, or "" before any sign-in
//   [owner, stream]      where a stream resumes
//   [owner, 0, lane]     the batch that is being sent
import type { Edit, Fields } from "./edits.js";
import type { User } from "./types.js";

/** What each transaction reads first. */
export interface Head {
  /** Counts the transactions that wrote. */
  clock: number;
  /** Whose data the lists show. It stays when the session ends by itself, but the token goes. */
  user?: User;
  token?: string;
  /** When the session was last renewed, by this device's clock. */
  renewed?: number;
  nodes?: string[];
}

/** All that this device knows about a record. */
export interface Entry {
  uri: string;
  id: string;
  /** The server's version as of `revision`. It is missing if the server shows none. */
  row?: Fields;
  revision: number;
  /** The revision of the last snapshot. Older answers must not bring a deleted record back. */
  floor?: number;
  /** What the server has not accepted yet, oldest first. */
  edits: Edit[];
  /** Who sends the edits: "" for the leading tab, or `uri` for a tab that has the keys. */
  lane?: string;
  /** Why the edits are parked: a status and the body of the answer. */
  error?: [number, Fields?];
  /** A version that the server lost in a restore, and when this was noticed. */
  lost?: [Fields, number];
}

export const recordURI = ({ uri, id }: Pick<Entry, "uri" | "id">) =>
  `${uri}/records/${encodeURIComponent(id)}`;

const result = <T>(request: IDBRequest<T>) =>
  new Promise<T>((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Returns the functions of a transaction. They only reach the data of the present user. */
function transaction(store: IDBObjectStore, head: Head) {
  const owner = head.user?.id ?? "";
  const range = (prefix: IDBValidKey[], from = 0) =>
    IDBKeyRange.bound([owner, ...prefix, from], [owner, ...prefix, []]);
  const get = (...key: IDBValidKey[]) => result(store.get([owner, ...key]));
  const put = (value: unknown, ...key: IDBValidKey[]) => store.put(value, [owner, ...key]);
  return {
    head,
    get,
    put,
    entry: async (uri: string, id: string): Promise<Entry> =>
      (await get(uri, id)) ?? blank(uri, id),
    save(entry: Entry) {
      const { uri, id, edits, lane, error } = entry;
      const turn = edits[0] && [owner, error ? 0 : lane, edits[0].at];
      put({ ...entry, turn, saved: [owner, uri, head.clock] }, uri, id);
    },
    /** The entries of a collection that were saved after a time of the clock. */
    since: (uri: string, clock: number): Promise<Entry[]> =>
      result(store.index("saved").getAll(range([uri], clock + 1))),
    /** The entries that have waited longest in a lane. Without a lane, parked ones count too. */
    waiting: (limit: number, ...lane: string[]): Promise<Entry[]> =>
      result(store.index("turn").getAll(range(lane), limit)),
    erase: () => store.delete(range([])),
  };
}

export const blank = (uri: string, id: string): Entry => ({ uri, id, revision: 0, edits: [] });

/** Work in a transaction may wait for nothing but these functions, or it commits too early. */
export type Transaction = ReturnType<typeof transaction>;
type Work<T> = (tx: Transaction) => T | Promise<T>;
export type Disk = ReturnType<typeof openDisk>;

/** Opens a database. `written` is called after each commit of this tab. */
export function openDisk(name: string, written: () => void) {
  let opened: Promise<IDBDatabase> | undefined;

  async function open() {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => {
      const store = request.result.createObjectStore("all");
      for (const index of ["saved", "turn"]) store.createIndex(index, index);
    };
    const database = await result(request);
    // A browser closes the database when it clears a site's data. The next use opens it again.
    database.onclose = database.onversionchange = () => {
      database.close();
      opened = undefined;
    };
    return database;
  }

  async function begin(mode: IDBTransactionMode) {
    const database = await (opened ??= open());
    const store = database.transaction("all", mode, { durability: "strict" }).objectStore("all");
    return [store, transaction(store, (await result(store.get("head"))) ?? { clock: 0 })] as const;
  }

  return {
    read: async <T>(work: Work<T>) => work((await begin("readonly"))[1]),
    /** Stores all that `work` does, including changes of the head, or nothing if it throws. */
    async write<T>(work: Work<T>) {
      const [store, tx] = await begin("readwrite");
      const raw = store.transaction;
      let value;
      try {
        tx.head.clock++;
        value = await work(tx);
        store.put(tx.head, "head");
      } catch (error) {
        if (!raw.error) raw.abort();
        throw error;
      }
      await new Promise((resolve, reject) => {
        raw.oncomplete = resolve;
        raw.onabort = () => reject(raw.error);
      });
      written();
      return value;
    },
  };
}

// The entry `quinto/published`: a signed collection, which any cache may deliver. It needs no core.

/** A published collection whose signature is right. Its metadata are not signed, so it has none. */
export interface Copy<T> {
  /** Of the last change, in ms. */
  timestamp: number;
  /** Sorted by id. */
  records: (T & { id: string; last_modified: number })[];
}

/** Where a copy is kept. `localStorage` and React Native's `AsyncStorage` fit. */
export interface Storage {
  getItem(key: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(key: string, value: string): unknown;
}

/** The options of `published`. */
export interface Options {
  /** Of the collection: `https://cdn.example.com/v1/buckets/published/collections/flags`. */
  url: string;
  /** Public keys in base64 or PEM. A signature by one of them is enough. */
  keys: string[];
  /** The oldest timestamp that is taken, in ms. It protects the first `sync` of a device. */
  notBefore?: number;
  /** By default IndexedDB, and only memory where there is none. */
  storage?: Storage;
}

/** Why `sync` has failed. The kept copy is as it was. */
export class SyncError extends Error {
  declare reason: "unreachable" | "altered" | "older";

  constructor(reason: SyncError["reason"], cause?: unknown) {
    super(`The published collection is ${reason}.`, { cause });
    this.reason = reason;
  }
}

/** A download ends if `leastBytes` more, or the rest, do not arrive within `timeout` ms. */
const timeout = 60_000;
const leastBytes = 64 << 10;
/** Bounds the work that a forged answer causes. The server makes no more. */
const maxSignatures = 8;
const maxBytes = 64 << 20;

/**
 * Parses JSON so that no digit is lost. Strings and keys get an "s" in front. Numbers become
 * strings with an "n".
 */
const parse = (text: string) =>
  JSON.parse(
    text.replace(/"[^"\\]*(?:\\[^][^"\\]*)*"?|-?\d[\d.eE+-]*/g, (token) =>
      token[0] === '"' ? `"s${token.slice(1)}` : `"n${token}"`,
    ),
  );

function byCodePoint(a: string, b: string) {
  let i = 0;
  while (i < a.length && a[i] === b[i]) i++;
  return (a.codePointAt(i) ?? -1) - (b.codePointAt(i) ?? -1);
}

/** Writes a result of `parse` as Mozilla's canonicaljson-rs does. */
function canonical(value: any): string {
  if (Array.isArray(value)) return `[${value.map(canonical)}]`;
  if (value && typeof value === "object") {
    const keys = Object.keys(value).sort(byCodePoint);
    return `{${keys.map((key) => `${canonical(key)}:${canonical(value[key])}`)}}`;
  }
  if (typeof value !== "string") return String(value);
  const text = value.slice(1);
  if (value[0] === "s") {
    const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
    return JSON.stringify(text).replace(/[^ -~]/g, escape);
  }
  if (!/[.e]/i.test(text)) return text;
  return (Object.is(+text, -0) ? "-" : "") + (+text).toExponential().replace(/e\+?/, "E");
}

const bytesOf = (base64: string) =>
  Uint8Array.from(atob(base64.replace(/-/g, "+").replace(/_/g, "/")), (c) => c.charCodeAt(0));

/** What is stored. Records are only ever read from the very text that was verified. */
interface Signed {
  payload: string;
  signatures: string[];
}

async function verify(signed: Signed, keys: CryptoKey[]) {
  const content = new TextEncoder().encode(`Content-Signature:\0${signed.payload}`);
  const algorithm = { name: "ECDSA", hash: "SHA-384" };
  for (const signature of signed.signatures.slice(0, maxSignatures)) {
    for (const key of keys) {
      if (await crypto.subtle.verify(algorithm, key, bytesOf(signature), content)) return signed;
    }
  }
  throw new Error("no signature fits");
}

/** Returns what a changeset makes of an earlier copy, or of none. */
function merge(changeset: string, earlier?: Signed): Signed {
  const { schanges, stimestamp, smetadata } = parse(changeset);
  const records = new Map<string, unknown>();
  for (const record of [...(earlier ? parse(earlier.payload).sdata : []), ...schanges]) {
    if (record.sdeleted === true) records.delete(record.sid);
    else records.set(record.sid, record);
  }
  const sdata = [...records.keys()].sort(byCodePoint).map((id) => records.get(id));
  return {
    payload: canonical({ sdata, slast_modified: `s${stimestamp.slice(1)}` }),
    signatures: (smetadata.ssignatures ?? [smetadata.ssignature]) // as imported from older servers
      .slice(0, maxSignatures)
      .map((one: any) => /^s([\w+/-]{128})$/.exec(one?.ssignature)?.[1] ?? ""), // which fits no key
  };
}

const timeOf = (signed?: Signed) => +(signed?.payload.slice(-30).match(/(\d+)"}$/)?.[1] ?? 0);

function inDatabase(mode: IDBTransactionMode, use: (store: IDBObjectStore) => IDBRequest) {
  return new Promise<any>((resolve, reject) => {
    if (!globalThis.indexedDB) return resolve(null);
    const opening = indexedDB.open("quinto/published");
    opening.onupgradeneeded = () => opening.result.createObjectStore("copies");
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      const transaction = opening.result.transaction("copies", mode);
      const request = use(transaction.objectStore("copies"));
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => reject(transaction.error);
      opening.result.close(); // when the transaction has ended
    };
  });
}

const database: Storage = {
  getItem: (key) => inDatabase("readonly", (store) => store.get(key)),
  setItem: (key, value) => inDatabase("readwrite", (store) => store.put(value, key)),
};

const importKey = async (key: string) =>
  crypto.subtle.importKey(
    "spki",
    bytesOf(key.replace(/-----.*?-----|\s/g, "")),
    { name: "ECDSA", namedCurve: "P-384" },
    false,
    ["verify"],
  );

async function get(url: string) {
  const stop = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let bytes = 0;
  let due = 0;
  const extend = () => {
    clearTimeout(timer);
    timer = setTimeout(() => stop.abort(), timeout);
    due = bytes + leastBytes;
  };
  // A browser would keep a bad answer for as long as the cache tells it to. React Native, which has
  // no IndexedDB, would add the time to the URL, and so pass the cache.
  const cache = globalThis.indexedDB ? "no-store" : undefined;
  try {
    extend();
    const answer = await fetch(url, { credentials: "omit", cache, signal: stop.signal });
    const limit = () =>
      new TransformStream({
        transform(chunk, to) {
          if ((bytes += chunk.length) > maxBytes) throw new Error("the answer is too long");
          if (bytes >= due) extend();
          to.enqueue(chunk);
        },
      });
    // React Native has no streams.
    const limited = answer.body ? new Response(answer.body.pipeThrough(limit())) : answer;
    const text = await limited.text();
    if (!answer.ok) throw new Error(`status ${answer.status}`);
    return text;
  } finally {
    clearTimeout(timer);
  }
}

async function download(url: string, keys: CryptoKey[], earlier?: Signed): Promise<Signed> {
  let text;
  try {
    const query = earlier ? `&_since=${timeOf(earlier)}` : "";
    text = await get(`${url.replace(/\/$/, "")}/changeset?_expected=0${query}`);
  } catch (cause) {
    throw new SyncError("unreachable", cause);
  }
  try {
    return await verify(merge(text, earlier), keys);
  } catch (cause) {
    if (earlier) return download(url, keys); // tombstones may have been purged
    throw new SyncError("altered", cause);
  }
}

/** Opens a collection that the server's signer publishes. Nothing happens before the first call. */
export function published<T = Record<string, unknown>>(options: Options) {
  const { url, notBefore = 0, storage = database } = options;
  let kept: Signed | undefined;
  let turn: Promise<unknown> = Promise.resolve();
  const copy = (signed: Signed): Copy<T> => ({
    timestamp: timeOf(signed),
    records: JSON.parse(signed.payload).data,
  });
  const floor = () => Math.max(notBefore, timeOf(kept));

  /** Takes the stored copy, which another tab may have written, and returns the keys. */
  async function recall() {
    const keys = await Promise.all(options.keys.map(importKey));
    try {
      const stored = await verify(JSON.parse((await storage.getItem(url))!), keys);
      if (timeOf(stored) >= floor()) kept = stored;
    } catch {} // there is none, or it is damaged, or its key is no longer trusted
    return keys;
  }

  async function sync() {
    const signed = await download(url, await recall(), kept);
    if (timeOf(signed) < floor()) throw new SyncError("older");
    await storage.setItem(url, JSON.stringify((kept = signed)));
    return copy(signed);
  }
  // A sandboxed frame, whose origin is "null", may not use locks.
  const locks = globalThis.origin === "null" ? undefined : globalThis.navigator?.locks;
  const alone = async () => locks?.request(url, sync) ?? sync();

  return {
    /** Returns the kept copy, without the network. It is verified again. */
    async load(): Promise<Copy<T> | undefined> {
      await recall();
      return kept && copy(kept);
    },
    /**
     * Fetches what has changed, verifies the result, keeps it and returns it. It throws a
     * `SyncError`, or the error of the storage, after which `load` has the new copy from memory.
     */
    sync: (): Promise<Copy<T>> => (turn = turn.then(alone, alone)),
  };
}

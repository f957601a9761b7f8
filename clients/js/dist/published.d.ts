/** A published collection whose signature is right. Its metadata are not signed, so it has none. */
export interface Copy<T> {
    /** Of the last change, in ms. */
    timestamp: number;
    /** Sorted by id. */
    records: (T & {
        id: string;
        last_modified: number;
    })[];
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
export declare class SyncError extends Error {
    reason: "unreachable" | "altered" | "older";
    constructor(reason: SyncError["reason"], cause?: unknown);
}
/** Opens a collection that the server's signer publishes. Nothing happens before the first call. */
export declare function published<T = Record<string, unknown>>(options: Options): {
    /** Returns the kept copy, without the network. It is verified again. */
    load(): Promise<Copy<T> | undefined>;
    /**
     * Fetches what has changed, verifies the result, keeps it and returns it. It throws a
     * `SyncError`, or the error of the storage, after which `load` has the new copy from memory.
     */
    sync: () => Promise<Copy<T>>;
};

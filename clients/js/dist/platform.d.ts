/** A stored value: a text, or the bytes of a file. */
export type Value = string | Uint8Array<ArrayBuffer>;
/** The keys from `from` up to, but without, `to`. Keys are ASCII, and are compared by bytes. */
export type Range = [from: string, to: string];
/** What a write does, in this order. */
export interface Changes {
    remove: Range[];
    put: [key: string, value: Value][];
}
/**
 * An ordered key-value store. It has a version, a text that is "" until the first write. If it is
 * full, `write` rejects with an error whose `name` is "QuotaExceededError", or `code` "ENOSPC".
 */
export interface Storage {
    /**
     * Returns the first `limit` values of each range in the order of their keys, as of one moment.
     */
    read(ranges: Range[], limit: number): Promise<Value[][]>;
    /**
     * Compare-and-swap: if the version is `expected`, it makes all changes and sets the version to
     * `next`, and resolves to true once that is durable. Otherwise, and also if it rejects, it
     * changes nothing.
     */
    write(changes: Changes, expected: string, next: string): Promise<boolean>;
}
/** Locks and messages among tabs. They only save work: no data depends on them. */
export interface Locks {
    /**
     * An exclusive lock, as `navigator.locks.request`: it is held until `work` settles. `signal` ends
     * the wait for it. `steal` takes it at once, and the promise of its holder then rejects.
     */
    request<T>(name: string, options: {
        signal?: AbortSignal;
        steal?: boolean;
    }, work: () => Promise<T>): Promise<T>;
    /** Joins a channel. What is posted is heard by all others who have joined it. */
    channel(name: string, hear: (message: string) => void): Channel;
}
/** One member's end of a channel. */
export interface Channel {
    post(message: string): void;
    close(): void;
}

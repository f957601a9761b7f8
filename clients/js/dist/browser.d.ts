import type { Locks, Storage } from "./platform.js";
/**
 * Returns a storage in the database of this name. Each transaction is made and committed in one
 * task, so a tab that is frozen between two tasks never holds up the others. Only in a browser in
 * which that is not atomic does a write wait for its tab.
 */
export declare function indexedDBStorage(name: string): Storage;
/** Returns Web Locks and a BroadcastChannel. They reach all tabs and workers of a site. */
export declare const webLocks: () => Locks;

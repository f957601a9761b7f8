import type { Quinto } from "./types.js";
/** A collection of kinto.js. */
export interface KintoCollection {
    readonly bucket: string;
    readonly name: string;
    sync(options?: any): Promise<unknown>;
}
/**
 * Changes a collection of kinto.js, and returns it. Call it once, before any other use.
 * - An edit that is made during a sync is kept.
 * - Edits of different fields are merged. The strategy decides only about the same field.
 * - Only one tab syncs at a time.
 * - After the server was flushed, all local records are sent again, unless the collection has rules.
 *
 * With `quinto`, it calls `sync(options)` after each change here or on the server.
 */
export declare function guard<C extends KintoCollection>(collection: C, quinto?: Quinto, options?: object): C;

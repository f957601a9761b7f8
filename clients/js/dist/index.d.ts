import type { Options, Quinto } from "./types.js";
export { indexedDBStorage, webLocks } from "./browser.js";
export { memoryLocks, memoryStorage } from "./memory.js";
export { Refused } from "./refused.js";
export type * from "./platform.js";
export type * from "./types.js";
export type { Operators, Where } from "./where.js";
/**
 * Connects to a service. One address is enough: the other nodes are found and remembered. Call it
 * once for each page. It sends nothing until somebody signs in or a list is followed. With the
 * `Model` of `quinto types`, the path of a list chooses the type of its records.
 */
export declare function connect<Model = {}>(node: string | string[], options?: Options): Quinto<Model>;

import type { Quinto } from "./types.js";
export { Refused } from "./refused.js";
export type * from "./types.js";
/**
 * Connects to a service. One address is enough: the other nodes are found and remembered. `name`
 * names the local copy, and is by default the first address. Call it once for each page.
 */
export declare function connect(node: string | string[], options?: {
    name?: string;
}): Quinto;

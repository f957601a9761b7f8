export { Refused } from "./refused.js";
export type * from "./types.js";

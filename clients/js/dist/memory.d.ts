import type { Locks, Storage } from "./platform.js";
/** Returns a storage that lasts as long as the program. */
export declare function memoryStorage(): Storage;
/** Returns the index of the first element of a sorted array that is not `before`. */
export declare function lowerBound<T>(sorted: readonly T[], before: (element: T) => boolean): number;
/** Returns locks for the connections of one program. */
export declare function memoryLocks(): Locks;

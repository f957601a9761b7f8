import { type Provider } from "react";
import type { List, ListOptions, Patch, Quinto, Row, State, User } from "./types.js";
/** Gives the hooks their connection: `<QuintoProvider value={q}>`. */
export declare const QuintoProvider: Provider<Quinto>;
/** Returns the connection. */
export declare function useQuinto(): Quinto;
/** Returns who is signed in. */
export declare function useUser(): User | null;
/**
 * Returns a list, and renders again when it changes. With a `path` of `null` it follows nothing.
 * `options` need not be memoized.
 */
export declare function useCollection<T extends object = Record<string, any>>(path: string | null, options?: ListOptions<T>): List<T>;
/**
 * Returns one record, and loads no other, unless the list is encrypted. With a `path` of `null`, or
 * without an `id`, it follows nothing.
 */
export declare function useRecord<T extends object = Record<string, any>>(path: string | null, id: string | null | undefined, options?: ListOptions<T>): {
    /** It is `undefined` while it loads, and if there is no such record. */
    record?: Row<T>;
    state: State;
    update(fields: Patch<T>, options?: {
        ifUnmodified?: number;
    }): Promise<void>;
    remove(): Promise<void>;
};

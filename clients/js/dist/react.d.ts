import { type Provider } from "react";
import type { List, ListOptions, Patch, Quinto, Row, State, User } from "./types.js";
/** Gives the hooks their connection: `<QuintoProvider value={q}>`. */
export declare const QuintoProvider: Provider<Quinto>;
/** Returns the connection. */
export declare function useQuinto(): Quinto;
/** Returns who is signed in. */
export declare function useUser(): User | null;
/** Returns a list, and renders again when it changes. `options` need not be memoized. */
export declare function useCollection<T extends object = Record<string, any>>(path: string, options?: ListOptions<T>): List<T>;
/** Returns one record of a list. Changes of other records do not render again. */
export declare function useRecord<T extends object = Record<string, any>>(path: string, id: string, options?: ListOptions<T>): {
    record?: Row<T>;
    state: State;
    update(fields: Patch<T>): Promise<void>;
    remove(): Promise<void>;
};

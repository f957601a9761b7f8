// The entry `quinto/react`.
import { createContext, type Provider, useContext, useSyncExternalStore } from "react";
import type { List, ListOptions, Patch, Quinto, Row, State, User } from "./types.js";

const Context = createContext<Quinto>(null!);

/** Gives the hooks their connection: `<QuintoProvider value={q}>`. */
export const QuintoProvider: Provider<Quinto> = Context.Provider;

/** Returns the connection. */
export function useQuinto(): Quinto {
  const q = useContext(Context);
  if (!q) throw new Error("QuintoProvider is missing");
  return q;
}

/** Returns who is signed in. */
export function useUser(): User | null {
  const q = useQuinto();
  return useSyncExternalStore(q.subscribe, () => q.user);
}

/** Returns a list, and renders again when it changes. `options` need not be memoized. */
export function useCollection<T extends object = Record<string, any>>(
  path: string,
  options?: ListOptions<T>,
): List<T> {
  const list = useQuinto().list(path, options);
  // `pending` and `unsent` only change together with `records`.
  const records = useSyncExternalStore(list.subscribe, () => list.records);
  const state = useSyncExternalStore(list.subscribe, () => list.state);
  return { ...list, records, state };
}

/** Returns one record of a list. Changes of other records do not render again. */
export function useRecord<T extends object = Record<string, any>>(
  path: string,
  id: string,
  options?: ListOptions<T>,
): {
  record?: Row<T>;
  state: State;
  update(fields: Patch<T>): Promise<void>;
  remove(): Promise<void>;
} {
  const list = useQuinto().list(path, options);
  return {
    record: useSyncExternalStore(list.subscribe, () => list.records.find((row) => row.id === id)),
    state: useSyncExternalStore(list.subscribe, () => list.state),
    update: (fields) => list.update(id, fields),
    remove: () => list.remove(id),
  };
}

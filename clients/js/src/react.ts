"use client";
// The entry `quinto/react`. On a server, and while a page is hydrated, nobody is signed in and each
// list is empty and `loading`. The hooks do not read a list there, because that would load it.
import { createContext, type Provider, useContext, useMemo, useSyncExternalStore } from "react";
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
  return useSyncExternalStore(
    q.subscribe,
    () => q.user,
    () => null,
  );
}

/** The members of a list that change, as they are on a server. */
const onServer = {
  records: [],
  state: "loading",
  error: undefined,
  pending: 0,
  unsent: [],
} as const;

/** Returns a member of a list, and renders again when it changes. */
function useMember<T, Name extends keyof typeof onServer>(list: List<T>, name: Name) {
  return useSyncExternalStore(
    list.subscribe,
    () => list[name],
    () => (onServer as unknown as List<T>)[name],
  );
}

/**
 * Returns a list, and renders again when it changes. With a `path` of `null` it follows nothing.
 * `options` need not be memoized.
 */
export function useCollection<T extends object = Record<string, any>>(
  path: string | null,
  options?: ListOptions<T>,
): List<T> {
  const list = useQuinto().list<any>(path, options as {}) as List<T>;
  const records = useMember(list, "records");
  const state = useMember(list, "state");
  const error = useMember(list, "error");
  const pending = useMember(list, "pending");
  const unsent = useMember(list, "unsent");
  return useMemo(() => {
    const { subscribe, create, update, add, remove, attach, detach, onRestored } = list;
    const functions = { subscribe, create, update, add, remove, attach, detach, onRestored };
    return { records, state, error, pending, unsent, ...functions };
  }, [list, records, state, error, pending, unsent]);
}

/**
 * Returns one record, and loads no other, unless the list is encrypted. With a `path` of `null`, or
 * without an `id`, it follows nothing.
 */
export function useRecord<T extends object = Record<string, any>>(
  path: string | null,
  id: string | null | undefined,
  options?: ListOptions<T>,
): {
  /** It is `undefined` while it loads, and if there is no such record. */
  record?: Row<T>;
  state: State;
  update(fields: Patch<T>, options?: { ifUnmodified?: number }): Promise<void>;
  remove(): Promise<void>;
} {
  const q = useQuinto();
  const one = { ...options, where: { ...options?.where, id } } as ListOptions<T>;
  const none = path === null || id === null || id === undefined;
  const list = (none ? q.list<any>(null) : q.list<any>(path, one as {})) as List<T>;
  const record = useMember(list, "records")[0];
  const state = useMember(list, "state");
  const edits = useMemo(
    () => ({
      update: (fields: Patch<T>, options?: { ifUnmodified?: number }) =>
        list.update(id!, fields, options),
      remove: () => list.remove(id!),
    }),
    [list, id],
  );
  return { record, state, ...edits };
}

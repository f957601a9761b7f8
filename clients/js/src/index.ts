// The entry `quinto`.
import { WAITING } from "./attachments.js";
import { listURI, uriOf } from "./http.js";
import { LiveList } from "./list.js";
import { accounts, requester, sharing } from "./people.js";
import { queries } from "./query.js";
import { fileOf } from "./queue.js";
import { visitOf } from "./store.js";
import { Tab } from "./tab.js";
import { subscribe } from "./tasks.js";
import type { Internal, List, ListOptions, Options, Quinto } from "./types.js";
import { allUnsent } from "./unsent.js";
import { json } from "./values.js";
import { filterOf } from "./where.js";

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
export function connect<Model = {}>(node: string | string[], options: Options = {}): Quinto<Model> {
  const tab = new Tab([node].flat(), options);
  const q: Quinto = {
    get user() {
      return tab.user;
    },
    get token() {
      return tab.head.token;
    },
    get nodes() {
      return tab.http.nodes;
    },
    ready: tab.ready,
    subscribe: (changed) => subscribe(tab.subscribers, changed),
    list: lists(tab),
    unsent: () => allUnsent(tab),
    uri: (path) => uriOf(path, tab.head),
    request: requester(tab),
    close: tab.close,
    internal: internal(tab),
    ...accounts(tab, () => q),
    ...sharing(tab),
    ...queries(tab),
  };
  return q as Quinto<Model>;
}

/**
 * Returns `Quinto.list`. It forgets lists that nobody holds, as a server makes new ones forever.
 */
function lists(tab: Tab) {
  const byKeys = new WeakMap<object, Map<string, WeakRef<List<any>>>>();
  let pruneAt = 100;
  return (path: string | null, { where = {}, keys }: ListOptions<any> = {}): List<any> => {
    // Without a path, the values of the filter are often missing, too.
    if (path === null) where = {};
    else listURI(path, {});
    const filter = filterOf(where);
    const known = byKeys.get(keys ?? tab) ?? new Map<string, WeakRef<List<any>>>();
    byKeys.set(keys ?? tab, known);
    const name = JSON.stringify([path, filter.query]);
    let list = known.get(name)?.deref();
    if (list) return list;
    if (known.size > pruneAt) {
      for (const [name, weak] of known) if (!weak.deref()) known.delete(name);
      pruneAt = 100 + 2 * known.size;
    }
    list = new LiveList(tab, path, json(where, "where"), filter, keys);
    known.set(name, new WeakRef(list));
    return list;
  };
}

function internal(tab: Tab): Internal {
  const { store } = tab;
  const kept = (name: string) => `kept/${encodeURIComponent(name)}`;
  return {
    async recall(name) {
      const text = await store.get(kept(name));
      return text && JSON.parse(text as string);
    },
    keep: (name, value) => store.write((tx) => tx.put(kept(name), JSON.stringify(value))),
    lock: (name, work) => tab.locks.request(`${tab.name} ${name}`, {}, work),
    useKeys: (find) => tab.addKeys(find),
    markEncrypted: (uri) =>
      store.write(({ head }) => {
        head.encrypted = [...new Set(head.encrypted).add(uri)];
      }),
    async file(location) {
      await tab.editor.flush();
      return (await store.get(fileOf(tab.head, location.slice(WAITING.length)))) as any;
    },
    visit: () => visitOf(tab.head),
    node: () => tab.http.node,
    fetch: tab.http.fetch,
    reconnect: tab.resume,
  };
}

// The entry `quinto`.
import { uriOf } from "./http.js";
import { LiveList } from "./list.js";
import { accounts, requester, sharing } from "./people.js";
import { Tab } from "./tab.js";
import type { Cipher, List, Quinto } from "./types.js";

export { Refused } from "./refused.js";
export type * from "./types.js";

/**
 * Connects to a service. One address is enough: the other nodes are found and remembered. `name`
 * names the local copy, and is by default the first address. Call it once for each page.
 */
export function connect(node: string | string[], options?: { name?: string }): Quinto {
  if (!isSecureContext) throw new Error("quinto needs https or localhost");
  const tab = new Tab([node].flat(), options?.name);
  const lists = new Map<Cipher | undefined, Record<string, List<any>>>();
  return {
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
    subscribe(changed) {
      tab.subscribers.add(changed);
      changed();
      return () => void tab.subscribers.delete(changed);
    },
    list(path, { where = {}, keys } = {}) {
      if (!lists.has(keys)) lists.set(keys, {});
      const filter = JSON.stringify(where, Object.keys(where).sort());
      return (lists.get(keys)![path + filter] ??= new LiveList(
        tab,
        path,
        JSON.parse(filter),
        keys,
      ));
    },
    uri: (path) => uriOf(path, tab.head),
    request: requester(tab),
    close: () => tab.close(),
    ...accounts(tab),
    ...sharing(tab),
  };
}

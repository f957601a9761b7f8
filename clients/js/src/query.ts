// Requests that need an answer of the server, and so are not put into the queue.
import { checkUser } from "./editor.js";
import type { Edit } from "./edits.js";
import { aliased, type Answer, listURI, revisionOf } from "./http.js";
import { nextTurn, type Outcome, settle } from "./queue.js";
import type { Refused } from "./refused.js";
import { NEVER, replacedOf } from "./requests.js";
import { sortable } from "./store.js";
import type { Tab } from "./tab.js";
import { ignore, sleep } from "./tasks.js";
import type { Page, Query, Quinto, Write } from "./types.js";
import { checkID, checkTime, fieldsOf, invalid, isObject, member, newID } from "./values.js";
import { filterOf, quoted } from "./where.js";

/** How many ms a query can lack of the writes of others, if the service has replicas. */
const MAX_STALENESS = 2000;

/** A misspelt option would otherwise be a filter or a condition that is silently left out. */
function checkNames(given: unknown, names: string[]) {
  if (!isObject(given) || Object.keys(given).some((name) => !names.includes(name))) {
    throw invalid(`Expected an object with only ${names.join(", ")}`);
  }
}

/** Returns the query string of the first page. */
function parametersOf(query: Query<any>): URLSearchParams {
  checkNames(query, ["where", "sort", "limit", "search"]);
  const { where, limit, search = "", sort = [] } = query;
  const words = search.trim();
  const fields = typeof sort === "string" ? sort.split(/\s*,\s*/) : sort;
  const order = fields.map((name) =>
    name[0] === "-" ? `-${quoted(name.slice(1))}` : quoted(name),
  );
  const parameters = new URLSearchParams(filterOf(where, words).query);
  parameters.set("_sort", order.join() || (words && "-search"));
  if (limit !== undefined) parameters.set("_limit", `${limit}`);
  return parameters;
}

/** Returns a write as a request of a batch. Its `path` is still that of the list. */
function partOf(write: Write & { data?: object; ifUnmodified?: number }) {
  checkNames(write, ["op", "path", "id", "data", "ifUnmodified"]);
  const { op, path, id = op === "create" && newID(), data, ifUnmodified } = write;
  const method = member({ create: "PUT", update: "PATCH", remove: "DELETE" }, op);
  if (!method) throw invalid("op is not create, update or remove");
  const headers: Record<string, string> = {};
  // The server takes 0 for no condition.
  if (ifUnmodified !== undefined) headers["If-Match"] = `"${checkTime(ifUnmodified) || NEVER}"`;
  if (op === "create") headers["If-None-Match"] = "*";
  if (op === "update") headers["Content-Type"] = "application/merge-patch+json";
  const body = op === "remove" ? undefined : { data: fieldsOf(data, op === "create") };
  return { method, path, id: checkID(id), headers, body };
}

/** Like `map`, but an error gets the index as its `part`. */
const mapParts = <A, B>(all: A[], make: (each: A) => B) =>
  Array.from(all, (each, part) => {
    try {
      return make(each);
    } catch (error) {
      throw Object.assign(error as Refused, { part });
    }
  });

/** Resolves when the edits so far are answered. It rejects with status 0 if no node answers. */
async function earlierEdits(tab: Tab) {
  await tab.editor.flush();
  await tab.store.sync();
  const last = sortable(tab.head.edits);
  // Edits whose keys are locked do not count, since later edits pass them too.
  const sender = (group: string) => (tab.sender(group) === "nobody" ? "nobody" : "this");
  for (let looks = 1; tab.head.token; looks++) {
    const turn = await tab.store.read((state) => nextTurn(state, 1, sender));
    if (!turn || (turn.batch?.parts[0] ?? turn.due[0].edit).key > last) return;
    await (looks % 50 ? sleep(20) : tab.call("GET", "/"));
  }
}

/** Returns `query` and `transaction`. */
export function queries(tab: Tab): Pick<Quinto, "query" | "transaction"> {
  /** `telling`: the request has values, which must not leave if the list is encrypted. */
  function recordsOf(path: string, telling: unknown) {
    const uri = listURI(path, tab.head);
    if (telling && tab.isEncrypted(uri)) throw invalid("The server cannot read an encrypted list");
    return `${aliased(uri, tab.head)}/records`;
  }

  /** A replica answers by itself, if it has all that is older than this device's last write. */
  function ask(method: string, url: string) {
    const bound = Math.min(performance.now() - tab.http.wrote, MAX_STALENESS) | 0;
    const headers = tab.head.replicas && { "Quinto-Max-Staleness": `${bound}` };
    return tab.call(method, url, undefined, headers);
  }

  async function read(url: string, token?: string, known?: number): Promise<Page<any>> {
    const place = token ? `&_token=${encodeURIComponent(token)}` : "";
    const { body, headers } = await ask("GET", url + place);
    // With `Quinto-Sync` it has only the token: the filter can be too long for a proxy's headers.
    const after = new URLSearchParams(headers.get("Next-Page")?.split("?")[1]).get("_token");
    const count = async () => Number((await ask("HEAD", url)).headers.get("Total-Objects"));
    const total = known ?? (after ? await count() : body.data.length);
    return { data: body.data, total, ...(after && { next: () => read(url, after, total) }) };
  }

  return {
    async query(path, query = {}) {
      const parameters = parametersOf(query);
      await tab.ready;
      return read(`${recordsOf(path, query.where || query.search)}?${parameters}`);
    },

    async transaction(writes) {
      if (!Array.isArray(writes)) throw invalid("The writes are not an array");
      // The values are copied before the first wait, so that the caller can go on changing them.
      const parts = mapParts(writes, partOf);
      await tab.ready;
      const { head } = tab;
      const requests = mapParts(parts, ({ path, id, ...request }) => ({
        ...request,
        path: `${recordsOf(path, request.body)}/${id}`,
      }));
      await earlierEdits(tab);
      if (head.user) checkUser(head, tab.head);
      const answer = await tab.call("POST", "/batch", { transaction: true, requests });
      const answers: Answer[] = answer.body.responses;
      // The lists show the writes at once, and their conditions take them as this device's own.
      const outcomes = parts.map(({ path, id, body }, i): Outcome => ({
        edit: { uri: listURI(path, head), id } as Edit,
        version: { row: body && answers[i].body.data, ...revisionOf(answer) },
        replaced: replacedOf(answers[i]),
      }));
      // The transaction is done, even if that cannot be stored.
      await tab.store.write((tx) => (checkUser(head, tx.head), settle(tx, outcomes))).catch(ignore);
      await Promise.all([...tab.readers].map((reader) => reader.refresh()));
      return answers.map(({ body }) => body.data);
    },
  };
}

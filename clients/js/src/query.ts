// Requests that go to the server at once, without the local copy and its queue.
import { aliased, listURI } from "./http.js";
import type { Refused } from "./refused.js";
import type { Tab } from "./tab.js";
import type { Page, Query, Quinto, Write } from "./types.js";
import { checkID, checkTime, fieldsOf, invalid, isObject, member, newID } from "./values.js";
import { filterOf, quoted } from "./where.js";

/** Asks for a `Next-Page` that does not repeat the filter, which can be too long for a proxy. */
const SHORT = { "Quinto-Sync": "1" };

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
  const order = fields.map((name) => (name[0] === "-" ? `-${quoted(name.slice(1))}` : quoted(name)));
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
  // The server takes 0 for no condition. No record has the time 1 either.
  if (ifUnmodified !== undefined) headers["If-Match"] = `"${checkTime(ifUnmodified) || 1}"`;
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

/** Returns `query` and `transaction`. */
export function queries(tab: Tab): Pick<Quinto, "query" | "transaction"> {
  /** `telling`: the request has values, which must not leave if the list is encrypted. */
  function recordsOf(path: string, telling: unknown) {
    const uri = listURI(path, tab.head);
    if (telling && tab.isEncrypted(uri)) throw invalid("The server cannot read an encrypted list");
    return `${aliased(uri, tab.head)}/records`;
  }

  async function read(url: string, token?: string, known?: number): Promise<Page<any>> {
    const place = token ? `&_token=${encodeURIComponent(token)}` : "";
    const { body, headers } = await tab.call("GET", url + place, undefined, SHORT);
    // Only its token is used: the address may be of a node that is down, or behind a proxy.
    const after = new URLSearchParams(headers.get("Next-Page")?.split("?")[1]).get("_token");
    const head = () => tab.call("HEAD", url, undefined, SHORT);
    const count = async () => Number((await head()).headers.get("Total-Objects"));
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
      const requests = mapParts(parts, ({ path, id, ...request }) => ({
        ...request,
        path: `${recordsOf(path, request.body)}/${id}`,
      }));
      const { body } = await tab.call("POST", "/batch", { transaction: true, requests });
      return body.responses.map((response: { body: { data: object } }) => response.body.data);
    },
  };
}

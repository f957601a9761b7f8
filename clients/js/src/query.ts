// Requests that go to the server at once, without the local copy and its queue.
import { aliased, listURI } from "./http.js";
import type { Refused } from "./refused.js";
import type { Tab } from "./tab.js";
import type { Patch, Quinto, Row } from "./types.js";
import { checkID, checkTime, fieldsOf, invalid, isObject, member, newID } from "./values.js";
import { filterOf, quoted, type Where } from "./where.js";

/** What `query` asks for. */
export interface Query<T> {
  where?: Where<T>;
  /**
   * Fields, with "-" for descending order: "-price,title" or ["-price", "title"]. By default the
   * best match of `search` comes first, and otherwise the record that was changed last.
   */
  sort?: string | readonly string[];
  /** The length of a page. By default, and at most, it is the server's longest: 10,000. */
  limit?: number;
  /** Words that a record must have. "" is no search. The collection needs a text index (400). */
  search?: string;
}

/** Some of the records that a query finds. */
export interface Page<T> {
  data: Row<T>[];
  /** How many records all pages had when the first one was read. */
  total: number;
  /** Asks for the page after this one. The last page has no `next`. */
  next?: () => Promise<Page<T>>;
}

/**
 * A part of a transaction. `path` names a list. `create` fails with 412 if the id is taken. The
 * others fail with 404 if there is no such record, and with 412 if `ifUnmodified` is not its
 * `last_modified`.
 */
export type Write =
  | { op: "create"; path: string; id?: string; data: object }
  | { op: "update"; path: string; id: string; data: Patch<object>; ifUnmodified?: number }
  | { op: "remove"; path: string; id: string; ifUnmodified?: number };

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
  const fields = typeof sort === "string" ? sort.split(/\s*,\s*/) : [sort].flat();
  if ([search, ...fields].some((text) => typeof text !== "string")) {
    throw invalid("search or sort is not a text");
  }
  if (limit !== undefined && !(Number.isSafeInteger(limit) && limit > 0)) {
    throw invalid("limit is not a positive integer");
  }
  const words = search.trim();
  const order = fields.map((name) => (name[0] === "-" ? `-${quoted(name.slice(1))}` : quoted(name)));
  const more = { search: words, _sort: order.join() || (words && "-search"), _limit: limit };
  const parameters = new URLSearchParams(filterOf(where).query);
  for (const [name, value] of Object.entries(more)) if (value) parameters.set(name, `${value}`);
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
  const recordsOf = (path: string) => `${aliased(listURI(path, tab.head), tab.head)}/records`;

  /** Without a text index, `search` compares a field and finds nothing. In `none` it is an error. */
  async function checkTextIndex(records: string) {
    const probe = new URLSearchParams({ none: '[{"search":""}]', _limit: "1", _fields: "id" });
    await tab.call("GET", `${records}?${probe}`).catch((error) => {
      throw error.status === 400 ? invalid("search needs a text index") : error;
    });
  }

  async function read(url: string, token?: string, known?: number): Promise<Page<any>> {
    const place = token ? `&_token=${encodeURIComponent(token)}` : "";
    const { body, headers } = await tab.call("GET", url + place);
    // Only its token is used: the address may be of a node that is down, or behind a proxy.
    const after = new URLSearchParams(headers.get("Next-Page")?.split("?")[1]).get("_token");
    const count = async () => Number((await tab.call("HEAD", url)).headers.get("Total-Objects"));
    const total = known ?? (after ? await count() : body.data.length);
    return { data: body.data, total, ...(after && { next: () => read(url, after, total) }) };
  }

  return {
    async query(path, query = {}) {
      const parameters = parametersOf(query);
      await tab.ready;
      const records = recordsOf(path);
      const page = await read(`${records}?${parameters}`);
      if (parameters.has("search") && !page.total) await checkTextIndex(records);
      return page;
    },

    async transaction(writes) {
      if (!Array.isArray(writes)) throw invalid("The writes are not an array");
      // The values are copied before the first wait, so that the caller can go on changing them.
      const parts = mapParts(writes, partOf);
      await tab.ready;
      const requests = mapParts(parts, ({ path, id, ...request }) => ({
        ...request,
        path: `${recordsOf(path)}/${id}`,
      }));
      const { body } = await tab.call("POST", "/batch", { transaction: true, requests });
      return body.responses.map((response: { body: { data: object } }) => response.body.data);
    },
  };
}

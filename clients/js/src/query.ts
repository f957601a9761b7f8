// Requests that go to the server at once, without the local copy and its queue.
import { Refused } from "./refused.js";
import type { Patch, Quinto, Row } from "./types.js";
import { checkID, fieldsOf, newID } from "./values.js";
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

/** What this file needs of a tab. */
interface Caller {
  /** Sends a request as the user, until a node answers. Rejects with `Refused`. */
  call(
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<{ status: number; body: any; headers: Headers }>;
  /** Returns the URI of a path. It calls the user's own bucket "default", which creates its lists. */
  uri(path: string): string;
  ready: Promise<void>;
}

function refuse(message: string): never {
  throw new Refused(400, { errno: 107, message });
}

/** A misspelt option would otherwise be a filter or a condition that is silently left out. */
function checkNames(given: object, names: string[]) {
  if (typeof given !== "object" || !given) refuse(`Expected an object with ${names.join(", ")}`);
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (unknown !== undefined) refuse(`${unknown} is not one of ${names.join(", ")}`);
}

const isPositiveInteger = (value: unknown) => Number.isSafeInteger(value) && (value as number) > 0;

/** Returns the value of `_sort`. */
function orderOf(sort: unknown): string {
  const items: unknown[] = typeof sort === "string" ? sort.split(/\s*,\s*/) : [sort].flat();
  const fields = items.map((item) => {
    if (typeof item !== "string") refuse("sort must be the names of fields");
    return item[0] === "-" ? `-${quoted(item.slice(1))}` : quoted(item);
  });
  return fields.join();
}

/** Returns the query string of the first page. */
function parametersOf(query: Query<any>): URLSearchParams {
  checkNames(query, ["where", "sort", "limit", "search"]);
  const { where, limit, search = "", sort = search.trim?.() ? "-search" : [] } = query;
  if (typeof search !== "string") refuse("search must be a string");
  if (limit !== undefined && !isPositiveInteger(limit)) refuse("limit must be a positive integer");
  const parameters = new URLSearchParams(filterOf(where).query);
  const more = { search: search.trim(), _sort: orderOf(sort), _limit: limit };
  for (const [name, value] of Object.entries(more)) if (value) parameters.set(name, `${value}`);
  return parameters;
}

/** The members of each kind of write. */
const members = {
  create: ["op", "path", "id", "data"],
  update: ["op", "path", "id", "data", "ifUnmodified"],
  remove: ["op", "path", "id", "ifUnmodified"],
};

/** Returns a write as a request of a batch. Its `path` is still that of the list. */
function partOf(write: Write) {
  if (!Object.hasOwn(members, write?.op)) refuse("op must be create, update or remove");
  checkNames(write, members[write.op]);
  const { path, id = write.op === "create" ? newID() : undefined } = write;
  checkID(id);
  const headers: Record<string, string> = {};
  if (write.op === "create") {
    headers["If-None-Match"] = "*";
  } else if (write.ifUnmodified !== undefined) {
    if (!isPositiveInteger(write.ifUnmodified)) refuse("ifUnmodified must be a last_modified");
    headers["If-Match"] = `"${write.ifUnmodified}"`;
  }
  if (write.op === "remove") return { method: "DELETE", path, id, headers };
  if (write.op === "update") headers["Content-Type"] = "application/merge-patch+json";
  const method = write.op === "create" ? "PUT" : "PATCH";
  return { method, path, id, headers, body: { data: fieldsOf(write.data, write.op === "create") } };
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
export function queries(tab: Caller): Pick<Quinto, "query" | "transaction"> {
  /** Returns the URI of the records of a list. No other path may get a filter or a DELETE. */
  function recordsOf(path: string) {
    const uri = typeof path === "string" ? tab.uri(path) : "";
    if (!/^\/buckets\/\w[\w-]*\/collections\/\w[\w-]*$/.test(uri)) refuse(`${path} is not a list`);
    return `${uri}/records`;
  }

  /** Without a text index, `search` compares a field and finds nothing. In `none` it is an error. */
  async function checkTextIndex(records: string) {
    const probe = new URLSearchParams({ none: '[{"search":""}]', _limit: "1", _fields: "id" });
    await tab.call("GET", `${records}?${probe}`).catch((error) => {
      if (error.status === 400) refuse("search needs a text index in data.quinto.indexes");
      throw error;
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
      if (!Array.isArray(writes)) refuse("A transaction is an array of writes");
      // The values are copied before the first wait, so that the caller can go on changing them.
      const parts = mapParts(writes, partOf);
      if (!parts.length) return [];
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

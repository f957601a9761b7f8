// Requests to whichever node answers.
import type { Head } from "./disk.js";
import { Refused } from "./refused.js";
import { backoff, ignore } from "./tasks.js";

/** How often a request is tried. The pauses add up to about 11 s, which outlasts an election. */
const TRIES = 8;
/** How long a node may take to answer, in ms. A large body gets 1 ms more for 10 bytes. */
export const TIMEOUT = 15_000;

type Fields = Record<string, string>;

/** An answer, or a part of a batch's. The status is 0 if none came. */
export interface Answer {
  status: number;
  body?: any;
  headers?: Headers;
}

/** Whether the same request may succeed later. Status 507 with errno 121 is a full quota. */
export const temporary = ({ status, body }: Answer) =>
  !status || status === 408 || (status >= 500 && body?.errno !== 121);

/** Returns the URI of a path, as `Quinto.uri` describes it. */
export function uriOf(path: string, { user }: Head) {
  if (path[0] === "/") return path;
  const [name, bucket = "default"] = path.split("/").map(encodeURIComponent).reverse();
  return `/buckets/${bucket === "default" ? (user?.bucket ?? bucket) : bucket}/collections/${name}`;
}

/** Calls the user's own bucket "default", so that the server creates its lists on first use. */
export const aliased = (uri: string, { user }: Head) =>
  uri.replace(/^\/buckets\/([^/?]+)/, (all, id) =>
    id === user?.bucket ? "/buckets/default" : all,
  );

export class Http {
  nodes: string[];
  #given: string[];
  #turn = 0;

  constructor(addresses: string[]) {
    this.nodes = this.#given = addresses.map((address) =>
      new URL(address, location.href).href.replace(/(\/v1)?\/?$/, "/v1"),
    );
  }

  /** Adds the nodes that the service has named. A token for https must never go to http. */
  learn(found: string[] = []) {
    const scheme = new URL(this.#given[0]).protocol;
    this.nodes = [...new Set([...this.#given, ...found.filter((url) => url.startsWith(scheme))])];
  }

  get node() {
    return this.nodes[this.#turn % this.nodes.length];
  }

  /** Goes on to the next node, unless another failure has done so already. */
  failed(node: string) {
    if (node === this.node) this.#turn++;
  }

  /** Sends a request once. */
  async send(method: string, path: string, content: unknown, fields: Fields): Promise<Answer> {
    const { node } = this;
    const form = content instanceof FormData;
    const text = form ? undefined : JSON.stringify(content);
    const headers = new Headers(text ? { "Content-Type": "application/json" } : {});
    // Else the user would keep each record that he has edited when its list is taken from him.
    headers.set("Quinto-Permissions", "inherit");
    for (const [name, value] of Object.entries(fields)) headers.set(name, value);
    const answer = (await fetch(node + path, {
      method,
      headers,
      body: form ? content : text,
      credentials: "omit", // else a 401 opens the browser's own password dialog
      cache: "no-store",
      signal: form ? null : AbortSignal.timeout(TIMEOUT + (text?.length ?? 0) / 10),
    })
      .then(async (response) => {
        const { ok, status, headers } = response;
        // A proxy's error need not be JSON. A success that is not is cut off, or a hotel's page.
        if (!ok) return { status, headers, body: await response.json().catch(ignore) };
        return { status, headers, body: JSON.parse((await response.text()) || "null") };
      })
      .catch(ignore)) ?? { status: 0, body: { message: `No answer from ${node}` } };
    if (temporary(answer)) this.failed(node);
    return answer;
  }

  /** Sends a request until it is answered, and returns the body. Rejects with `Refused`. */
  async request(method: string, path: string, content?: unknown, fields?: Fields) {
    fields = { "Idempotency-Key": crypto.randomUUID(), ...fields };
    for (let tries = 1; ; tries++) {
      const answer = await this.send(method, path, content, fields);
      const { status, body } = answer;
      if (status && status < 300) return body;
      if (!temporary(answer) || tries === TRIES || !navigator.onLine)
        throw new Refused(status, body);
      await new Promise((resolve) => setTimeout(resolve, backoff(tries - 1)));
    }
  }
}

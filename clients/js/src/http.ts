// Requests to whichever node answers.
import { Refused } from "./refused.js";
import type { Head } from "./store.js";
import { backoff, ignore, offline, sleep } from "./tasks.js";
import { checkID, invalid, randomHex } from "./values.js";

/** How often a request is tried. The pauses add up to about 11 s, which outlasts an election. */
const TRIES = 8;
/** How long a node may take to begin its answer, and then for each piece of it, in ms. */
const TIMEOUT = 15_000;
/**
 * The time to begin, for later tries of `call`. It is above the server's own limit of 30 s. A node
 * drops the work for a client that hangs up, so a busy one would never finish a password.
 */
const RETRY_TIMEOUT = 35_000;
/** Nobody sees how a request gets on, so it gets time by its size: at these bytes per ms. */
const FAST_UPLOAD = 10;
const SLOW_UPLOAD = 0.5;

/** How often each node is asked to find the nearest, and by how many ms it has to win. */
const PROBES = 4;
const HEAD_START = 50;
/** After how many ms that search ends. */
const PROBE_TIMEOUT = 5000;

/** The headers of a request. */
export type HeaderFields = Record<string, string>;

/** An answer. The status is 0 if none came. */
export interface Answer {
  status: number;
  body: any;
  headers: Headers;
}

/** Whether the same request may succeed later. Status 507 with errno 121 is a full quota. */
export const temporary = ({ status, body }: Pick<Answer, "status" | "body">) =>
  !status || status === 408 || (status >= 500 && body?.errno !== 121);

/** Whether it is quinto that says so, and not a proxy, a firewall or a hotel's network. */
export const isError = ({ body }: Answer) => typeof body?.errno === "number";

/** Returns the error of an answer. For a transaction it is that of the part that failed. */
export function refusalOf({ status, body, headers }: Answer) {
  const parts: Answer[] = Array.isArray(body?.responses) ? body.responses : [];
  // A gateway can hide the header, and a gatekeeper can refuse with 424 itself.
  const first = parts.findIndex((answer) => answer.status === status);
  const part = Number(headers.get("Quinto-Failed-Request") ?? first);
  if (!parts[part]) return new Refused(status, body);
  return Object.assign(new Refused(parts[part].status, parts[part].body), { part });
}

/** Returns the state on which a request with `Quinto-Sync` was decided. */
export const revisionOf = ({ headers }: Answer) => ({
  revision: Number(headers.get("Quinto-Revision")),
  history: headers.get("Quinto-History"),
});

const withBucket = (uri: string, from?: string, to?: string) =>
  uri.replace(/^\/buckets\/([^/?]+)/, (all, id) => (id === from && to ? `/buckets/${to}` : all));

/** Returns the URI of a path, as `Quinto.uri` describes it. Throws `Refused` with status 400. */
export function uriOf(path: string, { user }: Pick<Head, "user">) {
  if (typeof path !== "string") throw invalid("The path is not a text");
  const names = path.replace(/^\//, "").split("/").map(checkID);
  if (path[0] !== "/") {
    if (names.length > 2) throw invalid(`${path} is not the path of a list`);
    path = `/buckets/${names.at(-2) ?? "default"}/collections/${names.at(-1)}`;
  }
  return withBucket(path, "default", user?.bucket);
}

/** The same for a path that must be that of a list. */
export function listURI(path: string, head: Pick<Head, "user">) {
  const uri = uriOf(path, head);
  if (/^\/buckets\/[^/]+\/collections\/[^/]+$/.test(uri)) return uri;
  throw invalid(`${path} is not the path of a list`);
}

/** Calls the user's own bucket "default", so that the server creates its lists on first use. */
export const aliased = (uri: string, { user }: Head) => withBucket(uri, user?.bucket, "default");

/** Calls `got` with each piece of an answer's text. */
export async function readPieces(response: Response, got: (piece: string) => void) {
  const reader = response.body!.getReader();
  const decoder = new TextDecoder();
  for (let chunk; !(chunk = await reader.read()).done;) {
    got(decoder.decode(chunk.value, { stream: true }));
  }
}

/** Returns the JSON value of an answer, and calls `alive` whenever a piece of it comes. */
export async function bodyOf(response: Response, alive: () => void) {
  let text = "";
  if (response.body?.getReader) await readPieces(response, (piece) => ((text += piece), alive()));
  else text = await response.text(); // React Native has no streams
  return JSON.parse(text || "null");
}

export class Http {
  nodes: string[];
  fetch: typeof fetch;
  /** When this device may last have written, by `performance.now`. */
  wrote = 0;
  #given: string[];
  #turn = 0;
  /** Bytes per ms. It falls with each timeout, until a request has been fast again. */
  #upload = FAST_UPLOAD;
  /** The requests that are on their way; `undefined` after `close`. */
  #waits?: Set<AbortController> = new Set();
  #pauses = new Set<() => void>();

  constructor(addresses: string[], send?: typeof fetch) {
    this.nodes = this.#given = addresses.map((address) =>
      new URL(address, globalThis.location?.href).href.replace(/(\/v1)?\/?$/, "/v1"),
    );
    // Without "omit", a 401 opens the browser's own password dialog.
    this.fetch = (url, init) =>
      (send ?? fetch)(url, { credentials: "omit", cache: "no-store", ...init });
  }

  /** Adds the nodes that the service has named. A token for https must never go to http. */
  learn(found: string[] = []) {
    const scheme = new URL(this.#given[0]).protocol;
    this.nodes = [...new Set([...this.#given, ...found.filter((url) => url.startsWith(scheme))])];
  }

  /** Goes to the healthy node that answers first. The present one gets a head start. */
  async findNearest() {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT);
    const race = this.nodes.map(async (node, i) => {
      if (node !== this.node) await sleep(HEAD_START);
      // The first answer also waits for a connection, so one is too few.
      for (let probes = PROBES; probes--;) {
        if (!(await this.fetch(`${node}/__lbheartbeat__`, { signal })).ok) throw i;
      }
      return i;
    });
    this.#turn = await Promise.any(race);
  }

  get node() {
    return this.nodes[this.#turn % this.nodes.length];
  }

  /** Goes on to the next node, unless another failure has done so already. */
  failed(node: string) {
    if (node === this.node) this.#turn++;
  }

  /** Ends all requests, also later ones, as if no node had answered. */
  close() {
    for (const wait of this.#waits ?? []) wait.abort();
    this.#waits = undefined;
    this.resume();
  }

  /** Sends a request once. `content` is JSON or a form. The answer must begin within `timeout`. */
  async send(
    method: string,
    path: string,
    content?: unknown,
    fields: HeaderFields = {},
    timeout = TIMEOUT,
  ) {
    const { node } = this;
    const form = content instanceof FormData;
    const text = form ? undefined : JSON.stringify(content);
    const headers = new Headers(text ? { "Content-Type": "application/json" } : {});
    // Else the user would keep each record that he has edited when its list is taken from him.
    headers.set("Quinto-Permissions", "inherit");
    for (const [name, value] of Object.entries(fields)) headers.set(name, value);
    let size = text?.length ?? 0;
    if (form) content.forEach((part: any) => (size += part.size ?? part.length));
    const wait = new AbortController();
    if (!this.#waits?.add(wait)) wait.abort();
    const begun = Date.now();
    let timer = setTimeout(() => wait.abort(), timeout + size / this.#upload);
    const alive = () => {
      clearTimeout(timer);
      timer = setTimeout(() => wait.abort(), TIMEOUT);
    };
    const init = { method, headers, body: form ? content : text, signal: wait.signal };
    const message = `No answer from ${node}`;
    const answer: Answer = await this.fetch(node + path, init)
      .then(async (response) => {
        const { ok, status, headers } = response;
        // A proxy's error need not be JSON. A success that is not is cut off, or a hotel's page.
        if (!ok) return { status, headers, body: await response.json().catch(ignore) };
        return { status, headers, body: await bodyOf(response, alive) };
      })
      .catch(() => ({ status: 0, headers: new Headers(), body: { message } }));
    clearTimeout(timer);
    this.#waits?.delete(wait);
    if (method !== "GET" && method !== "HEAD") this.wrote = performance.now();
    if (wait.signal.aborted) this.#upload = Math.max(this.#upload / 2, SLOW_UPLOAD);
    else if (answer.status && Date.now() - begun < size / FAST_UPLOAD) this.#upload = FAST_UPLOAD;
    if (temporary(answer)) this.failed(node);
    return answer;
  }

  /**
   * Sends a request until it succeeds, or `check` throws before a new try. Rejects with `Refused`.
   */
  async call(
    method: string,
    path: string,
    content?: unknown,
    fields?: HeaderFields,
    check = ignore,
  ) {
    fields = { "Idempotency-Key": randomHex(), ...fields };
    for (let tries = 1; ; tries++) {
      const timeout = tries > 1 ? RETRY_TIMEOUT : TIMEOUT;
      const answer = await this.send(method, path, content, fields, timeout);
      if (answer.status && answer.status < 300) return answer;
      const error = refusalOf(answer);
      const again = temporary({ status: error.status, body: error });
      if (!again || tries === TRIES || offline() || !this.#waits) throw error;
      await this.#pause(backoff(tries - 1));
      check();
    }
  }

  #pause(ms: number) {
    return new Promise<void>((resolve) => {
      const end = () => (clearTimeout(timer), this.#pauses.delete(end), resolve());
      const timer = setTimeout(end, ms);
      this.#pauses.add(end);
    });
  }

  /** Ends the pauses of `call`. The queue can be waiting behind one, for the keys of a list. */
  resume() {
    for (const end of this.#pauses) end();
  }

  /** The same as `call`, but it returns only the body. */
  request = async (...request: Parameters<Http["call"]>) => (await this.call(...request)).body;
}

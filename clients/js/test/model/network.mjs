// The network of one device. It can be cut, lose an answer, and break a stream between two
// messages.
import http from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const agent = new http.Agent({ keepAlive: true, noDelay: true, timeout: 5000 });

/**
 * Sends a request, and returns Node's answer. The global `fetch` would take half of a step's time.
 */
export function send(url, { method, headers, body, signal }) {
  return new Promise((resolve, reject) => {
    const request = http.request(url, { method, headers, agent }, resolve).on("error", reject);
    const abort = () => request.destroy(new Error("aborted"));
    signal?.addEventListener("abort", abort);
    request.on("close", () => signal?.removeEventListener("abort", abort)).end(body);
  });
}

export const bytesOf = (answer) =>
  new Promise((resolve, reject) => {
    const chunks = [];
    answer.on("data", (chunk) => chunks.push(chunk)).on("error", reject);
    answer.on("end", () => resolve(Buffer.concat(chunks)));
  });

/** Returns as much of a `Response` as the client uses. Node's own streams are slow to make. */
function responseOf({ statusCode: status, headers }, chunks) {
  return {
    status,
    ok: status < 300,
    headers: new Headers(headers),
    body: { getReader: () => ({ read: async () => chunks.next() }) },
    json: async () => JSON.parse(chunks.next().value),
  };
}

const isWrite = (url, body) =>
  url.endsWith("/attachment") ||
  (url.endsWith("/batch") && JSON.parse(body).requests.some(({ method }) => method !== "GET"));

const { WebSocket } = globalThis;

export class Network {
  up = true;
  /**
   * "answer": the next answer to a write that has succeeded is lost. "cut": so is the network.
   * "request": the network fails just as the next write is sent.
   */
  lose;
  /** Messages of streams come one by one, and the stream breaks after so many. */
  breakAfter;
  /**
   * The refusals of this step that the model cannot always foresee, as a URI, a status and the key
   * of the batch. A 409 says that the server does not know whether a creation was done before.
   */
  refusals = [];
  #connections = new Set();

  /** `changed` is called after a failure on purpose, and `refused` when `refusals` has grown. */
  constructor(changed, refused) {
    Object.assign(this, { changed, refused });
  }

  cut() {
    this.up = false;
    for (const connection of this.#connections) connection.abort();
  }

  #connect(signal) {
    const connection = new AbortController();
    const abort = () => connection.abort();
    signal?.addEventListener("abort", abort);
    this.#connections.add(connection);
    connection.signal.addEventListener("abort", () => connection.forget());
    connection.forget = () => {
      this.#connections.delete(connection);
      signal?.removeEventListener("abort", abort);
    };
    return connection;
  }

  fetch = async (url, { method = "GET", headers, body, signal } = {}) => {
    headers = Object.fromEntries(headers instanceof Headers ? headers : new Headers(headers));
    if (body && typeof body !== "string") {
      const encoded = new Response(body);
      headers["content-type"] ??= encoded.headers.get("content-type");
      body = Buffer.from(await encoded.arrayBuffer());
    }
    signal?.throwIfAborted();
    if (this.lose === "request" && isWrite(`${url}`, body)) {
      this.lose = undefined;
      this.cut();
      this.changed();
    }
    if (!this.up) throw new TypeError("fetch failed");
    const connection = this.#connect(signal);
    try {
      const answer = await send(url, { method, headers, body, signal: connection.signal });
      const type = answer.headers["content-type"] ?? "";
      if (type.startsWith("text/event-stream")) {
        return responseOf(answer, this.#events(answer, connection));
      }
      const bytes = await this.#pass(`${url}`, { headers, body }, answer, connection);
      if (type.startsWith("application/json")) return responseOf(answer, [bytes].values());
      const status = answer.statusCode;
      return new Response(status === 204 ? null : bytes, { status, headers: answer.headers });
    } catch (cause) {
      connection.abort();
      throw signal?.aborted ? signal.reason : new TypeError("fetch failed", { cause });
    }
  };

  /** Returns the body of an answer as the device gets it. */
  async #pass(url, request, answer, connection) {
    let bytes = await bytesOf(answer);
    // Node still hands over an answer that was complete when the network was cut.
    connection.signal.throwIfAborted();
    if (url.endsWith("/live") && answer.statusCode === 200) {
      bytes = await this.#poll(bytes, connection);
    } else if (url.endsWith("/batch")) {
      const { responses = [] } = JSON.parse(bytes);
      const { requests } = JSON.parse(request.body);
      for (const [i, { status, body }] of responses.entries()) {
        if (status < 300 && requests[i].method !== "GET") this.#written();
        if (status !== 412 && body?.details?.outcome !== "unknown") continue;
        this.refusals.push([requests[i].path, status, request.headers["idempotency-key"]]);
        this.refused?.();
      }
    } else if (url.endsWith("/attachment") && answer.statusCode < 300) {
      this.#written();
    }
    connection.forget();
    return bytes;
  }

  #written() {
    if (!this.lose) return;
    if (this.lose === "cut") this.cut();
    this.lose = undefined;
    this.changed();
    throw new Error("the answer is lost");
  }

  /** Resolves when the next message of a stream may pass, and rejects if the stream breaks. */
  async #turn(connection) {
    // The device must not learn from a stream what the lost answer would have told it.
    while (this.lose === "cut" && !connection.signal.aborted) await sleep(1);
    if (this.breakAfter !== undefined) await sleep(1);
    if (this.breakAfter !== undefined && this.breakAfter-- === 0) {
      this.breakAfter = undefined;
      connection.abort();
      this.changed();
    }
    connection.signal.throwIfAborted();
  }

  async *#events(answer, connection) {
    let rest = "";
    try {
      for await (const chunk of answer.setEncoding("utf8")) {
        const events = (rest + chunk).split("\n\n");
        rest = events.pop();
        for (const event of events) {
          await this.#turn(connection);
          yield Buffer.from(`${event}\n\n`);
        }
      }
    } finally {
      connection.abort();
    }
  }

  /** A poll is not broken but ends early, as it does when its answer is too large. */
  async #poll(bytes, connection) {
    const { data } = JSON.parse(bytes);
    const count = this.breakAfter;
    if (count < data.length) this.breakAfter = undefined;
    if (this.lose === "cut") await this.#turn(connection);
    return Buffer.from(JSON.stringify({ data: data.slice(0, count) }));
  }

  /** Leads all WebSockets of this process through this network. So only one device can use them. */
  carrySockets() {
    const network = this;
    globalThis.WebSocket = class extends EventTarget {
      static OPEN = 1;
      readyState = 0;
      #real;
      #connection = network.#connect();

      constructor(url) {
        super();
        const connection = this.#connection;
        connection.signal.addEventListener("abort", () => {
          this.#real?.close();
          this.readyState = 3;
          setImmediate(() => this.#tell(new Event("close")));
        });
        if (!network.up) return void connection.abort();
        let last = Promise.resolve();
        const inOrder = (work) => (last = last.then(work).catch(() => {}));
        this.#real = Object.assign(new WebSocket(url), {
          onopen: () => this.readyState || ((this.readyState = 1), this.#tell(new Event("open"))),
          onclose: () => inOrder(() => connection.abort()),
          onerror: () => inOrder(() => connection.abort()),
          onmessage: ({ data }) =>
            inOrder(async () => {
              await network.#turn(connection);
              this.#tell(Object.assign(new Event("message"), { data }));
            }),
        });
      }

      #tell(event) {
        this[`on${event.type}`]?.(event);
        this.dispatchEvent(event);
      }

      send(text) {
        if (this.readyState === 1) this.#real.send(text);
      }

      close() {
        this.#connection.abort();
      }
    };
  }
}

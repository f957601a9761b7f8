// The network of one device: a proxy in front of a node, which a test can cut or make misbehave.
import { once } from "node:events";
import { createServer, request } from "node:http";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";

/** The first byte of a WebSocket frame that has a whole text. */
const TEXT_FRAME = 0x81;

/** Splits what a server sends on a WebSocket into its HTTP answer and its frames. */
async function* framesOf(socket) {
  let rest = Buffer.alloc(0);
  let lengthOfNext = () => (rest.includes("\r\n\r\n") ? rest.indexOf("\r\n\r\n") + 4 : Infinity);
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk]);
    for (let length; (length = lengthOfNext()) <= rest.length; rest = rest.subarray(length)) {
      yield rest.subarray(0, length);
      lengthOfNext = () => headOf(rest) + payloadOf(rest);
    }
  }
}

const headOf = (frame) => ({ 126: 4, 127: 10 })[frame[1]] ?? 2;

function payloadOf(frame) {
  const head = headOf(frame);
  if (frame.length < head) return Infinity;
  return head === 2 ? frame[1] : head === 4 ? frame.readUInt16BE(2) : frame.readUInt32BE(6);
}

export class Line {
  /** While it is false, all connections are refused. See `cut`. */
  up = true;
  /** While it is false, WebSockets are refused with 403. */
  sockets = true;
  /** The requests that arrived, without preflights: `{method, url, headers, body}`. */
  requests = [];
  /** The messages of the node that were passed on by a WebSocket: `{event, id, data}`. */
  messages = [];
  /**
   * Gets each request, which it may change, and may delay it with a promise. It may return
   * - "drop": the connection breaks before the node hears of the request,
   * - "lose": the node does it, and the connection breaks in the answer,
   * - "hang": the node does it, and its answer only becomes the request's field `withheld`,
   * - `{status, headers, body}`: the answer of a proxy, instead of the node's.
   */
  onRequest;
  /** Gets each message of a WebSocket, and may delay it. If it returns "cut", the socket breaks. */
  onMessage;
  #connections = new Set();
  #server = createServer();
  #node;

  /** Starts a line to the node at `url`. Its own address is then `url`. */
  static async to(url) {
    const line = new Line();
    line.pointAt(url);
    line.#server
      .on("connection", (socket) => line.#accept(socket))
      .on("request", (asked, answer) => line.#pass(asked, answer).catch(() => answer.destroy()))
      .on("upgrade", (asked, socket) => line.#upgrade(asked, socket).catch(() => socket.destroy()));
    await once(line.#server.listen(0, "127.0.0.1"), "listening");
    line.url = `http://127.0.0.1:${line.#server.address().port}`;
    return line;
  }

  /** Leads new requests to the node at `url`, as a change in DNS does. */
  pointAt(url) {
    const { hostname: host, port } = new URL(url);
    this.#node = { host, port };
  }

  /** Breaks all open connections. */
  cut() {
    for (const socket of this.#connections) socket.destroy();
  }

  close() {
    this.cut();
    this.#server.close();
  }

  #accept(socket) {
    if (!this.up) return socket.destroy();
    this.#connections.add(socket);
    socket.on("error", () => {}).on("close", () => this.#connections.delete(socket));
  }

  async #pass(asked, answer) {
    const { method, url, headers } = asked;
    const bytes = await buffer(asked);
    const seen = { method, url, headers, body: `${bytes}` };
    let verdict;
    if (method !== "OPTIONS") {
      this.requests.push(seen);
      verdict = await this.onRequest?.(seen);
    }
    if (verdict === "drop") return answer.destroy();
    if (verdict?.status) {
      const fields = { "Access-Control-Allow-Origin": "*", "Content-Type": "text/html" };
      return answer.writeHead(verdict.status, { ...fields, ...verdict.headers }).end(verdict.body);
    }
    const out = request({ ...this.#node, method, path: url, headers, agent: false });
    answer.on("close", () => out.destroy());
    const [got] = await once(out.on("error", () => answer.destroy()).end(bytes), "response");
    got.on("error", () => answer.destroy());
    if (verdict === "hang") return Object.assign(seen, { withheld: await buffer(got) });
    if (verdict === "lose") {
      // A browser repeats a request by itself if no byte of the answer has come.
      answer.writeHead(200, { "Access-Control-Allow-Origin": "*", "Content-Length": 99 });
      return answer.write("{", () => answer.destroy());
    }
    answer.writeHead(got.statusCode, got.headers).flushHeaders();
    got.pipe(answer);
  }

  async #upgrade({ url, headers }, socket) {
    if (!this.sockets) return socket.end("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    delete headers["sec-websocket-extensions"]; // compressed messages could not be read
    const fields = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const out = connect(this.#node);
    out.write(`GET ${url} HTTP/1.1\r\n${fields.join("")}\r\n`);
    socket.on("close", () => out.destroy()).pipe(out);
    for await (const frame of framesOf(out)) {
      if (frame[0] === TEXT_FRAME) {
        const message = JSON.parse(frame.subarray(headOf(frame)))[1] ?? {};
        if ((await this.onMessage?.(message)) === "cut") break;
        this.messages.push(message);
      }
      socket.write(frame);
    }
    socket.end();
  }
}

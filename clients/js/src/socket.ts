// One WebSocket to /v1/live. It writes the changes of all followed lists to the disk.
import { bearer } from "./credentials.js";
import { blank, type Head, type Transaction } from "./disk.js";
import { type Fields, matches } from "./edits.js";
import { aliased, TIMEOUT } from "./http.js";
import type { Tab } from "./tab.js";
import { backoff, serial } from "./tasks.js";
import type { State } from "./types.js";

/** After this many ms without a message, the socket is dead: two heartbeats are missing. */
const SILENCE = 40_000;

interface Stream {
  /** The JSON of `[uri, where]`. */
  name: string;
  /** Its number on the socket, while it is asked for. */
  n?: number;
  state?: State;
  failures: number;
  notBefore: number;
  /** A snapshot is collected here, and stored when it is complete. */
  rows?: Map<string, Fields>;
  /** The server has another history than the local copy. */
  restored?: boolean;
}

type Message = [number, { event: string; id?: string; data: any }];

/** Replaces the local rows that match the filter of a stream by its snapshot. */
async function storeSnapshot(tx: Transaction, { name, rows, restored }: Stream, revision: number) {
  const [uri, where] = JSON.parse(name);
  for (const entry of await tx.since(uri, 0)) {
    const row = rows!.get(entry.id);
    rows!.delete(entry.id);
    if (restored) entry.revision = 0;
    if (entry.revision > revision) continue;
    if (entry.row && matches(entry.row, where)) {
      const newer = entry.row.last_modified > (row?.last_modified ?? 0);
      if (restored && newer) entry.lost = [entry.row, Date.now()];
      // The revision stays: the stream of another filter may still have to bring this record.
      entry.row = undefined;
    }
    tx.save({ ...entry, floor: revision, ...(row && { row, revision }) });
  }
  for (const [id, row] of rows!) tx.save({ ...blank(uri, id), row, revision });
}

async function storeChange(tx: Transaction, uri: string, { action, data, revision }: Fields) {
  const entry = await tx.entry(uri, data.id);
  const gone = action === "delete" || action === "leave";
  // One revision can take a record out of one filter and into another. Then it must stay.
  if (gone ? revision > entry.revision : revision >= entry.revision) {
    tx.save({ ...entry, revision, row: gone ? undefined : data });
  }
}

export class Socket {
  streams = new Map<string, Stream>();
  /** Whether a stream has been live on it. */
  answered = false;
  #tab: Tab;
  #head: Head;
  #socket: WebSocket;
  #fail: () => void;
  #silence: number;
  #inbox: Message[] = [];
  #count = 0;

  /** Connects as the user of `head`. `lost` is called if the connection ends without `close`. */
  constructor(tab: Tab, head: Head, lost: () => void) {
    const { node } = tab.http;
    const socket = new WebSocket(`${node.replace("http", "ws")}/live`);
    this.#tab = tab;
    this.#head = head;
    this.#socket = socket;
    this.#fail = socket.onclose = () => {
      if (!socket.onclose) return;
      this.close();
      tab.http.failed(node);
      lost();
    };
    this.#silence = setTimeout(this.#fail, TIMEOUT);
    socket.onopen = () => {
      this.#send({ authorization: bearer(head.token).Authorization });
      tab.follow();
    };
    socket.onmessage = ({ data }) => {
      clearTimeout(this.#silence);
      this.#silence = setTimeout(this.#fail, SILENCE);
      this.#inbox.push(JSON.parse(data));
      this.#store();
    };
  }

  close() {
    clearTimeout(this.#silence);
    this.#socket.onclose = null;
    this.#socket.close();
    this.streams.clear();
  }

  #send(message: object) {
    this.#socket.send(JSON.stringify(message));
  }

  /** Follows exactly these streams. Those that were refused are asked for again after a pause. */
  async follow(wanted: Set<string>) {
    for (const { name, n } of this.streams.values()) {
      if (wanted.has(name)) continue;
      this.streams.delete(name);
      if (n) this.#send({ drop: n });
    }
    for (const name of wanted) {
      const stream = this.streams.get(name) ?? { name, failures: 0, notBefore: 0 };
      if (stream.n || stream.notBefore > performance.now()) continue;
      const point = await this.#tab.disk.read((tx) => tx.get(name));
      if (this.#socket.readyState !== WebSocket.OPEN) return;
      const [uri, where] = JSON.parse(name);
      // Also with a resume point: without _snapshot, nothing would follow a reset.
      const query = new URLSearchParams("_snapshot=true");
      if (point) query.set("_since_revision", point);
      for (const field in where) query.set(`eq_${field}`, JSON.stringify(where[field]));
      stream.n = ++this.#count;
      this.streams.set(name, stream);
      this.#send({ n: stream.n, get: `${aliased(uri, this.#head)}/records?${query}` });
    }
  }

  /** Stores all messages that have come, with their resume points, in one transaction. */
  #store = serial(async () => {
    try {
      await this.#tab.disk.write(async (tx) => {
        if (tx.head.token !== this.#head.token) return;
        for (const [n, message] of this.#inbox.splice(0)) {
          for (const stream of this.streams.values()) {
            const toAll = !n && stream.state === "live" && message.event === "heartbeat";
            if (n === stream.n || toAll) await this.#hear(tx, stream, message);
          }
        }
      });
    } catch (error) {
      this.#fail(); // later messages would move the resume points past what was not stored
      throw error;
    }
    this.#tab.follow();
  });

  async #hear(tx: Transaction, stream: Stream, { event, id, data }: Message[1]) {
    if (event === "refused" || event === "end") {
      const status = data.code ?? data.status;
      if (status === 401) this.#tab.renew();
      const final = status < 500 && status !== 429;
      stream.state = status === 401 ? "signed-out" : final ? "refused" : "offline";
      stream.n = stream.rows = undefined;
      stream.notBefore = performance.now() + backoff(stream.failures++);
      // A node that is cut off from the others refuses everything. Another one may do better.
      if (!final && ![...this.streams.values()].some(({ state }) => state === "live")) this.#fail();
    } else if (event === "reset" || (event === "start" && !data.resumed)) {
      stream.rows = new Map();
      stream.restored = data.reason === "restored" || data.reason === "unknown";
    } else if (event === "snapshot") {
      stream.rows!.set(data.data.id, data.data);
    } else if (event === "ready" || !stream.rows) {
      if (event === "ready") await storeSnapshot(tx, stream, data.revision);
      if (event === "change" && data.resource_name === "record") {
        await storeChange(tx, JSON.parse(stream.name)[0], data);
      }
      if (id) tx.put(id, stream.name);
      Object.assign(stream, { state: "live", rows: undefined, failures: 0 });
      this.answered = true;
    }
  }
}

// Three ways to get the streams of /v1/live. All bring the same messages.
import { bearer } from "./credentials.js";
import { bodyOf, type Http, readPieces } from "./http.js";
import type { Transport } from "./types.js";

/** A node must say something within this many ms. */
const OPEN_TIMEOUT = 8000;
/** After this many ms without a message, a connection is dead: two heartbeats are missing. */
const SILENCE = 40_000;
/** If a limit is missed by more ms, the device has slept. Hidden tabs look once a minute. */
const ASLEEP = 70_000;
/** How long the server keeps a poll without news, in seconds. */
const POLL_WAIT = 20;

/** An event of a stream, as docs/reference/http-api.md describes it. */
export interface Event {
  event: string;
  id?: string;
  data: any;
}

/** A stream as it is asked for. */
export interface Ask {
  n: number;
  get: string;
}

/**
 * Why a connection has ended. `done`: a poll was answered. `broken` and `stalled`: it had worked.
 * `failed` and `silent`: it never did. The second of each pair is a timeout.
 */
export type End = "done" | "broken" | "stalled" | "failed" | "silent";

export interface Setup {
  http: Http;
  token?: string;
  asks: Ask[];
  /** All lists are live, so a poll may wait for news. */
  waits: boolean;
  hear(n: number, event: Event): void;
  /** Is called once, unless the connection is closed first. */
  ended(how: End): void;
}

export interface Connection {
  /** Changes the streams. Without it, that takes a new connection. */
  send?(message: Ask | { drop: number }): void;
  close(): void;
}

/** What a transport gets. */
interface Wire extends Pick<Setup, "http" | "token" | "asks" | "waits"> {
  signal: AbortSignal;
  /** Is called with all that comes, also with no whole message. */
  got(messages: [number, Event][]): void;
  /** Some bytes have come, but perhaps not from quinto. */
  alive(): void;
}

function websocket({ http, token, asks, signal, got }: Wire, fail: () => void) {
  const socket = new WebSocket(`${http.node.replace("http", "ws")}/live`);
  const early: object[] = [{ authorization: bearer(token).Authorization }, ...asks];
  const send = (message: object) =>
    socket.readyState ? socket.send(JSON.stringify(message)) : early.push(message);
  socket.onopen = () => early.splice(0).forEach(send);
  socket.onclose = socket.onerror = fail;
  socket.onmessage = ({ data }) => {
    try {
      got([JSON.parse(data)]);
    } catch {
      fail();
    }
  };
  signal.addEventListener("abort", () => socket.close());
  return send;
}

/** Its errors have no text: `connect` only asks whether it has failed. */
async function post({ http, token, asks, signal }: Wire, Accept: string, wait?: number) {
  const headers = { ...bearer(token), Accept, "Content-Type": "application/json" };
  const body = JSON.stringify({ streams: asks, wait });
  const response = await http.fetch(`${http.node}/live`, { method: "POST", headers, body, signal });
  if (!response.ok) throw new Error();
  return response;
}

async function events(wire: Wire) {
  let rest = "";
  let begun = false;
  await readPieces(await post(wire, "text/event-stream"), (piece) => {
    const lines = piece.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    const data = lines.filter((line) => line.startsWith("data:"));
    if ((begun ||= !!data[0])) wire.got(data.map((line) => JSON.parse(line.slice(5))));
  });
}

async function poll(wire: Wire) {
  const response = await post(wire, "application/json", wire.waits ? POLL_WAIT : 0);
  const { data } = await bodyOf(response, wire.alive);
  // A node says something about each stream. Anything else must not be asked again at once.
  if (!data.length) throw new Error();
  wire.got([...data]);
}

/** Connects to the present node. */
export function connect(transport: Transport, setup: Setup): Connection {
  const stop = new AbortController();
  const { signal } = stop;
  let worked = false;
  const close = () => {
    clearInterval(timer);
    stop.abort();
  };
  const end = (how: End) => {
    if (signal.aborted) return;
    close();
    setup.ended(how);
  };
  const fail = () => end(worked ? "broken" : "failed");
  let heardAt = Date.now();
  let limit = transport === "polling" ? SILENCE + POLL_WAIT * 1000 : OPEN_TIMEOUT;
  const alive = () => ([heardAt, limit] = [Date.now(), SILENCE]);
  // It looks at the clock, because timers stand still while a device sleeps.
  const timer = setInterval(() => {
    const late = Math.abs(Date.now() - heardAt) - limit;
    if (late > ASLEEP) end("broken");
    else if (late >= 0) end(worked ? "stalled" : "silent");
  }, 1000);
  const got: Wire["got"] = (messages) => {
    if (signal.aborted) return;
    alive();
    for (const [n, event] of messages) setup.hear(n, event);
    worked = true;
  };
  const wire = { ...setup, signal, got, alive };
  try {
    if (transport === "websocket") return { close, send: websocket(wire, fail) };
    if (transport === "events") events(wire).then(fail, fail);
    else poll(wire).then(() => end("done"), fail);
  } catch {
    queueMicrotask(fail); // the page's Content-Security-Policy forbids a WebSocket
  }
  return { close };
}

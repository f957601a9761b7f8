// A slow line is not a dead one, and a dead one is noticed. The server and the time are stand-ins
// here.
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../scripts/harness/until.mjs";
import { connect } from "../dist/quinto.min.js";

const sleep = (ms, signal) =>
  new Promise((resolve, reject) => {
    setTimeout(resolve, ms);
    signal.addEventListener("abort", reject);
  });

/** Returns an answer of which a letter comes every five seconds. */
function trickle(value, signal) {
  const letters = [...JSON.stringify(value)];
  const pull = async (stream) => {
    await sleep(5000, signal);
    if (letters[0]) stream.enqueue(Buffer.from(letters.shift()));
    else stream.close();
  };
  return new Response(new ReadableStream({ pull }));
}

/** Connects, and returns `q` and a function that lets time pass until `done` is true. */
function slowWorld(t, options) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"], now: Date.now() });
  const q = connect("http://quinto.invalid", options);
  t.after(q.close);
  async function passes(done) {
    for (const end = performance.now() + 30_000; !done(); await new Promise(setImmediate)) {
      assert.ok(performance.now() < end, `gave up waiting until ${done}`);
      t.mock.timers.tick(1000);
    }
  }
  return [q, passes];
}

async function request(t, fetch, body) {
  const [q, passes] = slowWorld(t, { fetch });
  let result;
  q.request("POST", "/anything", body).then(
    (answer) => (result = answer),
    (error) => (result = error),
  );
  await passes(() => result);
  return result;
}

test("an answer may take as long as it keeps coming", async (t) => {
  const answer = { text: "a hundred seconds" };
  assert.deepEqual(await request(t, async (_, { signal }) => trickle(answer, signal)), answer);
});

test("a large request gets more time after a timeout", async (t) => {
  const fetch = (_, { body, signal }) =>
    sleep(body.length / 2, signal).then(() => Response.json({}));
  assert.deepEqual(await request(t, fetch, { text: "x".repeat(200_000) }), {});
});

test("a request gets through a busy node that needs nearly all of its 30 seconds", async (t) => {
  const fetch = (_, { signal }) => sleep(29_000, signal).then(() => Response.json({}));
  assert.deepEqual(await request(t, fetch), {});
});

const start = [1, { event: "start", data: { history: "a1b2c3d4" } }];
const ready = [1, { event: "ready", id: "5-a1b2c3d4", data: { revision: 5, count: 0 } }];

/** Makes WebSockets that send these messages for each stream and no more. Returns those made. */
function sockets(t, messages) {
  const made = [];
  const { WebSocket } = globalThis;
  t.after(() => (globalThis.WebSocket = WebSocket));
  globalThis.WebSocket = class {
    readyState = 1;
    constructor() {
      made.push(this);
      setImmediate(() => (messages ? this.onopen() : this.onerror()));
    }
    send(text) {
      const { n } = JSON.parse(text);
      for (const message of n ? messages : [])
        this.onmessage({ data: JSON.stringify(message.with(0, n)) });
    }
    close() {}
  };
  return made;
}

/** Returns a `fetch` for which `live` answers /live. It gets the messages that make a list live. */
const serving = (live) => async (url, init) => {
  if (!url.endsWith("/live")) return Response.json({ data: [] });
  const [{ n }] = JSON.parse(init.body).streams;
  return live([start.with(0, n), ready.with(0, n)], init);
};

/** Returns an event stream with these messages, and then nothing. */
function stream(messages) {
  const text = messages.map((message) => `data: ${JSON.stringify(message)}\n\n`).join("");
  return new Response(new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from(text)) }));
}

function subscribed(q, path, states = new Set()) {
  const list = q.list(path);
  return [list, list.subscribe(() => states.add(list.state))];
}

test("a message that is too slow for a WebSocket comes by a slow poll", async (t) => {
  sockets(t, [start]);
  const fetch = serving((data, { signal }) => trickle({ data }, signal));
  const [q, passes] = slowWorld(t, { fetch, transports: ["websocket", "polling"] });
  const [list] = subscribed(q, "public/news");
  await passes(() => list.state === "live");
});

test("an event stream that a proxy holds back gives way to polling", async (t) => {
  let polls = 0;
  const fetch = serving((messages, { headers }) =>
    headers.Accept === "text/event-stream" ? stream(messages) : new Promise(() => polls++),
  );
  const [q, passes] = slowWorld(t, { fetch, transports: ["events", "polling"] });
  subscribed(q, "public/news");
  await passes(() => polls);
});

test("a tab looks for its transport once, and is not offline meanwhile", async (t) => {
  const [made, states] = [sockets(t), new Set()];
  const q = connect("http://quinto.invalid", { fetch: serving(stream) });
  t.after(q.close);
  for (const name of ["a", "b", "c"]) {
    const [list, stop] = subscribed(q, `public/${name}`, states);
    await until("it is live", () => list.state === "live");
    stop();
    await until("it is closed", () => list.state !== "live");
  }
  assert.deepEqual([made.length, states.has("offline")], [2, false]);
});

test("after the device has slept, a silent connection is replaced at once", async (t) => {
  const made = sockets(t, [start, ready]);
  const q = connect("http://quinto.invalid", { fetch: serving(stream) });
  t.after(q.close);
  const [list] = subscribed(q, "public/news");
  await until("it is live", () => list.state === "live");
  const [{ now }, begun] = [Date, performance.now()];
  t.mock.method(Date, "now", () => now() + 3600_000);
  await until("there is a new connection", () => made[1]);
  assert.ok(performance.now() - begun < 30_000);
});

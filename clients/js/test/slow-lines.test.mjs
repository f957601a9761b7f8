// A slow line is not a dead one. The server and the time are stand-ins here.
import assert from "node:assert/strict";
import { test } from "node:test";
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
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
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
  q.request("POST", "/anything", body).then((answer) => (result = answer), (error) => (result = error));
  await passes(() => result);
  return result;
}

test("an answer may take as long as it keeps coming", async (t) => {
  const answer = { text: "a hundred seconds" };
  assert.deepEqual(await request(t, async (_, { signal }) => trickle(answer, signal)), answer);
});

test("a large request gets more time after a timeout", async (t) => {
  const fetch = (_, { body, signal }) => sleep(body.length / 2, signal).then(() => Response.json({}));
  assert.deepEqual(await request(t, fetch, { text: "x".repeat(200_000) }), {});
});

const start = [1, { event: "start", data: { history: "a1b2c3d4" } }];
const ready = [1, { event: "ready", id: "5-a1b2c3d4", data: { revision: 5, count: 0 } }];

test("a message that is too slow for a WebSocket comes by a slow poll", async (t) => {
  const { WebSocket } = globalThis;
  t.after(() => (globalThis.WebSocket = WebSocket));
  globalThis.WebSocket = class {
    readyState = 1;
    constructor() {
      setTimeout(() => this.onopen(), 1);
    }
    send(text) {
      const { n } = JSON.parse(text);
      if (n) this.onmessage({ data: JSON.stringify(start.with(0, n)) });
    }
    close() {}
  };
  async function fetch(url, { body, signal }) {
    if (!url.endsWith("/live")) return Response.json({ data: [] });
    const [{ n }] = JSON.parse(body).streams;
    return trickle({ data: [start.with(0, n), ready.with(0, n)] }, signal);
  }
  const [q, passes] = slowWorld(t, { fetch, transports: ["websocket", "polling"] });
  const list = q.list("public/news");
  list.subscribe(() => {});
  await passes(() => list.state === "live");
});

// Devices keep their local copy over releases, so what is stored must stay readable. If this fails,
// undo the change, or raise FORMAT in store.ts and read the old one too. REWRITE_GOLDEN=1 makes the
// file anew, with a real node.
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { connect, memoryStorage } from "../dist/quinto.min.js";
import { byID, refusals, start, until, user, usual } from "./harness.mjs";

const file = new URL("format-1.golden.json", import.meta.url);
const PATH = "b1/tasks";
const everything = (storage) => storage.read([["", "\x7f"]], 1000);

test("the file is made anew", { skip: !process.env.REWRITE_GOLDEN }, async () => {
  await start();
  const alice = await user("alice");
  const inner = memoryStorage();
  const keys = new Set();
  let version;
  let cut;
  const storage = {
    read: inner.read,
    async write(changes, expected, next) {
      for (const [key] of changes.put) keys.add(key);
      const done = await inner.write(changes, expected, next);
      if (done) version = next;
      return done;
    },
  };
  const lossy = (url, request) => {
    if (!`${request?.body}`.includes("on its way")) return fetch(url, request);
    cut = true;
    return new Promise(() => {});
  };
  const records = { a: { n: 1 }, b: { n: 2 }, c: { n: 3 }, d: { n: 4 } };
  const { phone, list } = await usual(alice, records, { name: "golden", storage, fetch: lossy });
  await list.update("a", { n: 10 }, { ifUnmodified: 1 });
  await until("it is refused", () => list.unsent[0]);
  await list.update("b", { text: "on its way" });
  await until("a batch is stored", () => cut);
  await list.remove("c");
  await list.create({ n: 5 }, "e");
  await list.attach("d", new File(["bytes"], "note.txt"));
  phone.close();

  const values = {};
  for (const key of [...keys].sort()) {
    const [[value]] = await inner.read([[key, `${key}\x01`]], 1);
    if (value)
      values[key] = typeof value === "string" ? value.replace(alice.token, "qs_none") : [...value];
  }
  fs.writeFileSync(file, `${JSON.stringify({ version, values }, null, 1)}\n`);
});

/** Connects to the stored copy. No node answers, and `requests` has what was tried. */
async function load(t, change = (text) => text) {
  const { version, values } = JSON.parse(fs.readFileSync(file));
  const put = Object.entries(values).map(([key, v]) => [
    key,
    Array.isArray(v) ? Uint8Array.from(v) : change(v),
  ]);
  const storage = memoryStorage();
  await storage.write({ remove: [], put }, "", version);
  const before = await everything(storage);
  const requests = [];
  async function fetch(url, { body, headers }) {
    requests.push({ url, body, headers: new Headers(headers) });
    throw new TypeError("no network");
  }
  const q = connect("http://localhost:1", {
    name: "golden",
    storage,
    fetch,
    transports: ["polling"],
  });
  t.after(q.close);
  await q.ready.catch(() => {});
  return { q, storage, before, requests, text: JSON.stringify(values) };
}

test("a stored copy shows the same, and goes on where it has stopped", async (t) => {
  const { q, requests, text } = await load(t);
  assert.equal(q.user.name, "alice");
  const list = q.list(PATH);
  list.subscribe(() => {});
  await until("it is read", () => list.state !== "loading");
  const { d, ...others } = byID(list.records);
  const pending = true;
  assert.deepEqual(others, {
    a: { n: 10, pending },
    b: { n: 2, text: "on its way", pending },
    e: { n: 5, pending },
  });
  assert.deepEqual([list.pending, refusals(list)], [4, [["a", 412, { n: 10 }]]]);
  assert.equal(d.attachment.filename, "note.txt");
  assert.equal(Buffer.from(await q.internal.file(d.attachment.location)).toString(), "bytes");

  const sent = (part) =>
    until(`${part} is sent`, () => requests.find(({ body }) => body?.includes(part)));
  const { headers } = await sent("on its way");
  assert.ok(text.includes(headers.get("Idempotency-Key")));
  assert.match(headers.get("Quinto-Sync"), /^retry=/);
  const [, since] = /_since_revision=([\w-]+)/.exec((await sent("_since_revision")).body);
  assert.ok(text.includes(since));
});

test("a copy in another format is neither shown nor changed", async (t) => {
  t.mock.method(console, "error", () => {});
  const { q, storage, before } = await load(t, (text) =>
    text.replace('"format":1', '"format":999'),
  );
  const list = q.list(PATH);
  list.subscribe(() => {});
  await assert.rejects(list.create({ n: 6 }));
  await assert.rejects(q.signOut({ discard: true }), /another version/);
  assert.deepEqual([q.user, list.records], [null, []]);
  assert.deepEqual(await everything(storage), before);
});

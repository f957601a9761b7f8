// quinto/published behind a cache that lies.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { sign } from "node:crypto";
import fs from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { json } from "node:stream/consumers";
import { after, beforeEach, test } from "node:test";
import { accounts, Server } from "../../../scripts/harness/server.mjs";
import { published } from "../dist/published.js";

const folder = fs.mkdtempSync(`${tmpdir()}/quinto-keys-`);
const [first, second] = ["first", "second"].map((name) => {
  const args = ["create-signing-key", "--out", `${folder}/${name}`];
  return String(execFileSync(process.env.QUINTO_BIN, args)).trim().split(" ").at(-1);
});
const signWith = (...names) =>
  fs.writeFileSync(`${folder}/key`, names.map((n) => fs.readFileSync(`${folder}/${n}`)).join(""));
// Stands in for an Autograph that gives empty signatures until it has a key.
let autographKey;
const autograph = createServer(async (request, response) => {
  const [{ input }] = await json(request);
  const content = Buffer.from(`Content-Signature:\0${atob(input)}`);
  const key = { key: autographKey, dsaEncoding: "ieee-p1363" };
  const signature = autographKey ? sign("sha384", content, key).toString("base64url") : "";
  response.end(JSON.stringify([{ signature, x5u: "", ref: "" }]));
});
await new Promise((done) => autograph.listen(0, "127.0.0.1", done));
const server = await Server.start(process.env.QUINTO_BIN, {
  ini: `${accounts.replace("includes =", "includes = kinto_remote_settings")}
signer.allow_floats = true
signer.ecdsa.private_key = ${folder}/key
signer.main-workspace.empty.signer_backend = kinto_remote_settings.signer.backends.autograph
signer.main-workspace.empty.autograph.server_url = http://127.0.0.1:${autograph.address().port}
signer.main-workspace.empty.autograph.hawk_id = id
signer.main-workspace.empty.autograph.hawk_secret = secret`,
});
await server.api("PUT", "/buckets/main-workspace");

let forge, asked;
const cache = createServer(async ({ url }, response) => {
  asked.push(url);
  const text = forge(await (await fetch(server.url + url)).text(), url);
  response.writeHead(text ? 200 : 502).end(text);
});
await new Promise((done) => cache.listen(0, "127.0.0.1", done));
beforeEach(() => {
  [forge, asked] = [(text) => text, []];
  signWith("first");
});
after(() => {
  cache.close().closeAllConnections();
  autograph.close().closeAllConnections();
  server.stop();
  fs.rmSync(folder, { recursive: true });
});

async function collection(id) {
  const source = `/buckets/main-workspace/collections/${id}`;
  const url = `http://127.0.0.1:${cache.address().port}/v1/buckets/main/collections/${id}`;
  const disk = new Map();
  const storage = { getItem: (key) => disk.get(key), setItem: (key, text) => disk.set(key, text) };
  await server.api("PUT", source);
  return {
    disk,
    open: (options) => published({ url, keys: [first], storage, ...options }),
    changeset: () => server.text(`/buckets/main/collections/${id}/changeset?_expected=0`),
    async publish(records, status = "to-sign") {
      for (const [id, data] of Object.entries(records)) {
        await server.api(data ? "PUT" : "DELETE", `${source}/records/${id}`, `{"data":${data}}`);
      }
      await server.api("PATCH", source, { data: { status } });
    },
  };
}
const ids = (copy) => copy.records.map(({ id }) => id).join();

test("only changes are fetched, and the copy is there offline", async () => {
  const { open, publish } = await collection("changes");
  assert.equal(await open().load(), undefined);
  await publish({
    a: String.raw`{"😀":1,"￮":"\u007f\u2028\\\"","10":1,"9":2,"__proto__":{},"deleted":false}`,
    b: `{"large":18446744073709551615,"floats":[41.0,-0.0,1e-7,1.5e300,0.1]}`,
    c: "{}",
  });
  assert.equal(ids(await open().sync()), "a,b,c");
  await publish({ c: null, B: "{}" });
  const copy = await open().sync();
  assert.deepEqual([ids(copy), asked.length, /_since/.test(asked[1])], ["B,a,b", 2, true]);
  forge = () => "";
  await assert.rejects(open().sync(), { reason: "unreachable" });
  assert.deepEqual(await open().load(), copy);
});

test("what is altered is refused, on the way and on the disk", async () => {
  const { open, publish, disk } = await collection("altered");
  await publish({ a: `{"n":1}` });
  const copy = await open().sync();
  await publish({ b: `{"n":9007199254740993}` });
  for (const [from, to] of [
    ["740993", "740992"],
    ["9007199254740993", '"9007199254740993"'],
    ['"changes":[', '"changes":[{"id":"z","last_modified":1},'],
    ['"id":"b"', '"id":"b","deleted":true'],
    ['"timestamp":', '"timestamp":1'],
    [/"signatures?"/g, '"none"'],
    [/.*/, "<html>"],
    [/.*/, '"' + '\\"'.repeat(200_000)],
  ]) {
    forge = (text) => text.replace(from, to);
    await assert.rejects(open().sync(), { reason: "altered" }, to.slice(0, 50));
    assert.deepEqual(await open().load(), copy);
  }
  for (const [key, text] of disk) disk.set(key, text.replace(":1}", ":2}"));
  assert.equal(await open().load(), undefined);
});

test("a copy without a list of signatures verifies", async () => {
  const { open, publish } = await collection("single");
  await publish({ a: "{}" });
  forge = (text) => text.replace('"signatures"', '"none"');
  assert.equal(ids(await open().sync()), "a");
});

test("a malformed signature does not hide a good one", async () => {
  const { open, publish, disk } = await collection("malformed");
  await publish({ a: "{}" });
  for (const bad of ["null", "{}", '{"signature":"?"}']) {
    disk.clear();
    forge = (text) => text.replace('"signatures":[', `$&${bad},`);
    assert.equal(ids(await open().sync()), "a", bad);
  }
});

test("nothing is taken while the first signature is empty", async () => {
  const { open, publish, disk } = await collection("empty");
  await assert.rejects(open().sync(), { reason: "altered" });
  await publish({ a: "{}" });
  await assert.rejects(open().sync(), { reason: "altered" });
  assert.deepEqual([await open().load(), disk.size], [undefined, 0]);
  autographKey = fs.readFileSync(`${folder}/first`);
  await publish({}, "to-resign");
  assert.equal(ids(await open().sync()), "a");
});

test("a slow download ends, and one that drips is given up", async (t) => {
  const { open, publish, changeset } = await collection("slow");
  await publish({ a: `{"text":"${"x".repeat(300_000)}"}` });
  const body = Buffer.from(await changeset());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let bytesIn25Seconds = 1000;
  t.mock.method(globalThis, "fetch", async (_, { signal }) => {
    let sent = 0;
    const pull = async (to) => {
      await new Promise(setImmediate);
      t.mock.timers.tick(25_000);
      signal.throwIfAborted();
      to.enqueue(body.subarray(sent, (sent += bytesIn25Seconds)));
      if (sent >= body.length) to.close();
    };
    return new Response(new ReadableStream({ pull }));
  });
  await assert.rejects(open().sync(), { reason: "unreachable" });
  bytesIn25Seconds = 40_000;
  assert.equal(ids(await open().sync()), "a");
});

test("an older copy is refused, also if another tab has got the newer one", async () => {
  const { open, publish, changeset, disk } = await collection("older");
  await publish({ a: "{}" });
  const [old, tab] = [await changeset(), open()];
  await tab.sync();
  await publish({ b: "{}" });
  const { timestamp } = await open().sync();
  forge = () => old;
  await assert.rejects(tab.sync(), { reason: "older" });
  disk.clear();
  await assert.rejects(open({ notBefore: timestamp }).sync(), { reason: "older" });
});

test("without a tombstone, all is fetched again", async () => {
  const { open, publish } = await collection("purged");
  await publish({ a: "{}", b: "{}" });
  await open().sync();
  await publish({ a: null });
  forge = (text) => text.replace(/{"deleted".*?}/, "");
  assert.equal(ids(await open().sync()), "b");
});

test("a key is rotated while old and new applications run", async () => {
  const { open, publish } = await collection("rotated");
  await assert.rejects(open({ keys: [second] }).sync(), { reason: "altered" });
  signWith("first", "second");
  await publish({}, "to-resign");
  await open().sync();
  assert.ok(await open({ keys: [second] }).load());
  signWith("second");
  await publish({ a: "{}" });
  await assert.rejects(open().sync(), { reason: "altered" });
  assert.equal(ids(await open({ keys: [first, second] }).sync()), "a");
});

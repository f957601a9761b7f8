// Encrypted lists in the queue, with files, and in restores.
import assert from "node:assert/strict";
import { test } from "node:test";
import { headerOf } from "../../../scripts/harness/rfc7516.mjs";
import { unlock } from "../dist/crypto.js";
import { attach, readFile } from "../dist/files.js";
import { memoryLocks, memoryStorage } from "../dist/quinto.min.js";
import {
  away,
  becomes,
  collection,
  device,
  follow,
  loseAnswer,
  password,
  refusals,
  settled,
  shows,
  start,
  until,
  user,
} from "./harness.mjs";

const PHRASE = "seven herons cross the lake";

const node = await start({
  "kinto.includes":
    "kinto.plugins.accounts kinto.plugins.default_bucket kinto_attachment quinto.people",
});
const [alice, bob] = await Promise.all(["alice", "bob"].map(user));

/** Returns a new device of Alice, with `keys` and `list` of a collection. */
async function opened({ path }, options) {
  const made = await device(alice, options);
  made.keysOf = await unlock(made.q, PHRASE);
  made.keys = await made.keysOf(path);
  made.list = await follow(made.q, path, { keys: made.keys });
  return made;
}

const file = (text) => new File([text], `${text}.txt`, { type: "text/plain" });
const textOf = async ({ q, list }) => (await readFile(q, list.records[0].attachment)).text();
const writes = ({ method, url, body }) =>
  method === "POST" && /"PUT"|"PATCH"/.test(body) && url.endsWith("/batch");

test("nothing plain is stored, sent, or told to other tabs", async () => {
  const seen = [];
  const [storage, locks] = [memoryStorage(), memoryLocks()];
  const options = {
    storage: {
      read: (...args) => storage.read(...args),
      write: (changes, ...rest) => (
        seen.push(...changes.put.flat()),
        storage.write(changes, ...rest)
      ),
    },
    locks: {
      request: (...args) => locks.request(...args),
      channel(...args) {
        const channel = locks.channel(...args);
        return {
          post: (text) => (seen.push(text), channel.post(text)),
          close: () => channel.close(),
        };
      },
    },
  };
  const tasks = await collection(alice);
  const [phone, laptop] = [await opened(tasks, options), await opened(tasks)];
  const { q, keys, list } = phone;
  const backup = await node.backup();
  await follow(q, tasks.path, { keys, where: { secretName: "secret filter" } });
  await list.create({ secretName: "secret 1" }, "a");
  await list.attach("a", file("secret file"));
  await settled(list);
  await becomes(() => laptop.list.records[0]?.attachment?.filename, "secret file.txt");
  await away(phone, list, async () => {
    await list.update(
      "a",
      { secretName: "secret 2", more: "secret 3" },
      { ifUnmodified: list.records[0].last_modified },
    );
    await laptop.list.update("a", { secretName: "secret 4" });
    await settled(laptop.list);
  });
  await list.update("a", { more: "secret 5" });
  await becomes(() => refusals(list), [["a", 412, { secretName: "secret 2", more: "secret 5" }]]);
  assert.equal(list.unsent[0].error.details.existing.secretName, "secret 4");
  await list.unsent[0].discard("secretName");
  await settled(list);
  await list.unsent[0].retry();
  await becomes(() => laptop.list.records[0].more, "secret 5");

  await assert.rejects(q.list(tasks.path).create({ text: "secret 6" }), { status: 400 });
  await assert.rejects(
    q.transaction([{ op: "create", path: tasks.path, data: { text: "secret 7" } }]),
    { status: 400 },
  );
  await assert.rejects(q.query(tasks.path, { where: { text: "secret 8" } }), { status: 400 });

  await node.restore(backup);
  list.onRestored((lost) => lost.map((record) => list.create(record, record.id)));
  await until("it is back", async () => (await tasks.stored()).a);
  await shows(list, { a: { secretName: "secret 4", more: "secret 5" } });

  const sent = phone.line.requests.flatMap(({ url, body }) => [url, body]);
  for (const texts of [seen, sent]) {
    const all = texts.map((text) => Buffer.from(text).toString("latin1")).join();
    assert.ok(all.includes("jwe"));
    assert.doesNotMatch(all, /secret|herons|"d":/);
  }
});

test("a device that has had the keys sends nothing plain, whatever the server says", async () => {
  const [{ path, api }, phone] = [await collection(alice), await device()];
  await phone.q.signIn(alice.name, password);
  await (
    await unlock(phone.q, PHRASE)
  )(path);
  await api("PATCH", "", { data: { quinto: {} } });
  const q = await phone.reload();
  const data = { text: "secret" };
  await assert.rejects(q.list(path).create(data), { status: 400 });
  await assert.rejects(q.transaction([{ op: "create", path, data }]), { status: 400 });
  await assert.rejects(q.query(path, { where: data }), { status: 400 });
  const list = q.list(path, { where: data });
  list.subscribe(() => {});
  await becomes(() => [list.state, list.error?.status], ["refused", 400]);
  await q.signOut();
  await q.signIn(alice.name, password);
  await q.list(path).create(data);
});

test("a conflict shows no fields that the keys have not opened", async () => {
  const tasks = await collection(alice);
  const phone = await opened(tasks);
  const { list } = phone;
  await list.create({ text: "mine" }, "a");
  await settled(list);
  const { last_modified } = list.records[0];
  const details = { existing: { id: "a", last_modified, text: "forged" } };
  const body = JSON.stringify({
    responses: [{ status: 412, headers: {}, body: { errno: 114, details } }],
  });
  phone.line.onRequest = (request) => writes(request) && { status: 200, body };
  await list.update("a", { text: "more" }, { ifUnmodified: last_modified });
  await becomes(() => list.unsent[0]?.error.details.existing, { id: "a", last_modified });
});

test("a file stays with its record through edits, new keys and a restore", async () => {
  const tasks = await collection(alice);
  const [phone, laptop] = [await opened(tasks), await opened(tasks)];
  const { list } = phone;
  await away(phone, list, async () => {
    await list.create({ n: 1 }, "a");
    await list.attach("a", file("first"));
    await list.update("a", { n: 2 });
    assert.equal(await textOf(phone), "first");
    await laptop.keys.rotate();
  });
  await becomes(() => laptop.list.records[0]?.n, 2);
  assert.equal(await textOf(laptop), "first");
  assert.equal((await tasks.stored()).a.attachment.filename, "encrypted.bin");

  const backup = await node.backup();
  await away(phone, list, async () => {
    await list.update("a", { n: 3 });
    await attach(laptop.q, tasks.path, "a", file("second"), { keys: laptop.keys });
  });
  await becomes(() => textOf(phone), "second");
  await list.detach("a");
  await settled(list);
  await becomes(() => [laptop.list.records[0].n, laptop.list.records[0].attachment], [3, null]);

  await node.restore(backup);
  list.onRestored((lost) => lost.map((record) => list.create(record, record.id)));
  await becomes(
    () => [list.records[0].n, list.records[0].attachment?.filename, list.pending],
    [3, "first.txt", 0],
  );
  assert.equal(await textOf(phone), "first");
});

test("an edit that has missed its record goes again, unless it was put back changed", async () => {
  const tasks = await collection(alice);
  const phone = await opened(tasks);
  const { list } = phone;
  const backup = await node.backup();
  for (const id of ["a", "b"]) await list.create({ n: 1 }, id);
  await settled(list);
  await away(phone, list, async () => {
    await node.restore(backup);
    for (const id of ["a", "b"]) await list.update(id, { n: 2 });
  });
  let lost;
  list.onRestored((found) => (lost = found))();
  for (const record of lost)
    await list.create({ ...record, ...(record.id === "b" && { n: 3 }) }, record.id);
  await settled(list);
  assert.deepEqual(refusals(list), [["b", 409, { n: 2 }]]);
  await list.unsent[0].discard();
  await shows(list, { a: { n: 2 }, b: { n: 3 } });
});

test("after two restores, a file that was taken away is not offered", async () => {
  const tasks = await collection(alice);
  const { list } = await opened(tasks);
  await list.create({ n: 1 }, "a");
  await list.attach("a", file("first"));
  await settled(list);
  const backup = await node.backup();
  await list.update("a", { m: 2 });
  await settled(list);
  await node.restore(backup);
  await becomes(() => [list.state, list.records[0].m], ["live", undefined]);
  await list.detach("a");
  await settled(list);
  await node.restore(backup);
  await becomes(() => list.records[0].attachment?.filename, "first.txt");
  let offer;
  list.onRestored((lost) => ([offer] = lost));
  assert.deepEqual([offer.m, offer.attachment], [2, null]);
});

test("many edits of one record share a batch, and keep what others have written", async () => {
  const tasks = await collection(alice);
  const [phone, laptop] = [await opened(tasks), await opened(tasks)];
  await phone.list.create({}, "a");
  await shows(laptop.list, { a: {} });
  const fields = {};
  phone.offline();
  for (let i = 0; i < 50; i++) await phone.list.update("a", { [`f${i}`]: (fields[`f${i}`] = i) });
  phone.line.onRequest = async (request) => {
    if (fields.other || !writes(request)) return;
    await laptop.list.update("a", { other: (fields.other = true) });
    await settled(laptop.list);
  };
  phone.online();
  await settled(phone.list);
  await shows(laptop.list, { a: fields });
  assert.ok(phone.line.requests.filter(writes).length < 10);
});

for (const [fate, kid] of [
  ["drop", "1"],
  ["lose", "0"],
]) {
  test(`a batch is done once if the key changes while it is repeated (${fate})`, async () => {
    const tasks = await collection(alice);
    const [phone, laptop] = [await opened(tasks), await opened(tasks)];
    let rotated;
    phone.line.onRequest = async (request) => {
      if (rotated || !writes(request)) return;
      await (rotated = laptop.keys.rotate());
      return fate;
    };
    await phone.list.create({ n: 1 }, "a");
    await settled(phone.list);
    assert.deepEqual(refusals(phone.list), []);
    assert.equal(headerOf((await tasks.stored()).a.jwe).kid, kid);
  });
}

test("a list with replaced keys says so, until any tab trusts them", async () => {
  const tasks = await collection(alice);
  const [phone, laptop] = [await opened(tasks), await opened(tasks)];
  const backup = await node.backup();
  await phone.keys.rotate();
  await node.restore(backup);
  await laptop.keys.rotate();
  await laptop.list.create({ n: 1 }, "a");
  await becomes(() => [phone.list.state, phone.list.error?.status], ["refused", 409]);
  await (
    await unlock(await phone.tab(), PHRASE)
  )(tasks.path, { trust: true });
  await shows(phone.list, { a: { n: 1 } });
  await settled(phone.list);
});

test("a removed member can still read the edits that were refused", async () => {
  const tasks = await collection(alice);
  const [phone, his] = [await opened(tasks), await device(bob)];
  const keysOf = await unlock(his.q, PHRASE);
  await phone.keys.share(bob.id);
  const list = await follow(his.q, tasks.path, { keys: await keysOf(tasks.path) });
  his.offline();
  await list.create({ n: 1 }, "a");
  await phone.keys.share(bob.id, null);
  await his.reload();
  his.online();
  await unlock(his.q, PHRASE);
  await becomes(
    async () => (await his.q.unsent()).map(({ data, error }) => [data, error.status]),
    [[{ n: 1 }, 403]],
  );
});

test("signing out locks the keys, but the end of a session does not", async () => {
  const [{ path, stored }, { q }] = [await collection(alice), await device()];
  const signIn = () => q.signIn(alice.name, password);
  await signIn();
  const list = await follow(q, path, { keys: await (await unlock(q, PHRASE))(path) });
  await q.request("DELETE", "/sessions/current");
  await list.create({ n: 1 }, "a");
  await becomes(() => q.user, null);
  await list.create({ n: 2 }, "b");
  await signIn();
  await settled(list);

  await q.signOut();
  await signIn();
  await becomes(() => [list.error?.status, list.records], [403, []]);
  const again = await follow(q, path, { keys: await (await unlock(q, PHRASE))(path) });
  await again.create({ n: 3 }, "c");
  await becomes(async () => Object.keys(await stored()).sort(), ["a", "b", "c"]);
});

test("keys work only for their list and their user", async () => {
  const tasks = await collection(alice);
  const { q, keys, list } = await opened(tasks);
  await assert.rejects(q.list("other", { keys }).create({}), { status: 400 });
  await unlock((await device(bob)).q, PHRASE);
  await keys.share(bob.id);
  await list.create({ n: 1 }, "a");
  await settled(list);

  await q.signInWithToken(bob.token);
  await assert.rejects(list.create({}), { status: 403 });
  const his = await follow(q, tasks.path, { keys: await (await unlock(q, PHRASE))(tasks.path) });
  await his.update("a", { n: 2 });
  await settled(his);
  assert.deepEqual([refusals(his), list.records], [[], []]);
});

test("a tab that has only unlocked leaves a list with another Cipher to its tab", async (t) => {
  const tasks = await collection(alice);
  const phone = await device(alice);
  // Of two tabs that can send, the one with the lower id does.
  t.mock.method(crypto, "getRandomValues", (bytes) => bytes, { times: 1 });
  await unlock(await phone.tab(), PHRASE);
  const same = async (_, data) => data;
  const list = await follow(phone.tabs[0], tasks.path, { keys: { seal: same, open: same } });
  await list.create({ n: 1 }, "a");
  await settled(list);
  assert.deepEqual([refusals(list), await tasks.stored()], [[], { a: { n: 1 } }]);
});

for (const kind of ["plain", "encrypted"]) {
  test(`a condition holds after an own upload whose answer was lost: ${kind}`, async () => {
    const tasks = await collection(alice);
    const phone = kind === "plain" ? await device(alice) : await opened(tasks);
    const list = phone.list ?? (await follow(phone.q, tasks.path));
    await list.create({ n: 1 }, "a");
    await settled(list);
    const ifUnmodified = list.records[0].last_modified;
    const lost = loseAnswer(phone);
    await list.attach("a", file("first"));
    await lost;
    await list.update("a", { n: 2 }, { ifUnmodified });
    if (phone.keys) await (await opened(tasks)).keys.rotate();
    phone.online();
    await settled(list);
    const [{ n, attachment }] = list.records;
    assert.deepEqual([refusals(list), n, attachment.filename], [[], 2, "first.txt"]);
  });
}

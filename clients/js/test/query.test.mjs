// q.query, q.transaction, and lists with filters.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { unlock } from "../dist/crypto.js";
import {
  becomes,
  byID,
  collection,
  device,
  follow,
  password,
  shows,
  start,
  until,
  user,
  usual,
} from "./harness.mjs";

let alice;
before(async () => {
  await start();
  alice = await user("alice");
});

const ids = ({ data }) => data.map(({ id }) => id).join("");

test("a query gives pages, a total and an order", async () => {
  const due = (day, n) => ({ "due-day": day, "a,b": { n } });
  const records = {
    a: due(3, 1),
    b: due(1, 1),
    c: due(3, 2),
    d: due(2, 1),
    e: due(1, 2),
    f: due(9, 1),
  };
  const { path } = await collection(alice, records);
  const { q } = await device(alice);
  const where = { "due-day": { max: 3 } };
  const pages = [await q.query(path, { where, sort: ["due-day", "-a,b.n"], limit: 2 })];
  while (pages.at(-1).next) pages.push(await pages.at(-1).next());
  assert.deepEqual(
    pages.map((page) => [ids(page), page.total]),
    [
      ["eb", 5],
      ["dc", 5],
      ["a", 5],
    ],
  );
  assert.equal(ids(await q.query(path, { sort: "-due-day, id" })), "facdbe");
  assert.equal(ids(await q.query(path)), "fedcba");
  assert.deepEqual(await q.query(path, { where: { id: { in: [] } } }), { data: [], total: 0 });
  assert.deepEqual(await q.query("new"), { data: [], total: 0 });
});

test("a search gives the best match first, and is refused without a text index", async () => {
  const records = { a: { title: "fox" }, b: { title: "a dog and a fox" }, c: { title: "dog" } };
  const tasks = await collection(alice, records);
  const { q } = await device(alice);
  await assert.rejects(q.query(tasks.path, { search: "fox" }), {
    status: 400,
    message: /text index/,
  });
  await tasks.api("PATCH", "", { data: { quinto: { indexes: { words: { text: ["title"] } } } } });
  const first = await q.query(tasks.path, { search: "fo*", limit: 1 });
  assert.deepEqual([ids(first), first.total, ids(await first.next())], ["a", 2, "b"]);
  assert.equal(ids(await q.query(tasks.path, { search: "fox", sort: "-id" })), "ba");
  assert.equal((await q.query(tasks.path, { search: "cat" })).total, 0);
  assert.equal((await q.query(tasks.path, { search: " " })).total, 3);
});

test("a query that is not understood is refused", async () => {
  const { path, bucket, uri } = await collection(alice);
  const { q } = await device(alice);
  const wrong = [null, { filter: {} }, { where: { a: undefined } }, { limit: -1 }, { limit: NaN }];
  wrong.push({ sort: "" }, { sort: "-" });
  for (const query of wrong)
    await assert.rejects(q.query(path, query), { status: 400 }, JSON.stringify(query));
  for (const path of [null, "", bucket, `${uri}/records`, `${uri}?`]) {
    await assert.rejects(q.query(path), { status: 400 }, `${path}`);
  }
});

test("a transaction does all writes once, also if its answer is lost", async () => {
  const tasks = await collection(alice, { a: { n: { x: 1, y: 1 }, old: 1 }, b: {} });
  const { path } = tasks;
  const { q, line } = await device(alice);
  const { last_modified } = (await tasks.api("GET", "/records/a")).data;
  let lost = 0;
  line.onRequest = ({ url }) => (url.endsWith("/batch") && !lost++ ? "lose" : undefined);
  const [a, , made] = await q.transaction([
    { op: "update", path, id: "a", data: { n: { x: 2 }, old: null }, ifUnmodified: last_modified },
    { op: "remove", path, id: "b" },
    { op: "create", path: "orders", data: { count: 1 } },
  ]);
  assert.deepEqual([byID([a]), await tasks.stored()], Array(2).fill({ a: { n: { x: 2, y: 1 } } }));
  assert.deepEqual((await q.query("orders")).data, [made]);
  assert.deepEqual(await q.transaction([]), []);
});

test("a transaction says which part failed and why, and does nothing", async () => {
  const tasks = await collection(alice, { mug: { stock: 0 } });
  await tasks.require({ properties: { stock: { minimum: 0 } } });
  const { path } = tasks;
  const { q } = await device(alice);
  for (const [write, error] of [
    [
      { op: "update", path, id: "mug", data: { stock: -1 } },
      { status: 400, errno: 107, message: /stock/ },
    ],
    [
      { op: "update", path, id: "mug", data: {}, ifUnmodified: 1 },
      { status: 412, errno: 114 },
    ],
    [{ op: "remove", path, id: "mug", ifUnmodified: 1 }, { status: 412 }],
    [{ op: "create", path, id: "mug", data: {} }, { status: 412 }],
    [{ op: "update", path, id: "gone", data: {} }, { status: 404 }],
    [
      { op: "create", path: "missing/tasks", data: {} },
      { status: 404, errno: 111 },
    ],
    ...[undefined, "", 7, "..", "mug/attachment", "?"].map((id) => [{ op: "remove", path, id }]),
    [{ op: "remove", path, id: "mug", ifUnmodified: 0 }, { status: 412 }],
    ...[NaN, "1", null].map((ifUnmodified) => [{ op: "remove", path, id: "mug", ifUnmodified }]),
    [{ op: "remove", path: `${tasks.uri}/records?`, id: "mug" }],
    [{ op: "remove", path, id: "mug", ifunmodified: 1 }],
    [{ op: "update", path, id: "mug", data: { stock: NaN } }],
    [{ op: "update", path, id: "mug" }],
    [{ op: "delete", path, id: "mug" }],
    [undefined],
  ]) {
    const done = q.transaction([{ op: "create", path, data: {} }, write]);
    await assert.rejects(done, { status: 400, ...error, part: 1 }, JSON.stringify(write));
  }
  assert.deepEqual(await tasks.stored(), { mug: { stock: 0 } });
});

test("a list with a filter shows what matches, waiting edits too", async () => {
  const issue = (n) => `00000000-0000-4000-8000-${`${n}`.padStart(12, "0")}`;
  const comment = (n, bug) => ({ issue: issue(n), labels: { "is-bug": bug } });
  const tasks = await collection(alice, {
    a: comment(1, true),
    b: comment(1, false),
    c: comment(999, true),
  });
  const phone = await device(alice);
  const where = {
    issue: { in: Array.from({ length: 150 }, (_, n) => issue(n)) },
    "labels.is-bug": true,
  };
  const list = await follow(phone.q, tasks.path, { where });
  await shows(list, { a: comment(1, true) });
  await tasks.patch("c", { issue: issue(2) });
  await shows(list, { a: comment(1, true), c: comment(2, true) });
  phone.offline();
  await list.update("a", { labels: { "is-bug": false } });
  await list.create(comment(3, true), "d");
  await becomes(() => list.records.map(({ id }) => id), ["c", "d"]);
});

test("the headers of a page fit a default nginx, however long the filter is", async () => {
  const { path } = await collection(alice, { a: { site: "mill" }, b: { site: "mill" } });
  let most = 0;
  const measure = async (...request) => {
    const answer = await fetch(...request);
    most = Math.max(most, [...answer.headers].join().length);
    return answer;
  };
  const { q } = await device(alice, { fetch: measure });
  const sites = [...Array.from({ length: 130 }, () => crypto.randomUUID()), "mill"];
  const first = await q.query(path, { where: { site: { in: sites } }, sort: "id", limit: 1 });
  assert.deepEqual([ids(first), first.total, ids(await first.next())], ["a", 2, "b"]);
  assert.ok(most < 2000, `${most} bytes`);
});

test("a transaction comes after the edits that were made before it", async () => {
  const { tasks, phone, list } = await usual(alice, {});
  const { path } = tasks;
  const rename = () => phone.q.transaction([{ op: "update", path, id: "a", data: { name: 2 } }]);
  phone.line.onRequest = ({ body }) => (body.includes('"name":1') ? sleep(200) : undefined);
  list.create({ name: 1 }, "a");
  await rename();
  assert.deepEqual(await tasks.stored(), { a: { name: 2 } });
  await list.update("a", { name: 3 });
  phone.q.close();
  await assert.rejects(rename(), { status: 0 });
});

test("the writes of a transaction are in the lists at once, and are no conflict", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { n: 1 }, b: {} });
  const { path } = tasks;
  const seen = list.records[0].last_modified;
  phone.line.onMessage = () => sleep(300);
  await phone.q.transaction([
    { op: "update", path, id: "a", data: { n: 2 } },
    { op: "update", path, id: "a", data: { n: 3 } },
    { op: "remove", path, id: "b" },
    { op: "create", path, id: "c", data: {} },
  ]);
  assert.deepEqual(byID(list.records), { a: { n: 3 }, c: {} });
  await list.update("a", { n: 4 }, { ifUnmodified: seen });
  await becomes(tasks.stored, { a: { n: 4 }, c: {} });
});

test("a filter with an id that no record can have is live and empty", async () => {
  const { path } = await collection(alice, { a: {} });
  const { q } = await device(alice);
  for (const id of ["", "a b", "../a", "é", "%", "__proto__", "a".repeat(3000)]) {
    assert.deepEqual((await follow(q, path, { where: { id } })).records, []);
  }
});

test("a device that has had the keys of a list sends no plain values for it", async () => {
  const { path, api } = await collection(alice);
  const phone = await device(alice);
  await (
    await unlock(phone.q, "a passphrase")
  )(path);
  await api("PATCH", "", { data: { quinto: {} } }); // the server no longer says that it is encrypted
  const data = { text: "SECRET" };
  for (const q of [phone.q, await phone.tab()]) {
    await assert.rejects(q.transaction([{ op: "create", path, data }]), { status: 400 });
    await assert.rejects(q.query(path, { where: data }), { status: 400 });
    await assert.rejects(q.list(path).create(data), { status: 400 });
    const list = q.list(path, { where: data });
    list.subscribe(() => {});
    await becomes(() => [list.state, list.error?.status], ["refused", 400]);
  }
  assert.doesNotMatch(JSON.stringify(phone.line.requests), /SECRET/);
  assert.deepEqual(phone.line.messages, []);
});

test("a session that has ended does not go on as a stranger", async () => {
  const tasks = await collection(alice, {}, { write: ["system.Everyone"] });
  const { path, uri } = tasks;
  for (const ask of [
    (q) => q.transaction([{ op: "create", path, data: {} }]),
    (q) => q.query(path),
    (q) => q.request("POST", `${uri}/records`, {}),
  ]) {
    const { q } = await device();
    await q.signIn("alice", password);
    const { id } = (await q.sessions()).find(({ current }) => current);
    await alice.api("DELETE", `/sessions/${id}`);
    await assert.rejects(ask(q), { status: 401 });
  }
  assert.deepEqual(await tasks.stored(), {});
});

test("a request is neither repeated nor answered once the next user has signed in", async () => {
  const [tasks, bob] = [await collection(alice, { a: {} }), await user("bob")];
  const { path } = tasks;
  const { q, line } = await device(alice);
  let held = 0;
  line.onRequest = async ({ method, url }) => {
    if (!/records|batch/.test(url)) return;
    held++;
    await until("Bob has signed in", () => q.user.name === "bob");
    if (method === "POST" && held <= 2) return "drop";
  };
  const asked = [q.query(path), q.transaction([{ op: "remove", path, id: "a" }])];
  const refused = asked.map((answer) => assert.rejects(answer, { status: 401 }));
  await until("both are on their way", () => held === 2);
  await q.signInWithToken(bob.token);
  await Promise.all(refused);
  assert.deepEqual(await tasks.stored(), { a: {} });
});

test("the session in a storage does not go to a service of another name", async (t) => {
  t.mock.method(console, "error", () => {});
  const phone = await device(alice);
  const q = await phone.tab({ name: "another service" });
  assert.deepEqual([q.user, q.token], [null, undefined]);
  await assert.rejects(q.signOut(), /belongs to/);
});

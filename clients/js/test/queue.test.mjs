// An edit is on the server, waits, or is shown as refused. Edits arrive in order, and once.
import assert from "node:assert/strict";
import { test } from "node:test";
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
  user,
  usual,
} from "./harness.mjs";

await start();
const [alice, bob] = [await user("alice"), await user("bob")];

const numbers = {
  properties: { n: { type: "number" }, at: { properties: { x: { type: "number" } } } },
};

/** Returns the ids of the records that a device has written, in the order of its requests. */
const written = ({ line }) =>
  line.requests
    .filter(({ url }) => url.endsWith("/batch"))
    .flatMap(({ body }) => JSON.parse(body).requests)
    .map(({ path }) => path.match(/records\/([^/?]+)/)?.[1])
    .filter(Boolean);

test("edits arrive in the order in which they were made, across lists and tabs", async () => {
  const { phone, list: issues } = await usual(alice);
  const comments = await follow(await phone.tab(), (await collection(alice)).path);
  const made = [];
  await away(phone, issues, async () => {
    for (let i = 4; i > 0; i--) {
      made.push(await issues.create({}, `issue${i}`));
      made.push(await comments.create({ issue: `issue${i}` }, `comment${i}`));
    }
    await issues.update("issue4", { closed: true });
    await comments.remove("comment4");
  });
  await settled(comments);
  assert.deepEqual(written(phone), [...made, "issue4", "comment4"]);
});

test("without a gatekeeper, edits share a batch whatever lists and records they name", async () => {
  const { phone, list: issues } = await usual(alice);
  const other = await collection(alice);
  const comments = await follow(phone.q, other.path);
  await other.require(numbers);
  await away(phone, issues, async () => {
    for (let i = 0; i < 25; i++) {
      await comments.create({ issue: await issues.create({}), n: i || "none" }, `c${i}`);
    }
  });
  await settled(comments);
  // The first edit may have been packed alone, before the device knew that it was offline.
  assert.ok(phone.line.requests.filter(({ body }) => body.includes('"PUT"')).length <= 3);
  assert.equal(Object.keys(await other.stored()).length, 24);
  assert.deepEqual([issues.unsent, comments.unsent.map(({ id }) => id)], [[], ["c0"]]);
});

test("a record is not copied for each of its waiting edits", async (t) => {
  const { phone, list } = await usual(alice, { a: {} });
  phone.offline();
  await Promise.all(Array.from({ length: 300 }, (_, n) => list.update("a", { [`f${n}`]: n })));
  const copies = t.mock.method(Object, "fromEntries");
  await list.update("a", { f0: null });
  assert.ok(copies.mock.calls.filter(({ result }) => "f1" in result).length < 10);
  assert.deepEqual([list.records[0].f0, list.records[0].f299], [undefined, 299]);
});

test("edits of one turn keep their order, and none jumps over an edit of another record", async () => {
  const { phone, list } = await usual(alice, { lock: {}, text: {} });
  await away(phone, list, () =>
    Promise.all([
      list.update("lock", { held: true }),
      list.update("text", { n: 1 }),
      list.update("lock", { held: false }),
    ]),
  );
  assert.deepEqual(written(phone), ["lock", "text", "lock"]);
});

test("edits outlive their tab, go in batches, and are done once", async () => {
  const { tasks, phone, list } = await usual(alice);
  phone.offline();
  for (let i = 0; i < 30; i++) await list.create({ n: 0 }, `r${i}`);
  for (let n = 1; n <= 30; n++) await list.update("r29", { n });
  const lost = loseAnswer(phone);
  phone.online();
  await lost;
  await tasks.put("r0", { n: "later" });
  await phone.reload();
  phone.online();
  const again = await follow(phone.q, tasks.path);
  const records = await tasks.stored();
  await shows(again, records);
  assert.deepEqual([Object.keys(records).length, records.r0.n, records.r29.n], [30, "later", 30]);
  assert.deepEqual(again.unsent, []);
  assert.ok(written(phone).length < 60, "a field that is set again and again is sent once");
});

test("a deleted record does not come back when the server no longer knows the key", async () => {
  const { tasks, phone, list } = await usual(alice);
  const lost = loseAnswer(phone);
  await list.create({ n: 1 }, "a");
  await lost;
  await tasks.remove("a");
  phone.line.onRequest = ({ headers }) => {
    if (headers["idempotency-key"]) headers["idempotency-key"] += "-forgotten";
  };
  phone.online();
  await settled(list);
  assert.deepEqual(await tasks.stored(), {});
  assert.deepEqual(refusals(list), [["a", 409, { n: 1 }]]);
});

test("a record that is too large does not hold up the others", async () => {
  const { tasks, phone, list } = await usual(alice);
  await away(phone, list, async () => {
    for (let i = 0; i < 20; i++)
      await list.create({ text: "x".repeat(i === 9 ? 5e6 : 1) }, `r${i}`);
  });
  assert.equal(Object.keys(await tasks.stored()).length, 19);
  assert.deepEqual(
    list.unsent.map(({ id, error }) => [id, error.status]),
    [["r9", 413]],
  );
});

test("edits wait while the session has ended, and refused ones are mended or dropped", async () => {
  const tasks = await collection(alice);
  await tasks.require(numbers);
  const { q } = await device();
  await q.signIn("alice", password);
  const list = await follow(q, tasks.path);
  await q.request("DELETE", "/sessions/current");
  for (const id of ["discard", "mend", "retry"]) await list.create({ n: "text" }, id);
  await list.create({ n: 1 }, "valid");
  await becomes(() => [list.state, q.user, list.pending], ["signed-out", null, 4]);
  await q.signIn("alice", password);
  await settled(list);
  assert.deepEqual(
    refusals(list),
    ["discard", "mend", "retry"].map((id) => [id, 400, { n: "text" }]),
  );
  assert.deepEqual(await tasks.stored(), { valid: { n: 1 } });
  await list.unsent[0].discard();
  await list.update("mend", { n: 2 });
  await settled(list);
  await tasks.require({});
  await list.unsent[0].retry();
  await shows(list, { valid: { n: 1 }, mend: { n: 2 }, retry: { n: "text" } });
});

for (const [when, between] of [
  ["together", () => {}],
  ["one by one", settled],
]) {
  test(`a refused field does not hold back others that are sent ${when}`, async () => {
    const { tasks, list } = await usual(alice, { a: { n: 1, at: { x: 1 } } });
    await tasks.require(numbers);
    const edits = [];
    for (const fields of [{ n: "one" }, { title: "new" }, { at: { x: "one" } }, { at: { y: 2 } }]) {
      edits.push(list.update("a", fields));
      await between(list);
    }
    await Promise.all(edits);
    await settled(list);
    assert.deepEqual(await tasks.stored(), { a: { n: 1, title: "new", at: { x: 1, y: 2 } } });
    assert.deepEqual(refusals(list), [
      ["a", 400, { n: "one" }],
      ["a", 400, { at: { x: "one" } }],
    ]);
    assert.notEqual(list.unsent[0].key, list.unsent[1].key);
    await list.unsent[0].discard();
    await shows(list, { a: { n: 1, title: "new", at: { x: "one", y: 2 }, pending: true } });
  });
}

test("one field of a refused edit is dropped, and the others arrive", async () => {
  const { tasks, list } = await usual(alice, { a: { n: 1 } });
  await tasks.require(numbers);
  await list.update("a", { n: "one", title: "old record" });
  await list.create({ n: "one", title: "new record" }, "b");
  await settled(list);
  for (const { discard } of [...list.unsent]) await discard("n");
  await settled(list);
  assert.deepEqual(await tasks.stored(), {
    a: { n: 1, title: "old record" },
    b: { title: "new record" },
  });
  assert.deepEqual(list.unsent, []);
});

test("the removal of a record that is gone already is no error", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  await away(phone, list, () => Promise.all([list.remove("a"), tasks.remove("a")]));
  assert.deepEqual([list.records, list.unsent], [[], []]);
});

test("refused edits are found after their list was taken away, and block signing out", async () => {
  const tasks = await collection(alice, { a: {} }, { write: [bob.id] });
  const phone = await device();
  await phone.q.signIn("bob", password);
  const list = await follow(phone.q, tasks.path);
  phone.offline();
  await list.update("a", { n: 1 });
  await list.remove("a");
  await list.create({ n: 2 }, "b");
  await tasks.api("PATCH", "", { permissions: { write: [alice.id] } });
  const q = await phone.reload();
  phone.online();
  const found = async () => (await q.unsent()).map((u) => [u.path, u.id, u.error.status, u.data]);
  await becomes(found, [
    [tasks.uri, "a", 403, null],
    [tasks.uri, "b", 403, { n: 2 }],
  ]);
  await assert.rejects(q.signOut(), { status: 409 });
  for (const { discard } of await q.unsent()) await discard();
  await q.signOut();
});

test("a transaction that fails says which part, and why", async () => {
  const { tasks, phone } = await usual(alice, { stock: { n: 0 } });
  await tasks.require({ properties: { n: { minimum: 0 } } });
  const writes = [
    { op: "create", path: tasks.path, id: "order", data: {} },
    { op: "update", path: tasks.path, id: "stock", data: { n: -1 } },
  ];
  await assert.rejects(phone.q.transaction(writes), { status: 400, part: 1, message: /minimum/ });
  assert.deepEqual(await tasks.stored(), { stock: { n: 0 } });
});

// What applications and their frameworks do to the objects that they are given.
import assert from "node:assert/strict";
import { test } from "node:test";
import { shows, start, user, usual } from "./harness.mjs";

await start();
const alice = await user("alice");

test("sorting records in place does not confuse the list", async () => {
  const { tasks, list } = await usual(alice, { a: { n: 3 }, b: { n: 2 }, c: { n: 1 } });
  list.records.reverse();
  await tasks.remove("a");
  await tasks.patch("c", { n: 9 });
  await shows(list, { b: { n: 2 }, c: { n: 9 } });
  assert.equal(list.records.length, 2);
});

test("a record cannot be changed in place, as it would get into the local copy", async () => {
  const { list } = await usual(alice, { a: { tags: ["x"] } });
  assert.throws(() => list.records[0].tags.push("y"), TypeError);
  await list.update("a", { more: { n: 1 } });
  assert.throws(() => (list.records[0].more.n = 2), TypeError);
});

test("a list works behind a proxy, as in Vue", async () => {
  const { list } = await usual(alice, { a: {} });
  const { records, state, pending, unsent, error } = new Proxy(list, {});
  assert.deepEqual([records.length, state, pending, unsent, error], [1, "live", 0, [], undefined]);
});

test("a field named pending is refused, unless it comes with a record of a list", async () => {
  const { list } = await usual(alice, { a: {} });
  await assert.rejects(list.update("a", { pending: true }), { status: 400 });
  const sent = list.update("a", { n: 1 });
  await Promise.all([sent, list.create(list.records[0], "copy")]);
  await shows(list, { a: { n: 1 }, copy: { n: 1 } });
});

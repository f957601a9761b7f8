// What applications and their frameworks do to the objects that they are given.
import assert from "node:assert/strict";
import { test } from "node:test";
import { follow, settled, shows, start, user, usual } from "./harness.mjs";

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

test("a form that saves a whole record leaves its file alone", async () => {
  const { tasks, list } = await usual(alice, { a: {} });
  await list.attach("a", new File(["old"], "old.txt"));
  const form = { ...list.records[0], n: 1 };
  await list.attach("a", new File(["new"], "new.txt"));
  await list.update("a", form);
  await assert.rejects(list.update("a", { attachment: null }), { status: 400 });
  await settled(list);
  const { n, attachment } = (await tasks.stored()).a;
  assert.deepEqual([n, attachment.filename, list.unsent], [1, "new.txt", []]);
});

test("a member who seals an endlessly nested value only hides that record", async () => {
  const keys = { seal: async (_, data) => ({ jwe: JSON.stringify(data) }) };
  keys.open = async (_, { jwe }) => JSON.parse(jwe);
  const jwe = `{"a":${"[".repeat(20_000)}${"]".repeat(20_000)}}`;
  const { tasks, phone } = await usual(alice, { deep: { jwe }, flat: { jwe: "{}" } });
  await shows(await follow(phone.q, tasks.path, { keys }), { flat: {} });
});

test("the last user's records are deleted when another one signs in", async () => {
  const { phone } = await usual(alice, { a: { secret: "of Alice" } });
  await phone.q.signInWithToken((await user("bob")).token);
  const [values] = await phone.options.storage.read([["", "~"]], 1000);
  assert.doesNotMatch(values.join(), /of Alice/);
});

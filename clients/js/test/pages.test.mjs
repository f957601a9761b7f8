// Lists that take many pages of the storage, and more than one task to show.
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStorage } from "../dist/quinto.min.js";
import { away, becomes, byID, follow, settled, shows, start, user, usual } from "./harness.mjs";

await start();
const alice = await user("alice");

/** Records whose ids are not in the order in which they are written. */
const many = (count) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`r${(n * 7919) % count}`, { n }]));

test("a large list changes in one step, and keeps an edit that is made meanwhile", async () => {
  const size = 4500;
  const { tasks, phone } = await usual(alice, many(size));
  phone.offline();
  const list = (await phone.reload()).list(tasks.path);
  const seen = [];
  list.subscribe(() => seen.push(`${list.records.length} ${list.state === "loading"}`));
  await list.update("r1", { done: true });
  assert.deepEqual(new Set(seen), new Set(["0 true", `${size} false`]));
  assert.equal(byID(list.records).r1.done, true);
  assert.deepEqual(
    list.records.map(({ id }) => id),
    Object.keys(many(size)).sort(),
  );

  phone.online();
  await settled(list);
  await shows(list, await tasks.stored());
});

test("two tabs write the same pages, and a third reads what they have left", async () => {
  const { tasks, phone, list } = await usual(alice, many(50));
  const other = await follow(await phone.tab(), tasks.path);
  await away(phone, list, async () => {
    const ids = Object.keys(many(50));
    const edit = (id, i) => [list, other][i % 2][i % 3 && i > 15 ? "update" : "remove"](id, { i });
    await Promise.all(ids.map(edit));
  });
  await other.create({ again: true }, "r0");
  await becomes(async () => Object.keys(await tasks.stored()).length, 24);
  const stored = await tasks.stored();
  for (const each of [list, other]) await shows(each, stored);
  phone.offline();
  await shows((await phone.reload()).list(tasks.path), stored);
});

test("small records share a stored value, and large ones do not", async () => {
  const storage = memoryStorage();
  const text = "x".repeat(20_000);
  await usual(alice, { ...many(320), large: { text }, larger: { text } }, { storage });
  const [values] = await storage.read([["user/", "user0"]], 1000);
  assert.ok(values.length < 160, `${values.length} values`);
  assert.ok(values.every((value) => value.length < 2 * text.length));
});

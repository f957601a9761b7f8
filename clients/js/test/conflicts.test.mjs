// Fields are merged. `ifUnmodified` fails for the writes of others, and for no other.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  away,
  device,
  follow,
  loseAnswer,
  refusals,
  settled,
  shows,
  start,
  until,
  user,
  usual,
} from "./harness.mjs";

await start();
const alice = await user("alice");

/**
 * Edits a record on the condition that it is as the list shows it, as docs/app/conflicts.md does.
 */
function guarded(list, id, fields) {
  const seen = list.records.find((record) => record.id === id);
  return list.update(id, fields, { ifUnmodified: seen.last_modified });
}

test("fields are merged, and real conflicts are shown", async () => {
  const at = { x: 0, y: 0 };
  const records = { fields: { at }, guarded: { at }, typed: { at }, deleted: { at } };
  const { tasks, phone, list } = await usual(alice, records);
  await away(phone, list, async () => {
    await list.update("fields", { at: { x: 1 } });
    await guarded(list, "guarded", { at: 1 });
    for (const at of [null, { a: 1 }, { b: 1 }, { a: 2 }]) await guarded(list, "typed", { at });
    await list.update("deleted", { text: "kept" });
    for (const id of ["fields", "guarded"]) await tasks.put(id, { at: { x: 0, y: 2 } });
    await tasks.remove("deleted");
  });
  assert.deepEqual(refusals(list).sort(), [
    ["deleted", 404, { text: "kept" }],
    ["guarded", 412, { at: 1 }],
  ]);
  await list.unsent.find(({ id }) => id === "guarded").retry();
  const merged = {
    fields: { at: { x: 1, y: 2 } },
    guarded: { at: 1 },
    typed: { at: { a: 2, b: 1 } },
  };
  await shows(list, merged);
});

/** Alice has typed "mine" offline, somebody else "theirs", and the server has refused hers. */
async function conflict() {
  const all = await usual(alice, { a: { text: "start" } });
  await away(all.phone, all.list, async () => {
    await guarded(all.list, "a", { text: "mine" });
    await all.tasks.patch("a", { text: "theirs" });
  });
  assert.equal(all.list.unsent[0].error.details.existing.text, "theirs");
  return all;
}

for (const [how, type] of Object.entries({
  "with the version that the list shows": (list) => guarded(list, "a", { text: "mine!" }),
  "without a condition": (list) => list.update("a", { text: "mine!" }),
})) {
  test(`one more letter ${how} does not end a conflict`, async () => {
    const { tasks, list } = await conflict();
    await type(list);
    await settled(list);
    assert.deepEqual(await tasks.stored(), { a: { text: "theirs" } });
    assert.deepEqual(refusals(list), [["a", 412, { text: "mine!" }]]);
  });
}

test("an edit that still waits keeps its condition when a later one replaces it", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { text: "start" }, b: {} });
  let release;
  const held = new Promise((resolve) => (release = resolve));
  phone.line.onRequest = ({ body }) => body.includes("ahead") && held;
  await list.update("b", { ahead: true });
  await until("the queue is busy", () =>
    phone.line.requests.some(({ body }) => body.includes("ahead")),
  );
  await guarded(list, "a", { text: "mine" });
  await tasks.patch("a", { text: "theirs", seen: true });
  await until("the stream has brought it", () => list.records[0].seen);
  await guarded(list, "a", { text: "mine!" });
  release();
  await settled(list);
  assert.equal((await tasks.stored()).a.text, "theirs");
  assert.deepEqual(refusals(list), [["a", 412, { text: "mine!" }]]);
});

test("retry overwrites the version that the error shows, and no later one", async () => {
  const { tasks, phone, list } = await conflict();
  await away(phone, list, async () => {
    await list.unsent[0].retry();
    await tasks.patch("a", { text: "still theirs" });
  });
  assert.equal(list.unsent[0].error.details.existing.text, "still theirs");
  await list.unsent[0].retry();
  await shows(list, { a: { text: "mine" } });
});

test("discard shows the other version", async () => {
  const { list } = await conflict();
  await list.unsent[0].discard();
  await shows(list, { a: { text: "theirs" } });
});

test("a write of one's own does not hide an earlier one of somebody else", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { text: "start" } });
  await away(phone, list, async () => {
    await tasks.patch("a", { text: "theirs" });
    await list.update("a", { done: true });
    await guarded(list, "a", { text: "mine" });
  });
  assert.deepEqual(await tasks.stored(), { a: { text: "theirs", done: true } });
  assert.deepEqual(refusals(list), [["a", 412, { text: "mine" }]]);
});

test("another device of the same user is somebody else", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { text: "start" } });
  const other = await follow((await device(alice)).q, tasks.path);
  await away(phone, list, async () => {
    await guarded(list, "a", { text: "phone" });
    await guarded(other, "a", { text: "laptop" });
    await settled(other);
  });
  assert.deepEqual(refusals(list), [["a", 412, { text: "phone" }]]);
});

test("an earlier edit of one's own is no conflict", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { title: "old" } });
  await away(phone, list, async () => {
    await list.update("a", { done: true });
    await guarded(list, "a", { title: "new" });
  });
  assert.deepEqual([await tasks.stored(), list.unsent], [{ a: { title: "new", done: true } }, []]);
});

test("nor are an edit of another tab, a file, and an edit whose answer was lost", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  const ifUnmodified = list.records[0].last_modified;
  const other = await follow(await phone.tab(), tasks.path);
  await other.update("a", { done: true });
  await other.attach("a", new File(["milk"], "list.txt"));
  await settled(other);
  const lost = loseAnswer(phone);
  await list.update("a", { due: 1 });
  await lost;
  phone.online();
  await settled(list);
  await list.update("a", { title: "new" }, { ifUnmodified });
  await settled(list);
  assert.deepEqual([(await tasks.stored()).a.title, list.unsent], ["new", []]);
});

test("300 letters, each with a condition, show no conflict", async () => {
  const { tasks, list } = await usual(alice, { a: { title: "" } });
  let conflicts = 0;
  list.subscribe(() => (conflicts += list.unsent.length));
  for (let i = 0; i < 300; i++) {
    guarded(list, "a", { title: `${i}` });
    await sleep((i * 7) % 10); // so that letters fall into each phase of a request
  }
  await settled(list);
  assert.deepEqual([await tasks.stored(), conflicts], [{ a: { title: "299" } }, 0]);
});

for (const [how, between] of Object.entries({
  "at once": () => {},
  "after an edit": (list) => list.update("monday", { text: "mine!", done: true }),
  "after an edit of another record": (list) =>
    list.create({}, "other").then(() => list.remove("other")),
})) {
  test(`a new record that is taken back ${how} does not take another with it`, async () => {
    const { tasks, phone, list } = await usual(alice);
    await away(phone, list, async () => {
      await tasks.put("monday", { text: "theirs" });
      await list.create({ text: "mine" }, "monday");
      await between(list);
      await list.remove("monday");
    });
    await shows(list, { monday: { text: "theirs" } });
    assert.deepEqual([await tasks.stored(), list.unsent], [{ monday: { text: "theirs" } }, []]);
  });
}

test("a refused new record is taken back without touching the one that has its id", async () => {
  const { tasks, phone, list } = await usual(alice);
  await away(phone, list, async () => {
    await tasks.put("monday", { text: "theirs" });
    await list.create({ text: "mine" }, "monday");
    await list.update("monday", { done: true });
  });
  assert.deepEqual(refusals(list), [["monday", 412, { text: "mine", done: true }]]);
  await list.remove("monday");
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent], [{ monday: { text: "theirs" } }, []]);
});

test("a new record is removed although the answer to its creation was lost", async () => {
  const { tasks, phone, list } = await usual(alice);
  const lost = loseAnswer(phone);
  await list.create({ text: "mine" }, "monday");
  await lost;
  assert.deepEqual(await tasks.stored(), { monday: { text: "mine" } });
  await list.remove("monday");
  phone.online();
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent], [{}, []]);
});

test("no time that a writer can choose passes a condition that must fail", async () => {
  const { tasks, phone, list } = await usual(alice);
  await tasks.put("a", { title: "Theirs", last_modified: 1 });
  await shows(list, { a: { title: "Theirs" } });
  const write = { op: "remove", path: tasks.path, id: "a", ifUnmodified: 0 };
  await assert.rejects(phone.q.transaction([write]), { status: 412 });
  await list.update("a", { title: "Mine" }, { ifUnmodified: 0 });
  await settled(list);
  assert.deepEqual(await tasks.stored(), { a: { title: "Theirs" } });
});

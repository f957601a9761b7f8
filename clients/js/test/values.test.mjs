// An id names exactly one record, and a value arrives as it is. All else is refused at once.
import assert from "node:assert/strict";
import { test } from "node:test";
import { refusals, settled, shows, start, user, usual } from "./harness.mjs";

await start();
const alice = await user("alice");

test("what is not the id of one record is refused by each function that takes one", async () => {
  const records = { a: { n: 1 }, 7: { n: 7 } };
  const { tasks, list } = await usual(alice, records);
  const texts = ["", " ", ".", "..", "/", "a/", "a/..", "a?", "?n=1", "a#", "%61", "a\n", "ä"];
  for (const id of [...texts, 7, null, true, ["a"], { id: "a" }, undefined]) {
    const calls = {
      update: () => list.update(id, { n: 2 }),
      remove: () => list.remove(id),
      attach: () => list.attach(id, new File(["x"], "x.txt")),
      detach: () => list.detach(id),
      ...(id !== undefined && { create: () => list.create({ n: 2 }, id) }),
    };
    for (const [name, call] of Object.entries(calls)) {
      await assert.rejects(call, { status: 400 }, `${name}(${JSON.stringify(id)})`);
    }
  }
  await settled(list);
  await shows(list, records);
  assert.deepEqual([await tasks.stored(), list.unsent], [records, []]);
});

test("ids and fields may have the names of members of Object", async () => {
  const { tasks, list } = await usual(alice);
  await list.create({ constructor: "a", toString: { valueOf: 1 } }, "constructor");
  await list.update("constructor", { toString: { hasOwnProperty: 2 } });
  await settled(list);
  const records = {
    constructor: { constructor: "a", toString: { valueOf: 1, hasOwnProperty: 2 } },
  };
  await shows(list, records);
  assert.deepEqual(await tasks.stored(), records);
});

test("a record from elsewhere cannot change prototypes", async () => {
  const { tasks, list } = await usual(alice, { a: {} });
  await list.update("a", JSON.parse('{"at": {"__proto__": {"admin": true}}}')).catch(() => {});
  await settled(list);
  assert.deepEqual([{}.admin, list.records[0].at?.admin], [undefined, undefined]);
  await shows(list, await tasks.stored());
});

test("values that JSON cannot hold are refused, and remove nothing", async () => {
  const records = { a: { price: 5, at: { x: 1 } } };
  const { tasks, list } = await usual(alice, records);
  const circle = {};
  circle.next = circle;
  const values = [
    NaN,
    -Infinity,
    5n,
    new Date(NaN),
    new Map([[1, 2]]),
    () => 5,
    [undefined],
    circle,
  ];
  for (const [i, value] of values.entries()) {
    await assert.rejects(list.update("a", { price: value }), { status: 400 }, `value ${i}`);
    await assert.rejects(list.update("a", { at: { x: value } }), { status: 400 }, `nested ${i}`);
    await assert.rejects(list.create({ prices: [value] }), { status: 400 }, `in an array ${i}`);
  }
  await settled(list);
  await shows(list, records);
  assert.deepEqual(await tasks.stored(), records);
});

test("fields that are no object are refused", async () => {
  const { tasks, list } = await usual(alice, { a: { n: 1 } });
  for (const fields of [null, undefined, "text", 5, [1]]) {
    await assert.rejects(list.update("a", fields), { status: 400 }, `update with ${fields}`);
    await assert.rejects(list.create(fields), { status: 400 }, `create with ${fields}`);
  }
  await settled(list);
  assert.deepEqual(await tasks.stored(), { a: { n: 1 } });
});

test("null is a value in a new record and in arrays, and removes a field in an update", async () => {
  const { tasks, phone, list } = await usual(alice);
  phone.offline();
  await list.create({ due: null, gone: 1, at: { x: null } }, "a");
  await list.update("a", { gone: null, steps: [null, { y: null }] });
  const a = { due: null, at: { x: null }, steps: [null, { y: null }] };
  await shows(list, { a: { ...a, pending: true } });
  phone.online();
  await shows(list, { a });
  assert.deepEqual(await tasks.stored(), { a });
});

test("an object that is changed after the call is sent as it was", async () => {
  const { tasks, list } = await usual(alice);
  const data = { tags: ["one"] };
  const stored = list.create(data, "a");
  data.tags.push("two");
  await stored;
  await settled(list);
  assert.deepEqual(await tasks.stored(), { a: { tags: ["one"] } });
});

test("a refused edit shows the fields as they were given, also those that it removes", async () => {
  const { tasks, list } = await usual(alice, { a: { due: 1 }, b: { due: 1, at: { x: 1 } } });
  await tasks.require({ required: ["due"], properties: { at: { required: ["x"] } } });
  await list.update("a", { due: null });
  await list.update("b", { at: { x: null, y: 2 } });
  await settled(list);
  assert.deepEqual(refusals(list), [
    ["a", 400, { due: null }],
    ["b", 400, { at: { x: null, y: 2 } }],
  ]);
});

// The storage of a device fills up, fails, is cleared, or makes a tab wait.
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStorage } from "../dist/quinto.min.js";
import {
  becomes,
  byID,
  collection,
  device,
  follow,
  numbered,
  settled,
  shows,
  start,
  until,
  user,
  usual,
} from "./harness.mjs";

await start();
const alice = await user("alice");

/** A storage that holds at most `room` characters, and that fails while it has an `error`. */
class Faulty {
  room = Infinity;
  writes = 0;

  constructor() {
    this.clear();
  }

  clear() {
    this.inner = memoryStorage();
    this.sizes = new Map();
  }

  async read(...args) {
    if (this.error) throw this.error;
    return this.inner.read(...args);
  }

  async write(changes, ...versions) {
    if (this.error) throw this.error;
    const removed = (key) => changes.remove.some(([from, to]) => key >= from && key < to);
    const sizes = new Map([...this.sizes].filter(([key]) => !removed(key)));
    for (const [key, value] of changes.put) sizes.set(key, value.length);
    const total = (sizes) => [...sizes.values()].reduce((a, b) => a + b, 0);
    if (total(sizes) > Math.max(this.room, total(this.sizes))) {
      throw new DOMException("The disk is full", "QuotaExceededError");
    }
    const done = await this.inner.write(changes, ...versions);
    if (done) Object.assign(this, { sizes, writes: this.writes + 1 });
    return done;
  }
}

const large = { text: "x".repeat(10_000) };

test("a list that does not fit says so, is not fetched again and again, and harms no other", async () => {
  const storage = Object.assign(new Faulty(), { room: 100_000 });
  const { tasks, phone, list: small } = await usual(alice, {}, { storage });
  const archive = await collection(alice, numbered(30, large));
  const list = phone.q.list(archive.path);
  list.subscribe(() => {});
  await becomes(() => [list.state, list.error?.status], ["storage-full", 507]);
  const starts = () => phone.line.messages.filter(({ event }) => event === "start").length;
  const before = starts();
  await tasks.put("a", {});
  await small.create({}, "b");
  await shows(small, { a: {}, b: {} });
  assert.deepEqual([small.state, list.state, starts()], ["live", "storage-full", before]);

  storage.room = Infinity;
  const again = await follow(await phone.reload(), archive.path);
  assert.deepEqual(byID(again.records), numbered(30, large));
});

test("an edit that does not fit is rejected, and is neither shown nor sent", async () => {
  const storage = Object.assign(new Faulty(), { room: 9000 });
  const { tasks, list } = await usual(alice, {}, { storage });
  await assert.rejects(list.create(large, "a"), { status: 507 });
  await assert.rejects(list.attach("a", new File([large.text], "a.txt")), { status: 507 });
  await list.create({}, "b");
  await shows(list, { b: {} });
  assert.deepEqual(await tasks.stored(), { b: {} });
});

test("a stream never resumes after a row that was not stored", async () => {
  const storage = Object.assign(new Faulty(), { room: 9000 });
  const { tasks, phone, list } = await usual(alice, { a: {} }, { storage });
  await tasks.put("b", large);
  await tasks.put("c", {});
  await becomes(() => list.state, "storage-full");
  storage.room = Infinity;
  await tasks.remove("a");
  const again = await follow(await phone.reload(), tasks.path);
  assert.deepEqual(byID(again.records), { b: large, c: {} });
});

test("while the storage fails, edits are rejected and no list is live with old records", async (t) => {
  t.mock.method(console, "error", () => {});
  const storage = new Faulty();
  const { tasks, phone, list } = await usual(alice, {}, { storage });
  storage.error = new DOMException("Connection to Indexed Database server lost", "UnknownError");
  await assert.rejects(list.create({}, "rejected"));
  await tasks.put("a", {});
  await until("the list is not live", () => list.state !== "live");
  storage.error = undefined;
  phone.online();
  await list.create({}, "b");
  await shows(list, { a: {}, b: {} });
  await settled(list);
});

test("a visitor whose storage is cleared does not take a part of a list for the whole", async () => {
  const tasks = await collection(alice, { a: {}, b: {} }, { read: ["system.Everyone"] });
  const storage = new Faulty();
  const phone = await device(undefined, { storage });
  const lists = [await follow(phone.q, tasks.path), await follow(await phone.tab(), tasks.path)];
  storage.clear();
  await tasks.put("c", {});
  for (const list of lists) await shows(list, { a: {}, b: {}, c: {} });
  const again = await follow(await phone.reload(), tasks.path);
  assert.deepEqual(byID(again.records), { a: {}, b: {}, c: {} });
});

test("a user whose storage is cleared is signed out, and then gets all records again", async () => {
  const storage = new Faulty();
  const { tasks, phone, list } = await usual(alice, { a: {} }, { storage });
  storage.clear();
  await tasks.put("b", {});
  await becomes(() => [phone.q.user, list.records], [null, []]);
  await phone.q.signInWithToken(alice.token);
  await settled(list);
  assert.deepEqual(byID(list.records), { a: {}, b: {} });
});

test("a tab that stops in the middle of a write holds up no other", async () => {
  const storage = memoryStorage();
  const { tasks, phone, list } = await usual(alice, {}, { storage });
  let stop;
  const write = (...args) => (stop?.() ?? Promise.resolve()).then(() => storage.write(...args));
  const slow = await phone.tab({ storage: { read: (...args) => storage.read(...args), write } });
  const stopped = new Promise((resolve) => (stop = () => new Promise(resolve)));
  const late = slow.list(tasks.path).create({}, "late");
  const wake = await stopped;
  await list.create({}, "a");
  await becomes(tasks.stored, { a: {} });
  stop = undefined;
  wake();
  await late;
  await shows(list, { a: {}, late: {} });
});

test("many edits of one turn cost few writes and few calls of a subscriber", async () => {
  const storage = new Faulty();
  const { phone, list } = await usual(alice, numbered(300), { storage });
  phone.offline();
  await becomes(() => list.state, "offline");
  let calls = (storage.writes = 0);
  list.subscribe(() => calls++);
  await Promise.all(list.records.map(({ id }) => list.update(id, { done: true })));
  await Promise.all(list.records.map(({ id }) => list.remove(id)));
  await Promise.all(Array.from({ length: 500 }, (_, n) => list.create({ n })));
  assert.deepEqual(
    list.records.map(({ n }) => n),
    [...Array(500).keys()],
  );
  assert.ok(calls < 30 && storage.writes < 30, `${calls} calls and ${storage.writes} writes`);
});

test("tabs whose storage hangs or fails say so, although nothing else happens", async (t) => {
  t.mock.method(console, "error", () => {});
  const storage = memoryStorage();
  const { tasks, phone } = await usual(alice, { a: {} }, { storage });
  let resolve;
  const promise = new Promise((done) => (resolve = done));
  let broken = false;
  const lists = [];
  for (const fault of [() => promise, () => Promise.reject(new Error("Connection lost"))]) {
    const read = async (...args) => (broken && (await fault()), storage.read(...args));
    lists.push(await follow(await phone.tab({ storage: { ...storage, read } }), tasks.path));
  }
  broken = true;
  lists.push(
    (await phone.tab({ storage: { read: () => Promise.reject(new Error("Forbidden")) } })).list(
      tasks.path,
    ),
  );
  const told = lists.map(() => "");
  lists.forEach((list, i) =>
    list.subscribe(() => (told[i] = `${list.state}: ${list.error?.message}`)),
  );
  await becomes(
    () => new Set(told),
    new Set(["offline: The storage of this device cannot be read"]),
  );
  broken = false;
  resolve();
  for (const list of lists.slice(0, 2)) await settled(list);
});

test("a disk that is so full that it cannot be read is told as full", async () => {
  const storage = new Faulty();
  const { tasks, phone, list } = await usual(alice, {}, { storage });
  storage.error = new DOMException("IO error: FILE_ERROR_NO_SPACE", "UnknownError");
  await assert.rejects(list.create({}, "a"), { status: 507 });
  await becomes(() => [list.state, list.error?.status], ["storage-full", 507]);
  await assert.rejects((await phone.tab()).list(tasks.path).create({}, "b"), { status: 507 });
  storage.error = undefined;
  await list.create({}, "c");
  await becomes(tasks.stored, { c: {} });
  await settled(list);
});

for (const size of [200, 20_000]) {
  test(`a device that edits of ${size} bytes have filled can still send them`, async () => {
    const storage = Object.assign(new Faulty(), { room: size * 200 });
    const { tasks, phone, list } = await usual(alice, {}, { storage });
    phone.offline();
    let made = 0;
    await assert.rejects(
      async () => {
        for (; made < 200; made++) await list.create({ text: "x".repeat(size) });
      },
      { status: 507 },
    );
    phone.online();
    await becomes(() => [list.pending, list.unsent], [0, []]);
    assert.equal(Object.keys(await tasks.stored()).length, made);
  });
}

test("a tab whose storage fails leaves the lead to another", async (t) => {
  t.mock.method(console, "error", () => {});
  const storage = memoryStorage();
  let broken = false;
  const read = (...args) =>
    broken ? Promise.reject(new Error("Connection lost")) : storage.read(...args);
  const { tasks, phone, list } = await usual(alice, {}, { storage: { ...storage, read } });
  const other = await follow(await phone.tab({ storage }), tasks.path);
  broken = true;
  await other.create({}, "a");
  await settled(other);
  broken = false;
  await shows(list, { a: {} });
  await settled(list);
});

test("whichever read of the storage fails once, a list becomes live", async (t) => {
  t.mock.method(console, "error", () => {});
  const tasks = await collection(alice, { a: {} }, { read: ["system.Everyone"] });
  const attempt = async (_, left) => {
    const storage = memoryStorage();
    const read = (...args) => (left-- ? storage.read(...args) : Promise.reject(new Error("Once")));
    const { q } = await device(undefined, { storage: { ...storage, read } });
    assert.deepEqual(byID((await follow(q, tasks.path)).records), { a: {} });
  };
  await Promise.all(Array.from({ length: 16 }, attempt));
});

// What a restore has lost, and a device still has, is offered. Taking it loses nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  away,
  becomes,
  byID,
  collection,
  device,
  follow,
  numbered,
  refusals,
  settled,
  shows,
  start,
  until,
  user,
} from "./harness.mjs";

const node = await start();
const alice = await user("alice");

/** Returns what `onRestored` offers now. */
function offered(list) {
  let lost = [];
  list.onRestored((found) => (lost = found))();
  return lost;
}

const offers = (list, records) => becomes(() => byID(offered(list)), records);

/** Does what docs/app/offline.md does if the user says yes. */
async function putBack(list) {
  for (const task of offered(list)) await list.create(task, task.id);
  await settled(list);
}

/** Makes a backup and runs `edit`. Then it takes the device offline, and restores the backup. */
async function lose(records, edit) {
  const tasks = await collection(alice, records);
  const backup = await node.backup();
  const phone = await device(alice);
  const list = await follow(phone.q, tasks.path);
  await edit(list, tasks);
  await settled(list);
  await shows(list, await tasks.stored());
  phone.offline();
  await node.restore(backup);
  return { tasks, phone, list, backup };
}

test("what the server has lost is offered, not sent by itself, and can be put back", async () => {
  const old = { same: { n: 1 }, changed: { n: 1, gone: 1 }, dropped: { n: 1 } };
  const lost = { changed: { n: 2 }, dropped: { n: 2 }, mine: { n: 3 }, theirs: { n: 4 } };
  const { tasks, phone, list } = await lose(old, async (list, tasks) => {
    await list.update("changed", { n: 2, gone: null });
    await list.update("dropped", { n: 2 });
    await list.create({ n: 3 }, "mine");
    await tasks.put("theirs", { n: 4 });
  });
  phone.online();
  await offers(list, lost);
  await shows(list, old);
  assert.deepEqual(await tasks.stored(), old);

  const again = await follow(await phone.reload(), tasks.path);
  await offers(again, lost);
  await putBack(again);
  assert.deepEqual([await tasks.stored(), again.unsent], [{ ...old, ...lost }, []]);
  await offers(again, {});
});

test("it is offered if a new filter is opened first", async () => {
  const { tasks, phone } = await lose({}, async (list) => {
    await list.create({ done: false }, "inside");
    await list.create({ done: true }, "outside");
  });
  const q = await phone.reload();
  phone.online();
  const todo = await follow(q, tasks.path, { where: { done: false } });
  assert.deepEqual(todo.records, []);
  await offers(await follow(q, tasks.path), { inside: { done: false }, outside: { done: true } });
});

test("it is offered if the record was written since, and both changes are kept", async () => {
  const { tasks, phone, list } = await lose(
    { a: { n: 1 }, b: { n: 1 }, c: { n: 1 } },
    async (list) => {
      for (const id of ["a", "b"]) await list.update(id, { note: "lost" });
    },
  );
  await tasks.patch("a", { done: true });
  await tasks.patch("c", { done: true }); // its old version is in the backup
  await tasks.remove("b");
  phone.online();
  await offers(list, { a: { n: 1, note: "lost" }, b: { n: 1, note: "lost" } });
  await putBack(list);
  assert.deepEqual((await tasks.stored()).a, { n: 1, note: "lost", done: true });
});

test("it is offered if the answer to an edit is the first sign of the restore", async () => {
  const { tasks, phone } = await lose({ a: { n: 1 } }, (list) =>
    list.update("a", { note: "lost" }),
  );
  const q = await phone.reload();
  phone.online();
  await q.list(tasks.path).update("a", { done: true });
  await becomes(tasks.stored, { a: { n: 1, done: true } });
  const list = await follow(q, tasks.path);
  await becomes(() => offered(list)[0]?.note, "lost");
  await putBack(list);
  assert.deepEqual(await tasks.stored(), { a: { n: 1, note: "lost", done: true } });
});

test("a lost record is put back with the edits that waited for it", async () => {
  const { tasks, phone, list } = await lose({}, (list) => list.create({ title: "t" }, "new"));
  await list.update("new", { note: "typed offline" });
  phone.online();
  await settled(list);
  await becomes(() => offered(list).length, 1);
  await putBack(list);
  assert.deepEqual(await tasks.stored(), { new: { title: "t", note: "typed offline" } });
  assert.deepEqual(list.unsent, []);
});

test("an offer outlives a second restore, and ends with remove", async () => {
  const { tasks, phone, list, backup } = await lose({}, (list) => list.create({ n: 1 }, "first"));
  phone.online();
  await offers(list, { first: { n: 1 } });
  await list.create({ n: 2 }, "second");
  await shows(list, { second: { n: 2 } });
  await node.restore(backup);
  phone.online();
  await offers(list, { first: { n: 1 }, second: { n: 2 } });
  await list.remove("first");
  await settled(list);
  await offers(list, { second: { n: 2 } });
  assert.deepEqual([await tasks.stored(), list.records, list.unsent], [{}, [], []]);
});

test("a record that was deleted after the backup is shown again", async () => {
  const { phone, list } = await lose({ a: { n: 1 } }, (list) => list.remove("a"));
  phone.online();
  await shows(list, { a: { n: 1 } });
  assert.deepEqual(offered(list), []);
});

test("the records of a collection that the backup lacks are offered, too", async () => {
  const backup = await node.backup();
  const phone = await device(alice);
  const list = await follow(phone.q, "begun-later");
  await list.create({ n: 1 }, "a");
  await settled(list);
  await node.restore(backup);
  phone.online();
  await offers(list, { a: { n: 1 } });
});

test("putting back never overwrites what somebody else has written since the restore", async () => {
  const { tasks, phone, list } = await lose({ a: { title: "old", n: 1 } }, (list) =>
    list.update("a", { n: 2 }),
  );
  await tasks.patch("a", { title: "new" });
  phone.online();
  await offers(list, { a: { title: "old", n: 2 } });
  await putBack(list);
  assert.deepEqual(await tasks.stored(), { a: { title: "new", n: 1 } });
  assert.equal(list.unsent[0].error.details.existing.title, "new");
  await list.unsent[0].discard("title");
  await settled(list);
  await list.unsent[0].retry();
  await becomes(tasks.stored, { a: { title: "new", n: 2 } });
});

test("putting back over one version does not undo a later deletion", async () => {
  const { tasks, phone, list } = await lose({ a: { n: 1 } }, (list) => list.update("a", { n: 2 }));
  await tasks.patch("a", { n: 3 });
  phone.online();
  await offers(list, { a: { n: 2 } });
  await putBack(list);
  await away(phone, list, () => tasks.remove("a"));
  await list.unsent[0].retry();
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent[0].error.status], [{}, 412]);
});

test("a version that the backup has is not offered, also if an answer brought it first", async () => {
  const { tasks, phone, list } = await lose({ a: { n: 1 } }, (list) => list.update("a", { n: 2 }));
  phone.online();
  await offers(list, { a: { n: 2 } });
  phone.offline();
  await tasks.patch("a", { n: 3 });
  const backup = await node.backup();
  await tasks.put("b", {});
  let resolve;
  const promise = new Promise((release) => (resolve = release));
  phone.line.onMessage = () => promise;
  await list.create(offered(list)[0], "a");
  phone.online();
  await becomes(() => list.unsent.length, 1);
  resolve();
  await list.unsent[0].discard();
  await shows(list, { a: { n: 3 }, b: {} });
  await away(phone, list, () => node.restore(backup).then(() => tasks.patch("a", { n: 4 })));
  await offers(list, { b: {} });
});

test("a device is in no conflict with its own write that a restore has kept", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const phone = await device(alice);
  const list = await follow(phone.q, tasks.path);
  const ifUnmodified = list.records[0].last_modified;
  await list.update("a", { n: 2 });
  await settled(list);
  const backup = await node.backup();
  await tasks.patch("a", { n: 3 });
  await shows(list, { a: { n: 3 } });
  await away(phone, list, () => node.restore(backup));
  await list.update("a", { m: 1 }, { ifUnmodified });
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent], [{ a: { n: 2, m: 1 } }, []]);
});

test("a condition fails for a stranger's version that is older than a lost own one", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const phone = await device(alice);
  const list = await follow(phone.q, tasks.path);
  const ifUnmodified = list.records[0].last_modified;
  const backup = await node.backup();
  await list.update("a", { n: 2 });
  await settled(list);
  phone.offline();
  await node.restore(backup);
  await tasks.patch("a", { n: 3, last_modified: ifUnmodified + 1 });
  await list.update("a", { n: 4 }, { ifUnmodified });
  phone.online();
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent[0].error.status], [{ a: { n: 3 } }, 412]);
});

for (const [how, recover] of [
  ["and recovered", true],
  ["without a word", false],
]) {
  test(`what is lost is offered when the disk is set back ${how}, and others write on`, async () => {
    const tasks = await collection(alice, { same: {}, changed: { n: 1 } });
    const copy = await node.copyDisk();
    const phone = await device(alice);
    const list = await follow(phone.q, tasks.path);
    await tasks.fill({ changed: { n: 2 }, lost: {} });
    await shows(list, { same: {}, changed: { n: 2 }, lost: {} });
    phone.offline();
    await node.setBack(copy, recover);
    await tasks.fill(numbered(10));
    phone.online();
    await shows(list, await tasks.stored());
    await offers(list, { changed: { n: 2 }, lost: {} });
  });
}

test("a disk that was set back is noticed by new filters, and by old ones", async () => {
  const [kept, lost] = [1, 2].map((n) => ({ a: { n, x: 1, y: 1 } }));
  const [fresh, idle] = [await collection(alice, kept), await collection(alice, kept)];
  const phone = await device(alice);
  const [x, y] = [{ where: { x: 1 } }, { where: { y: 1 } }];
  await follow(phone.q, idle.path, x);
  await phone.reload();
  const copy = await node.copyDisk();
  for (const tasks of [fresh, idle]) {
    const list = await follow(phone.q, tasks.path);
    await tasks.fill(lost);
    await shows(list, lost);
  }
  await phone.reload();
  await node.setBack(copy);
  await collection(alice, numbered(10));
  const wanted = [
    [fresh, x],
    [fresh, y],
    [idle, x],
  ];
  const lists = wanted.map(([{ path }, filter]) => follow(phone.q, path, filter));
  for (const list of await Promise.all(lists)) {
    assert.deepEqual(byID(list.records), kept);
    await offers(list, lost);
  }
});

test("a disk that was set back is noticed by an edit that no stream has seen", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const [copy, phone] = [await node.copyDisk(), await device(alice)];
  const unfollowed = phone.q.list(tasks.path);
  await unfollowed.update("a", { n: 2 });
  await becomes(() => unfollowed.pending, 0);
  await node.setBack(copy);
  const list = await follow(phone.q, tasks.path);
  assert.deepEqual(byID(list.records), { a: { n: 1 } });
  await offers(list, { a: { n: 2 } });
});

test("a record that is put back with a change is not overwritten by an older edit", async () => {
  const { tasks, phone, list } = await lose({}, (list) => list.create({ title: "t" }, "new"));
  await list.update("new", { title: "older" });
  phone.online();
  await settled(list);
  await offers(list, { new: { title: "older" } });
  await list.create({ ...offered(list)[0], title: "newer" }, "new");
  await settled(list);
  assert.deepEqual(await tasks.stored(), { new: { title: "newer" } });
  assert.deepEqual(refusals(list), [["new", 409, { title: "older" }]]);
});

test("a version that only an answer has brought is put back over nobody's write", async () => {
  const { tasks, phone, list } = await lose({ a: { n: 1 } }, (list) => list.update("a", { n: 2 }));
  phone.online();
  await offers(list, { a: { n: 2 } });
  const [lost] = offered(list);
  const q = await phone.reload();
  await tasks.patch("a", { n: 3 });
  await tasks.put("c", { n: 3 });
  const backup = await node.backup();
  await tasks.put("b", {});
  await q.list(tasks.path).update("c", { n: 3 });
  await q.list(tasks.path).create(lost, "a");
  await (await until("it is refused", async () => (await q.unsent())[0])).discard();
  await node.restore(backup);
  for (const id of ["a", "c"]) await tasks.patch(id, { n: 4 });
  const again = await follow(q, tasks.path);
  // A conflict tells that the backup has its version. An edit that changes nothing does not.
  await offers(again, { c: { n: 3 } });
  await putBack(again);
  assert.deepEqual(await tasks.stored(), { a: { n: 4 }, c: { n: 4 } });
});

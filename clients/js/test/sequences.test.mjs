// Short sequences in which the test against the model (see ./model) has found a bug.
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryLocks, memoryStorage } from "../dist/quinto.min.js";
import { away, becomes, byID, collection, device, follow, refusals, settled } from "./harness.mjs";
import { loseAnswer, numbered, password, shows, start, until, user, usual } from "./harness.mjs";

const node = await start();
const [alice, bob] = await Promise.all(["alice", "bob"].map(user));

test("of several edits of a record in one batch, the last one shows", async () => {
  const { phone, list } = await usual(alice, {});
  phone.line.onMessage = () => new Promise((resolve) => setTimeout(resolve, 50));
  await Promise.all([list.create({ n: 1 }, "a"), list.update("a", { m: 2 })]);
  await settled(list);
  await shows(list, { a: { n: 1, m: 2 } });
});

test("a refused edit does not bring a deleted record into a filter", async () => {
  const tasks = await collection(alice, { a: { done: false } });
  const phone = await device(alice);
  const open = await follow(phone.q, tasks.path, { where: { done: false } });
  await open.update("a", { done: true });
  await settled(open);
  await tasks.remove("a");
  await open.update("a", { done: false });
  await becomes(() => refusals(open), [["a", 404, { done: false }]]);
  assert.deepEqual(open.records, []);
});

test("a request does not sit out its pause when the network is back", async (t) => {
  let tries = 0;
  const phone = await device(alice, {
    fetch: (url, init) => (url.endsWith("?x") && !tries++ ? Promise.reject() : fetch(url, init)),
  });
  t.mock.method(Math, "random", () => 1e5); // the pause would take hours
  const answer = phone.q.request("GET", "/?x");
  await until("it is sent again", () => (phone.online(), tries > 1));
  await answer;
});

test("edits that are refused for their keys are joined like others", async () => {
  const tasks = await collection(alice);
  const same = async (_, data) => data;
  const keys = { seal: same, open: same, refresh: () => Promise.reject({ status: 403 }) };
  const list = await follow((await device(alice)).q, tasks.path, { keys });
  await Promise.all([list.create({ n: 1 }, "a"), list.update("a", { m: 2 })]);
  await Promise.all([list.create({ n: 1 }, "b"), list.remove("b")]);
  await settled(list);
  assert.deepEqual(refusals(list), [["a", 403, { n: 1, m: 2 }]]);
});

test("a record that was removed offline is not offered after a restore", async () => {
  const { tasks, phone, list } = await usual(alice, {});
  const backup = await node.backup();
  await tasks.fill({ a: { n: 1 }, b: { n: 2 } });
  await shows(list, { a: { n: 1 }, b: { n: 2 } });
  await away(phone, list, () => Promise.all([list.remove("a"), node.restore(backup)]));
  let offered;
  list.onRestored((lost) => (offered = lost.map(({ id }) => id)));
  assert.deepEqual(offered, ["b"]);
});

test("a record that is offered comes back with the right to read it", async () => {
  const tasks = await collection(alice, { a: { n: 1 } }, { read: [bob.id] });
  await tasks.put("b", {}, { read: [bob.id] });
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  const backup = await node.backup();
  await tasks.patch("a", { n: 2 });
  await shows(list, { a: { n: 2 }, b: {} });
  await away(phone, list, () => node.restore(backup));
  await tasks.api("PATCH", "", { permissions: { read: [] } });
  await shows(list, { b: {} });
  await tasks.api("PATCH", "", { permissions: { read: [bob.id] } });
  await shows(list, { a: { n: 1 }, b: {} });
});

test("a file that has waited for its record is not passed by later edits", async () => {
  const { tasks, list } = await usual(alice, { b: {} });
  await tasks.require({ properties: { n: { maximum: 1 } } });
  await list.create({ n: 2 }, "a");
  await list.attach("a", new File(["milk"], "a.txt"));
  await becomes(() => list.unsent.map(({ error }) => error.status), [400, 424]);
  await Promise.all([list.update("a", { n: 1 }), list.update("b", { n: 1 })]);
  await settled(list);
  const { data } = await tasks.api("GET", "/records?_sort=last_modified");
  assert.deepEqual(
    data.map(({ id }) => id),
    ["a", "b"],
  );
});

test("a record that is put back is in no conflict with a version that is gone", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const phone = await device(alice);
  const list = phone.q.list(tasks.path);
  let offered;
  const stop = list.onRestored((lost) => (offered = lost));
  const backup = await node.backup();
  await tasks.patch("a", { n: 2 });
  await shows(list, { a: { n: 2 } });
  await away(phone, list, () => node.restore(backup));
  await tasks.patch("a", { n: 3 });
  await shows(list, { a: { n: 3 } });
  stop();
  const others = await follow(phone.q, tasks.path, { where: { id: "b" } });
  await tasks.remove("a");
  await others.create(offered[0], "a");
  await settled(others);
  assert.deepEqual(refusals(others), []);
  assert.equal((await tasks.api("GET", "/records/a")).data.n, 2);
});

test("a file that has arrived is not refused because its right has ended since", async () => {
  const tasks = await collection(alice, { a: {} }, { write: [bob.id] });
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  const lost = loseAnswer(phone);
  await list.attach("a", new File(["milk"], "a.txt"));
  await lost;
  await tasks.api("PATCH", "", { permissions: { write: [], read: [bob.id] } });
  phone.online();
  await settled(list);
  assert.deepEqual([refusals(list), list.records[0].attachment.filename], [[], "a.txt"]);
});

test("of two tabs that have the keys only one sends, and either can be closed", async () => {
  const tasks = await collection(alice);
  const same = async (_, data) => data;
  const keys = { seal: same, open: same };
  const phone = await device(alice);
  const tabs = [phone.q, await phone.tab()];
  const lists = await Promise.all(tabs.map((q) => follow(q, tasks.path, { keys })));
  await lists[0].create({}, "a");
  await settled(lists[0]);
  assert.equal(phone.line.requests.filter(({ body }) => /"PUT"/.test(body)).length, 1);
  await away(phone, lists[1], async () => {
    await lists[0].create({}, "b");
    tabs[0].close();
  });
  assert.deepEqual(Object.keys(await tasks.stored()).sort(), ["a", "b"]);
});

test("a batch is done once if a second tab unlocks and sends it too", async (t) => {
  const tasks = await collection(alice);
  const same = async (_, data) => data;
  const keys = { seal: same, open: same };
  const phone = await device(alice);
  const list = await follow(phone.q, tasks.path, { keys });
  // The tab with the lowest id takes over.
  t.mock.method(crypto, "getRandomValues", (bytes) => bytes, { times: 1 });
  const other = await phone.tab();
  const writes = () => phone.line.requests.filter(({ body }) => /"PUT"/.test(body));
  let release;
  const held = new Promise((resolve) => (release = resolve));
  phone.line.onRequest = (request) => request === writes()[0] && held;
  await list.create({ n: 1 }, "a");
  await until("the first tab sends", () => writes()[0]);
  const second = await follow(other, tasks.path, { keys });
  await second.remove("a");
  await settled(second);
  assert.equal(writes().length, 2);
  release();
  await list.create({ n: 2 }, "b");
  await settled(list);
  assert.deepEqual([await tasks.stored(), refusals(list)], [{ b: { n: 2 } }, []]);
});

test("a removal that is refused before a restore is known leaves the offer", async () => {
  const tasks = await collection(alice);
  const phone = await device(bob);
  const backup = await node.backup();
  const share = () => tasks.api("PATCH", "", { permissions: { read: [bob.id] } });
  await share();
  await tasks.fill({ a: { n: 1 } });
  const list = await follow(phone.q, tasks.path);
  await node.restore(backup);
  await list.remove("a");
  await becomes(() => refusals(list), [["a", 403, null]]);
  let offered;
  list.onRestored((lost) => (offered = lost.map(({ id }) => id)));
  await share();
  await becomes(() => offered, ["a"]);
});

test("after a new sign-in, no edit passes one for which another tab has the keys", async () => {
  const [diary, tasks] = [await collection(alice), await collection(alice)];
  const same = async (_, data) => data;
  let release, delay;
  const locks = memoryLocks();
  const channel = (name, hear) => locks.channel(name, async (text) => (await delay, hear(text)));
  const phone = await device(alice, { locks: { ...locks, channel } });
  const plain = await follow(phone.q, tasks.path);
  const held = new Promise((resolve) => (release = resolve));
  const keys = { seal: same, open: same, refresh: () => held };
  const sealed = await follow(await phone.tab(), diary.path, { keys });
  await sealed.create({ n: 1 }, "first");
  await plain.create({ n: 2 }, "second");
  delay = held; // the other tab is busy
  await phone.tabs[0].signIn(alice.name, password);
  await new Promise((resolve) => setTimeout(resolve, 300));
  const early = await tasks.stored();
  release();
  await settled(plain);
  assert.deepEqual([early, await diary.stored()], [{}, { first: { n: 1 } }]);
});

// Like real keys, these leave the server nothing to merge. They also open what a test has written.
const unbox = (stored) => (stored.box ? JSON.parse(stored.box) : stored);
const boxes = {
  seal: async (_, data) => ({ box: JSON.stringify(data), nonce: Math.random() }),
  open: async (_, stored) => unbox(stored),
};
const LISTS = { plain: undefined, encrypted: boxes };

/** Returns the records that the server has, as `boxes` open them. */
async function opened(tasks) {
  const records = Object.entries(await tasks.stored());
  return Object.fromEntries(records.map(([id, stored]) => [id, unbox(stored)]));
}

for (const [kind, keys] of Object.entries(LISTS)) {
  for (const writer of ["device", "office"]) {
    test(`a condition holds when a restore has lost the ${writer}'s write, ${kind}`, async () => {
      const tasks = await collection(alice, { a: { n: 1 }, b: { n: 1 } });
      const phone = await device(alice);
      const list = await follow(phone.q, tasks.path, { keys });
      const ifUnmodified = list.records.find(({ id }) => id === "a").last_modified;
      await list.update("b", { n: 2 });
      await settled(list);
      const backup = await node.backup();
      await (writer === "device" ? list.update("a", { n: 2 }) : tasks.patch("a", { n: 2 }));
      await shows(list, { a: { n: 2 }, b: { n: 2 } });
      await settled(list);
      // The batch is made before the device knows of the restore.
      phone.line.onRequest = ({ body }) => /"PATCH"/.test(body) && "drop";
      phone.line.requests = [];
      await Promise.all([list.update("a", { m: 3 }, { ifUnmodified }), list.update("b", { m: 3 })]);
      await until("it is sent", () => phone.line.requests.some(({ body }) => /"PATCH"/.test(body)));
      await away(phone, list, async () => {
        await node.restore(backup);
        phone.line.onRequest = undefined;
      });
      assert.deepEqual(refusals(list), []);
      assert.deepEqual(await opened(tasks), { a: { n: 1, m: 3 }, b: { n: 2, m: 3 } });
      const { data } = await tasks.api("GET", "/records?_sort=last_modified");
      assert.equal(data.map(({ id }) => id).join(), "a,b");
    });
  }

  test(`a conflict does not wait until others have stopped writing, ${kind}`, async () => {
    const tasks = await collection(alice, { a: { n: 1 } });
    let n = 2;
    let busy = false;
    const phone = await device(alice, {
      async fetch(url, init) {
        if (busy && /"PATCH"/.test(init?.body)) await tasks.patch("a", { n: ++n });
        return fetch(url, init);
      },
    });
    const list = await follow(phone.q, tasks.path, { keys });
    const ifUnmodified = list.records[0].last_modified;
    await list.update("a", { n });
    await settled(list);
    busy = true;
    await list.update("a", { m: 3 }, { ifUnmodified });
    await becomes(() => refusals(list), [["a", 412, { m: 3 }]]);
  });

  test(`a condition does not block the queue when a disk is set back, ${kind}`, async () => {
    const [tasks, other] = [await collection(alice, { a: { n: 1 } }), await collection(alice)];
    const phone = await device(alice);
    const copy = await node.copyDisk();
    const list = await follow(phone.q, tasks.path, { keys });
    const ifUnmodified = list.records[0].last_modified;
    await other.fill(numbered(10));
    await list.update("a", { n: 2 });
    await settled(list);
    phone.offline();
    await list.update("a", { m: 3 }, { ifUnmodified });
    await phone.reload();
    await node.setBack(copy);
    phone.online();
    phone.q.list(tasks.path, { keys }).records; // it has its keys, but no stream
    await (await follow(phone.q, other.path)).create({}, "later");
    await becomes(() => other.stored(), { later: {} });
    const unsent = await phone.q.unsent();
    assert.equal(unsent.map(({ id, error }) => `${id} ${error.status}`).join(), "a 412");
  });
}

test("many conditions on writes that a restore has lost go out without pauses", async (t) => {
  const { tasks, phone, list } = await usual(alice, numbered(12, { n: 1 }));
  const backup = await node.backup();
  const seen = list.records;
  await Promise.all(seen.map(({ id }) => list.update(id, { n: 2 })));
  await settled(list);
  phone.offline();
  for (const { id, last_modified } of seen) {
    await list.update(id, { m: 3 }, { ifUnmodified: last_modified });
  }
  await phone.reload();
  await node.restore(backup);
  const { mock } = t.mock.method(Math, "random");
  phone.line.onRequest = ({ body }) => {
    if (/"PATCH"/.test(body)) mock.mockImplementation(() => 1e5); // a pause would take hours
  };
  phone.online();
  await becomes(() => tasks.stored(), numbered(12, { n: 1, m: 3 }));
});

for (const how of ["deleted", "overwritten"]) {
  test(`a condition holds when an older version of a bucket is restored, ${how}`, async () => {
    const { tasks, list } = await usual(alice, { a: { n: 1 } });
    const backup = await node.backup();
    await list.update("a", { n: 2 });
    await settled(list);
    if (how === "deleted") await tasks.remove("a").then(() => shows(list, {}));
    const flags = how === "deleted" ? [] : ["--overwrite"];
    await node.command("restore", "--from", backup, "--bucket", tasks.path.split("/")[0], ...flags);
    await shows(list, { a: { n: 1 } });
    await list.update("a", { m: 3 }, { ifUnmodified: list.records[0].last_modified });
    await settled(list);
    assert.deepEqual([refusals(list), await tasks.stored()], [[], { a: { n: 1, m: 3 } }]);
  });
}

for (const [how, hear] of Object.entries({ live: (phone, list, work) => work(), offline: away })) {
  test(`a device knows its own write of a deleted record that is restored, ${how}`, async () => {
    const { tasks, phone, list } = await usual(alice, { a: { n: 1 } });
    const ifUnmodified = list.records[0].last_modified;
    await list.update("a", { n: 2 });
    await settled(list);
    const backup = await node.backup();
    await hear(phone, list, () => tasks.remove("a"));
    await shows(list, {});
    await away(phone, list, () => node.restore(backup));
    await shows(list, { a: { n: 2 } });
    await list.update("a", { m: 3 }, { ifUnmodified });
    await settled(list);
    assert.deepEqual(refusals(list), []);
    assert.deepEqual(await tasks.stored(), { a: { n: 2, m: 3 } });
  });
}

test("a removal that its transaction has undone does not end the device's own writes", async () => {
  const { tasks, phone, list } = await usual(alice, { a: { n: 1 } });
  const ifUnmodified = list.records[0].last_modified;
  await list.update("a", { n: 2 });
  await settled(list);
  // The second removal finds nothing, and so fails the transaction.
  const edits = () => [list.update("a", { m: 3 }, { ifUnmodified }), list.remove("a")];
  await away(phone, list, () => Promise.all([...edits(), list.remove("a")]));
  assert.deepEqual([refusals(list), await tasks.stored()], [[], {}]);
});

for (const which of ["a record", "a record with a refused edit"]) {
  test(`${which} is not offered if the whole list had shown that it was deleted`, async () => {
    const tasks = await collection(alice);
    const phone = await device(alice);
    const backup = await node.backup();
    await tasks.fill({ a: { n: 1 }, b: { n: 2 } });
    const some = await follow(phone.q, tasks.path, { where: { n: 1 } });
    if (which.endsWith("edit")) await some.update("a", { m: 1 }, { ifUnmodified: 5 });
    await settled(some);
    await phone.reload(); // that filter still claims the record, but nobody follows it
    await tasks.remove("a");
    const list = await follow(phone.q, tasks.path);
    await away(phone, list, () => node.restore(backup));
    let offered;
    list.onRestored((lost) => (offered = lost.map(({ id }) => id)));
    assert.deepEqual(offered, ["b"]);
  });
}

for (const when of ["before it is opened", "while it is live"]) {
  test(`a record is not offered if it has left the whole list ${when}`, async () => {
    const tasks = await collection(alice);
    await tasks.put("b", {}, { read: [bob.id] });
    const phone = await device(bob);
    const backup = await node.backup();
    await tasks.put("a", { n: 1 }, { read: [bob.id] });
    await follow(phone.q, tasks.path, { where: { n: 1 } });
    await phone.reload(); // that filter still claims the record, but nobody follows it
    const withdraw = () => tasks.put("a", { n: 1 }, { read: [] });
    if (when.startsWith("before")) await withdraw();
    const list = await follow(phone.q, tasks.path);
    if (when.startsWith("while")) await withdraw();
    await shows(list, { b: {} });
    await away(phone, list, () => node.restore(backup));
    let offered = [];
    list.onRestored((lost) => (offered = lost.map(({ id }) => id)));
    assert.deepEqual(offered, []);
  });
}

test("a record is offered if it has come back to the whole list", async () => {
  const tasks = await collection(alice, {}, { read: [bob.id] });
  await tasks.put("b", {}, { read: [bob.id] });
  const phone = await device(bob);
  const backup = await node.backup();
  await tasks.put("a", { n: 1 });
  await follow(phone.q, tasks.path, { where: { n: 1 } });
  await phone.reload(); // that filter keeps the row on the device
  const list = await follow(phone.q, tasks.path);
  for (const read of [[], [bob.id]]) {
    await tasks.api("PATCH", "", { permissions: { read } });
    await shows(list, read[0] ? { a: { n: 1 }, b: {} } : { b: {} });
  }
  await away(phone, list, () => node.restore(backup));
  let offered;
  list.onRestored((lost) => (offered = byID(lost)));
  assert.deepEqual(offered, { a: { n: 1 } });
});

test("a right on the record is enough to put it back, also without a stream of it", async () => {
  const tasks = await collection(alice, {}, { read: [bob.id] });
  await tasks.put("a", { n: 1 }, { write: [bob.id] });
  const phone = await device(bob);
  const backup = await node.backup();
  await tasks.patch("a", { n: 2 });
  const [lost] = (await follow(phone.q, tasks.path)).records;
  await phone.reload();
  const others = await follow(phone.q, tasks.path, { where: { id: "b" } });
  await away(phone, others, () => node.restore(backup));
  await others.create(lost, "a");
  await settled(others);
  assert.deepEqual([refusals(others), await tasks.stored()], [[], { a: { n: 2 } }]);
});

for (const how of ["deleted", "withdrawn"]) {
  test(`an edit is not laid over a record that the whole list has shown as ${how}`, async () => {
    const tasks = await collection(alice);
    for (const id of ["a", "b"]) await tasks.put(id, { n: 1 }, { read: [bob.id] });
    const phone = await device(bob);
    const others = await follow(phone.q, tasks.path, { where: { n: 2 } });
    await others.update("a", { n: 2 });
    await becomes(() => refusals(others), [["a", 403, { n: 2 }]]);
    await follow(phone.q, tasks.path, { where: { n: 1 } });
    await phone.reload(); // that filter still claims the record, but nobody follows it
    if (how === "deleted") await tasks.remove("a");
    const all = await follow(phone.q, tasks.path);
    if (how === "withdrawn") await tasks.put("a", { n: 1 }, { read: [] });
    await shows(all, { b: { n: 1 } });
    await phone.reload();
    await shows(await follow(phone.q, tasks.path, { where: { n: 2 } }), {});
  });
}

for (const [kind, keys] of Object.entries(LISTS)) {
  test(`an object that is removed and filled again keeps no old member, ${kind}`, async () => {
    const tasks = await collection(alice, { a: { at: { x: 1 } } }, { read: [bob.id] });
    const phone = await device(bob);
    const list = await follow(phone.q, tasks.path, { keys });
    await list.update("a", { at: null });
    await settled(list);
    await list.update("a", { at: { y: { mine: 2 } } });
    await becomes(() => refusals(list), [["a", 403, { at: { y: { mine: 2 } } }]]);
    await tasks.patch("a", { n: 3, at: { y: { theirs: 3 }, z: 3 } });
    await shows(list, { a: { n: 3, at: { y: { mine: 2 } }, pending: true } });
    // The device does not hear of this version before it sends the edit.
    await phone.reload();
    await tasks.patch("a", { n: 4, at: { unseen: 4 } });
    await tasks.api("PATCH", "", { permissions: { write: [bob.id] } });
    phone.q.list(tasks.path, { keys }).records; // it has its keys, but no stream
    await (await until("it is read", async () => (await phone.q.unsent())[0])).retry();
    await becomes(() => opened(tasks), { a: { n: 4, at: { y: { mine: 2 } } } });
  });
}

/** Returns a list with a refused edit, which removes the required object `at`. */
async function withRefusedRemoval(options) {
  const made = await usual(alice, { a: { at: { x: 1 } } }, options);
  await made.tasks.require({ required: ["at"] });
  await made.list.update("a", { at: null });
  await becomes(() => refusals(made.list), [["a", 400, { at: null }]]);
  return made;
}

test("a joined edit does not block the queue when a disk is set back", async () => {
  const other = await collection(alice);
  const { tasks, phone, list } = await withRefusedRemoval();
  const copy = await node.copyDisk();
  await other.fill(numbered(10));
  await tasks.patch("a", { n: 2 });
  await becomes(() => list.records[0].n, 2);
  phone.offline();
  await list.update("a", { at: { y: 2 } });
  await phone.reload();
  await node.setBack(copy);
  phone.online();
  await (await follow(phone.q, other.path)).create({}, "later");
  await becomes(() => other.stored(), { later: {} });
});

/** Returns a storage that has no room for values of 50,000 characters. */
function smallStorage() {
  const inner = memoryStorage();
  const write = async (changes, ...rest) => {
    const fits = changes.put.every(([, value]) => value.length < 50_000);
    if (fits) return inner.write(changes, ...rest);
    throw new DOMException("The disk is full", "QuotaExceededError");
  };
  return { ...inner, write };
}

test("an encrypted edit is refused when the server's version does not fit", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const phone = await device(alice, { storage: smallStorage() });
  const list = await follow(phone.q, tasks.path, { keys: boxes });
  const text = "x".repeat(100_000);
  await tasks.patch("a", { text });
  await becomes(() => list.state, "storage-full");
  await list.update("a", { n: 2 });
  await list.create({}, "later");
  await becomes(() => opened(tasks), { a: { n: 1, text }, later: {} });
  await becomes(() => refusals(list), [["a", 412, { n: 2 }]]);
});

for (const which of ["a joined edit", "a conflict"]) {
  test(`${which} does not block the queue when the server's version does not fit`, async () => {
    const { tasks, list } = await withRefusedRemoval({ storage: smallStorage() });
    const { last_modified } = (await tasks.patch("a", { text: "x".repeat(100_000) })).data;
    await becomes(() => list.state, "storage-full");
    if (which === "a conflict") await list.update("a", { n: 1 }, { ifUnmodified: 5 });
    else await list.update("a", { at: { y: 2 } });
    await list.create({ at: {} }, "later");
    await becomes(async () => Object.keys(await tasks.stored()).sort(), ["a", "later"]);
    const other = () => list.unsent.at(-1).error.details.existing;
    await becomes(other, { id: "a", last_modified });
  });
}

for (const [more, left] of [
  [{}, { x: 1 }],
  [{ y: 2 }, { x: 1, y: 2 }],
]) {
  test(`to discard a field of a joined edit leaves ${JSON.stringify(left)}`, async () => {
    const { tasks, list } = await withRefusedRemoval();
    await tasks.require({ properties: { at: { properties: { x: { type: "number" } } } } });
    await list.update("a", { at: { x: "one", ...more } });
    await becomes(() => refusals(list), [["a", 400, { at: { x: "one", ...more } }]]);
    await list.unsent[0].discard("at.x");
    await settled(list);
    assert.deepEqual([refusals(list), await tasks.stored()], [[], { a: { at: left } }]);
  });
}

test("a refused add does not remove an object", async () => {
  const { tasks, list } = await usual(alice, { a: { votes: { bob: true } } });
  await list.add("a", { votes: 1 });
  await settled(list);
  assert.deepEqual(refusals(list), [["a", 400, { votes: 1 }]]);
  await list.update("a", { votes: { alice: true } });
  await settled(list);
  assert.deepEqual(await tasks.stored(), { a: { votes: { bob: true, alice: true } } });
});

test("what a member has sealed is checked, whatever its last_modified", async () => {
  const tasks = await collection(alice, { good: { box: "{}" } });
  const box = `{"n":${"[".repeat(20_000)}${"]".repeat(20_000)}}`;
  await tasks.put("bad", { box, last_modified: 0 });
  await shows(await follow((await device(alice)).q, tasks.path, { keys: boxes }), { good: {} });
});

test("a lost version is offered in a filter into which an edit brings it", async () => {
  const tasks = await collection(alice);
  const phone = await device(alice);
  const backup = await node.backup();
  const all = await follow(phone.q, tasks.path);
  await all.update("a", { done: false });
  await becomes(() => refusals(all), [["a", 404, { done: false }]]);
  await tasks.put("a", { done: true, n: 2 });
  await shows(all, { a: { done: false, n: 2, pending: true } });
  await phone.reload(); // the whole list still claims the record, but nobody follows it
  const list = await follow(phone.q, tasks.path, { where: { done: false } });
  await away(phone, list, () => node.restore(backup));
  let offered;
  list.onRestored((lost) => (offered = byID(lost)));
  assert.deepEqual(offered, { a: { done: false, n: 2 } });
});

test("a version from a conflict is only offered if the backup lacks it", async () => {
  const tasks = await collection(alice, { kept: { n: 1 } });
  await tasks.require({ properties: { n: { maximum: 1 } } });
  const backup = await node.backup();
  await tasks.put("lost", { n: 1 });
  const phone = await device(alice);
  const same = async (_, data) => data;
  const keys = { seal: same, open: same }; // the device merges, so it learns from a conflict
  for (const id of ["kept", "lost"]) await phone.q.list(tasks.path, { keys }).update(id, { n: 2 });
  await becomes(async () => (await phone.q.unsent()).map(({ error }) => error.status), [400, 400]);
  await node.restore(backup);
  await tasks.patch("kept", { n: 0 });
  const all = await follow(phone.q, tasks.path, { keys });
  let offered;
  all.onRestored((lost) => (offered = lost.map(({ id }) => id)));
  await becomes(() => offered, ["lost"]);
});

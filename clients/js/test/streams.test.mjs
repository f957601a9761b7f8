// A list that says `live` has what a GET gives, whatever other lists and the network do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  away,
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
const open = { where: { done: false } };

/** Follows a list until it is live, and closes the page. So the device has a copy that gets old. */
async function visit(phone, path, options) {
  await follow(phone.q, path, options);
  await phone.reload();
}

/** Returns a promise of the records that a list shows when it next says `live`. */
function whenLive(list) {
  let first;
  list.subscribe(() => (first ??= list.state === "live" ? byID(list.records) : undefined));
  return until("the list is live", () => first);
}

test("a record moves from one filter to another, also offline", async () => {
  const tasks = await collection(alice);
  const phone = await device(alice);
  const column = (column) => follow(phone.q, tasks.path, { where: { column } });
  const lists = { 1: await column("1"), 2: await column("2") };
  for (const [column, other] of ["12", "21", "12"]) {
    await tasks.put("a", { column });
    await shows(lists[column], { a: { column } });
    await shows(lists[other], {});
  }
  phone.offline();
  await lists[1].update("a", { column: "2" });
  await shows(lists[2], { a: { column: "2", pending: true } });
  await shows(lists[1], {});
});

test("a filter on a field with an odd name works or is refused, and spoils no other list", async () => {
  const names = ["due-day", "in_stock", "min_age", "_sort", "a b", "größe"];
  const records = { a: Object.fromEntries(names.map((name) => [name, "x"])), b: {} };
  const tasks = await collection(alice, records);
  const phone = await device(alice);
  await visit(phone, tasks.path);
  for (const name of names) {
    const found = await follow(phone.q, tasks.path, { where: { [name]: "x" } }).catch(
      (error) => error,
    );
    if (found.status !== 400) assert.deepEqual(byID(found.records), { a: records.a }, name);
  }
  assert.deepEqual(await whenLive((await phone.reload()).list(tasks.path)), records);
});

for (const [what, last, expected] of [
  ["is deleted", (tasks) => tasks.remove("b"), { a: { done: false } }],
  ["leaves the filter", (tasks) => tasks.patch("b", { done: true }), { a: { done: false } }],
]) {
  test(`a list that is closed in a replay leaves no record behind that ${what} later`, async () => {
    const tasks = await collection(alice, { a: { done: false } });
    const phone = await device(alice);
    await visit(phone, tasks.path);
    await tasks.put("b", { done: false });
    await tasks.put("between", { done: true });
    await last(tasks);
    await visit(phone, tasks.path, open);
    phone.line.onMessage = async () => {
      if (phone.line.messages.at(-1)?.data?.data?.id === "between") await new Promise(() => {});
    };
    const all = phone.q.list(tasks.path);
    all.subscribe(() => {});
    await until("a part of the replay is stored", () => byID(all.records).between);
    phone.line.onMessage = undefined;
    assert.deepEqual(await whenLive((await phone.reload()).list(tasks.path, open)), expected);
  });
}

test("a record that leaves a filter stays in the local copy of the whole list", async () => {
  const tasks = await collection(alice, { a: { done: false }, b: { done: false } });
  const phone = await device(alice);
  await visit(phone, tasks.path);
  const todo = await follow(phone.q, tasks.path, open);
  await tasks.patch("a", { done: true });
  await shows(todo, { b: { done: false } });
  phone.offline();
  const all = phone.q.list(tasks.path);
  all.subscribe(() => {});
  await becomes(() => all.records.map(({ id }) => id), ["a", "b"]);
  assert.deepEqual(byID(todo.records), { b: { done: false } });
  phone.online();
  assert.deepEqual(await whenLive(all), { a: { done: true }, b: { done: false } });
});

test("a new filter does not show old rows of another list as live", async () => {
  const tasks = await collection(alice, { deleted: { done: false }, ticked: { done: false } });
  const phone = await device(alice);
  await visit(phone, tasks.path);
  await tasks.remove("deleted");
  await tasks.patch("ticked", { done: true });
  assert.deepEqual(await whenLive(phone.q.list(tasks.path, open)), {});
});

test("a filter goes on when the whole list is closed", async () => {
  const tasks = await collection(alice, { a: { done: false } });
  const phone = await device(alice);
  const first = phone.q;
  await follow(first, tasks.path);
  const todo = await follow(await phone.tab(), tasks.path, open);
  first.close();
  await tasks.remove("a");
  await tasks.put("b", { done: false });
  await shows(todo, { b: { done: false } });
  await settled(todo);
});

test("`live` is told only after the missed changes, in each tab", async () => {
  const { tasks, phone, list } = await usual(alice, { gone: { done: false } });
  const lists = [list, await follow(await phone.tab(), tasks.path, open)];
  const records = numbered(20, { done: false });
  phone.offline();
  await becomes(() => lists.map(({ state }) => state), ["offline", "offline"]);
  await tasks.fill(records);
  await tasks.remove("gone");
  phone.line.onMessage = () => sleep(10);
  const first = Promise.all(lists.map(whenLive));
  phone.online();
  assert.deepEqual(await first, [records, records]);
});

test("a list that is subscribed to again is not `live` with what it had", async () => {
  const tasks = await collection(alice);
  const phone = await device(alice);
  const list = phone.q.list(tasks.path);
  const stop = list.subscribe(() => {});
  await settled(list);
  stop();
  await until("the list is not followed", () => list.state !== "live");
  await tasks.put("a", {});
  await shows(await follow(phone.q, tasks.path), { a: {} });
});

test("a snapshot goes on where the line broke, and misses no change", async () => {
  const tasks = await collection(alice, numbered(300));
  const phone = await device(alice);
  let count = 0;
  phone.line.onMessage = async () => {
    if (++count % 120) return;
    await tasks.patch("r000", { count });
    await tasks.remove(`r${count}`);
    await tasks.put(`a${count}`, {});
    setTimeout(() => phone.online(), 50);
    return "cut";
  };
  assert.deepEqual(await whenLive(phone.q.list(tasks.path)), await tasks.stored());
  assert.ok(count > 240);
});

test("lists without a subscriber take none of the 100 places", async () => {
  const tasks = await collection(alice, { a: { day: 100 } });
  const { q } = await device(alice);
  await Promise.all(Array.from({ length: 100 }, (_, day) => q.list(`day${day}`).create({ day })));
  for (let day = 0; day < 100; day++) {
    assert.deepEqual(q.list(tasks.path, { where: { day } }).records, []);
    q.list(tasks.path, { where: { week: day } }).subscribe(() => {})();
  }
  await shows(await follow(q, tasks.path, { where: { day: 100 } }), { a: { day: 100 } });
});

test("an answer shows although no stream works", async () => {
  const { phone, list } = await usual(alice, { a: { n: 1 } });
  phone.line.onMessage = () => new Promise(() => {});
  await list.update("a", { n: 2 });
  await shows(list, { a: { n: 2 } });
});

const isStream = ({ url, headers }) => url.endsWith("/live") && /event-stream/.test(headers.accept);

for (const [way, onRequest] of Object.entries({
  "event streams": undefined,
  "polling, if a proxy refuses event streams": (request) => isStream(request) && { status: 403 },
  "polling, if a proxy holds event streams back": (request) =>
    isStream(request) && new Promise(() => {}),
})) {
  test(`without WebSockets it reads by ${way}`, async () => {
    const [tasks, other] = [await collection(alice, { a: {} }), await collection(alice, { x: {} })];
    const phone = await device(undefined);
    Object.assign(phone.line, { sockets: false, onRequest });
    await phone.q.signInWithToken(alice.token);
    const list = phone.q.list(tasks.path);
    assert.deepEqual(await whenLive(list), { a: {} });
    assert.deepEqual(await whenLive(phone.q.list(other.path)), { x: {} });
    await tasks.put("b", {});
    await shows(list, { a: {}, b: {} });
    assert.ok(
      isStream(phone.line.requests.findLast(({ url }) => url.endsWith("/live"))) === !onRequest,
    );
    if (way.includes("holds")) return; // the wait for an event stream would come once more
    await away(phone, list, () => tasks.remove("a"));
    assert.deepEqual(byID(list.records), { b: {} });
  });
}

test("lists beyond the limit wait for a place", async () => {
  const tasks = await collection(alice);
  const { q } = await device(alice);
  const lists = Array.from({ length: 410 }, (_, n) => q.list(tasks.path, { where: { n } }));
  const stops = lists.map((list) => list.subscribe(() => {}));
  const count = (state) => lists.filter((list) => list.state === state).length;
  await becomes(() => [count("live"), count("cached")], [400, 10]);
  for (const stop of stops.slice(0, 10)) stop();
  await becomes(() => lists.slice(10).every(({ state }) => state === "live"), true);
});

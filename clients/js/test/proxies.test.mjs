// An answer that is not quinto's decides nothing, and stops only what it is about.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  becomes,
  collection,
  follow,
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

for (const [how, verdict] of Object.entries({
  "answers 403": { status: 403, body: "<h1>Blocked" },
  "answers 200 with a page": { status: 200, body: "<h1>Request rejected" },
  "answers 406 with JSON": { status: 406, body: '{"code":406,"message":"Blocked"}' },
  "breaks the connection": "drop",
})) {
  test(`a firewall that ${how} for one text stops only that edit`, async () => {
    const { tasks, phone, list } = await usual(alice);
    const other = await collection(alice);
    phone.line.onRequest = ({ body }) => body.includes("<script") && verdict;
    await Promise.all([
      list.create({ title: "Before" }, "a"),
      list.create({ title: "How to use <script>" }, "b"),
      phone.q.list(other.path).create({ title: "Milk" }, "c"),
    ]);
    // Each call ends a pause between two tries.
    await becomes(() => (phone.online(), other.stored()), { c: { title: "Milk" } });
    await settled(list);
    assert.deepEqual(
      list.unsent.map(({ id }) => id),
      ["b"],
    );
    await list.update("b", { title: "How to use scripts" });
    await becomes(tasks.stored, { a: { title: "Before" }, b: { title: "How to use scripts" } });
  });
}

for (const [what, verdict] of Object.entries({
  "a hotel's page": { status: 200, body: "<h1>Welcome" },
  "an empty success": { status: 200, body: "{}" },
  "a proxy's 401": { status: 401, body: "<h1>Sign in to the network" },
  "a proxy's 401 with JSON": { status: 401, body: '{"code":401,"message":"Unauthorized"}' },
  "a proxy's 403": { status: 403, body: "<h1>Forbidden" },
  "a proxy's 404": { status: 404, body: "Gone" },
})) {
  test(`${what} for all requests is like no network`, async () => {
    const { tasks, phone, list } = await usual(alice, { a: { n: 1 }, b: {} });
    Object.assign(phone.line, { sockets: false, requests: [], onRequest: () => verdict }).cut();
    await list.update("a", { n: 2 });
    await list.remove("b");
    const tries = () => phone.line.requests.filter(({ url }) => url.endsWith("/batch")).length;
    await until("it has tried often", () => (phone.online(), tries() > 8));
    assert.deepEqual([phone.q.user?.name, list.pending, list.unsent], ["alice", 2, []]);
    assert.match(list.state, /offline|cached/);
    Object.assign(phone.line, { sockets: true, onRequest: undefined });
    phone.online();
    await shows(list, { a: { n: 2 } });
    assert.deepEqual([await tasks.stored(), list.unsent], [{ a: { n: 2 } }, []]);
  });
}

test("a proxy's 401 to another request does not sign the user out", async () => {
  const { tasks, phone } = await usual(alice);
  phone.line.onRequest = () => phone.line.requests.length < 2 && { status: 401, body: "<h1>Who?" };
  phone.line.requests = [];
  await phone.q.sessions().catch(() => {});
  assert.equal((await phone.reload()).user?.name, "alice");
  await follow(phone.q, tasks.path);
});

test("an edit that was done is not done again when its answer is lost several times", async () => {
  const { tasks, phone, list } = await usual(alice);
  let left = 4;
  phone.line.onRequest = ({ body }) => body.includes("Milk") && left-- > 0 && "lose";
  await Promise.all([list.create({ title: "Milk" }, "a"), list.create({ title: "Tea" }, "b")]);
  await until("the edits are answered", () => (phone.online(), !list.pending));
  assert.deepEqual([Object.keys(await tasks.stored()).length, list.unsent], [2, []]);
});

test("a poll that comes back empty is repeated only after a pause", async () => {
  const { phone, list } = await usual(alice, {}, { transports: ["polling"] });
  let polls = 0;
  phone.line.onRequest = ({ url }) =>
    url.endsWith("/live") && ++polls && { status: 200, body: '{"data":[]}' };
  phone.online();
  await becomes(() => list.state, "offline");
  assert.ok(polls < 10, `${polls} polls`);
});

test("a firewall that blocks one list stops only the edits of that list", async () => {
  const { tasks, phone, list } = await usual(alice);
  const other = await collection(alice);
  phone.line.onRequest = ({ body }) => body.includes(other.uri) && { status: 403, body: "<h1>No" };
  const blocked = phone.q.list(other.path);
  await Promise.all([list.create({}, "a"), blocked.create({}, "b"), list.create({}, "c")]);
  await becomes(tasks.stored, { a: {}, c: {} });
  assert.deepEqual(refusals({ unsent: await phone.q.unsent() }), [["b", 403, {}]]);
});

for (const nodes of [2, 3]) {
  test(`a balancer that takes turns among ${nodes} nodes, one broken, refuses no edit`, async () => {
    for (let first = 0; first < nodes; first++) {
      const { tasks, phone, list } = await usual(alice);
      let turn = first;
      phone.line.onRequest = () => turn++ % nodes === 0 && { status: 404, body: "<h1>Not found" };
      await list.create({}, "a");
      await settled(list);
      assert.deepEqual([refusals(list), await tasks.stored()], [[], { a: {} }]);
    }
  });
}

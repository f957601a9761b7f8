// Short sequences in which the test against the model (see ./model) has found a bug.
import assert from "node:assert/strict";
import { test } from "node:test";
import { becomes, collection, device, follow, refusals, settled, shows } from "./harness.mjs";
import { start, until, user, usual } from "./harness.mjs";

await start();
const alice = await user("alice");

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

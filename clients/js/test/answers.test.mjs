// What the answers of a real node mean for the edits of a batch.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { away, becomes, byID, collection, device, follow, refusals, settled } from "./harness.mjs";
import { start, until, user, usual } from "./harness.mjs";

/** The gatekeeper refuses all changes with this status, while it is set, and orphans. */
let forced;
const gate = createServer(async (asked, answer) => {
  const question = await text(asked);
  if (question.includes("poison")) return answer.writeHead(500).end();
  const [, parent] = /"parent":"(.*?)"/.exec(question) ?? [];
  const missing =
    parent &&
    (await alice.api("GET", parent).then(
      () => undefined,
      () => 400,
    ));
  answer.writeHead(forced ?? missing ?? 200).end();
});
await once(gate.listen(0, "127.0.0.1"), "listening");
after(() => gate.close().closeAllConnections());

await start({
  "kinto.event_listeners": "gate",
  "kinto.event_listeners.gate.use": "quinto.gatekeeper",
  "kinto.event_listeners.gate.url": `http://127.0.0.1:${gate.address().port}/`,
  "kinto.event_listeners.gate.secret": `whsec_${btoa("a secret of the gatekeeper")}`,
  "kinto.event_listeners.gate.resources": "record",
  "kinto.retry_after_seconds": 1,
});
const alice = await user("alice");

test("of several edits of a record in one batch, the last answer counts", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  phone.line.onMessage = ({ event }) =>
    event === "change" && until("answered", () => !list.pending);
  await away(phone, list, async () => {
    await list.update("a", { n: 1 });
    await list.update("a", { m: 2 });
    await list.create({}, "b");
    await list.remove("b");
  });
  assert.deepEqual(byID(list.records), { a: { n: 1, m: 2 } });
  assert.deepEqual(await tasks.stored(), { a: { n: 1, m: 2 } });
});

test("edits that go again after a failed transaction may still have been done", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  phone.offline();
  await Promise.all([list.remove("a"), list.create({}, "b"), list.update("b", { n: 1 })]);
  phone.line.onRequest = ({ body }) => {
    if (!body.includes("DELETE")) return;
    phone.line.onRequest = () => "drop";
    return "lose";
  };
  await becomes(() => (phone.online(), tasks.stored()), { b: { n: 1 } });
  await tasks.remove("b");
  phone.line.onRequest = ({ headers }) => {
    if (headers["idempotency-key"]) headers["idempotency-key"] += "-forgotten";
  };
  phone.online();
  await settled(list);
  assert.deepEqual(await tasks.stored(), {});
  assert.deepEqual(
    refusals(list).map(([id, status]) => [id, status]),
    [["b", 409]],
  );
});

test("taking back a new record of unknown outcome does not delete somebody else's", async () => {
  const { tasks, phone, list } = await usual(alice);
  phone.line.onRequest = ({ body }) => {
    if (!body.includes("PUT")) return;
    phone.line.onRequest = () => "drop";
    return "lose";
  };
  await list.create({ text: "mine" }, "a");
  await becomes(tasks.stored, { a: { text: "mine" } });
  await tasks.remove("a");
  phone.line.onRequest = ({ headers }) => {
    if (headers["idempotency-key"]) headers["idempotency-key"] += "-forgotten";
  };
  phone.online();
  await becomes(() => refusals(list), [["a", 409, { text: "mine" }]]);
  await tasks.put("a", { text: "theirs" });
  await list.remove("a");
  await settled(list);
  assert.deepEqual(await tasks.stored(), { a: { text: "theirs" } });
  assert.equal(list.unsent[0].error.details.existing.text, "theirs");
  await list.unsent[0].retry();
  await becomes(tasks.stored, {});
});

for (const status of [401, 404, 412]) {
  test(`a gatekeeper's ${status} is a refusal, and says nothing about the record`, async (t) => {
    const records = { a: { n: 1 }, b: { n: 1 }, c: { n: 1 } };
    const { tasks, list } = await usual(alice, records);
    forced = status;
    t.after(() => (forced = undefined));
    await list.remove("a");
    await list.update("b", { n: 2 });
    await list.attach("c", new File(["text"], "c.txt"));
    await settled(list);
    const refused = refusals(list).map(([id, status]) => [id, status]);
    assert.deepEqual(
      refused.sort(),
      ["a", "b", "c"].map((id) => [id, status]),
    );
    for (const edit of [...list.unsent]) await edit.discard();
    assert.deepEqual([byID(list.records), await tasks.stored()], [records, records]);
  });
}

test("after its session has ended, a device does not write as a stranger", async () => {
  const tasks = await collection(alice, {}, { write: ["system.Everyone"] });
  const bob = await user("bob");
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  phone.offline();
  await list.create({}, "a");
  await bob.api("DELETE", "/sessions/current");
  phone.online();
  await until("it is noticed", async () => list.state === "signed-out" || !list.pending);
  assert.deepEqual([await tasks.stored(), list.pending], [{}, 1]);
});

test("a gatekeeper finds the record that an edit refers to, in any list", async () => {
  const { tasks, phone, list } = await usual(alice);
  const other = await collection(alice);
  const comments = await follow(phone.q, other.path);
  await away(phone, list, async () => {
    for (const id of ["a", "b", "c"]) {
      const parent = `${tasks.uri}/records/${id}`;
      await list.create({}, id);
      await (id === "b" ? list : comments).create({ parent });
    }
  });
  await settled(comments);
  assert.deepEqual([await phone.q.unsent(), comments.records.length], [[], 2]);
});

test("an edit on which a gatekeeper crashes is given up after 20 pauses at most", async () => {
  const { tasks, phone, list } = await usual(alice);
  let tries = 0;
  phone.line.onRequest = ({ body }) => void (tries += body.includes("poison"));
  await Promise.all([list.create({ text: "poison" }, "a"), list.create({}, "b")]);
  await becomes(tasks.stored, { b: {} });
  assert.deepEqual(refusals(list), [["a", 503, { text: "poison" }]]);
  assert.ok(tries <= 21, `${tries} tries`);
});

test("edits wait while a gatekeeper is restarted", async (t) => {
  const { tasks, phone, list } = await usual(alice);
  let tries = 0;
  forced = 502;
  t.after(() => (forced = undefined));
  phone.line.onRequest = ({ body }) => void (body.includes("Milk") && ++tries > 6 && (forced = 204));
  await Promise.all([list.create({ text: "Milk" }, "a"), list.create({}, "b")]);
  await settled(list);
  assert.deepEqual([await tasks.stored(), list.unsent], [{ a: { text: "Milk" }, b: {} }, []]);
});

test("a nested field of a refused edit can be dropped alone", async () => {
  const { tasks, list } = await usual(alice, { a: {} });
  await list.update("a", { place: { parent: `${tasks.uri}/records/none`, room: 7 } });
  await settled(list);
  await list.unsent[0].discard("place.parent");
  await becomes(tasks.stored, { a: { place: { room: 7 } } });
});

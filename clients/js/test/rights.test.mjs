// A list shows what its user may read now, and nothing of another user.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  away,
  becomes,
  byID,
  collection,
  device,
  follow,
  password,
  settled,
  shows,
  start,
  user,
} from "./harness.mjs";

await start();
const [alice, bob] = [await user("alice"), await user("bob")];

/** Returns a collection in which Bob reads the record "his", and ways to give or take more. */
async function stage() {
  const tasks = await collection(alice, { plain: { n: 1 } });
  const team = `${tasks.bucket}/groups/team`;
  await alice.api("PUT", team, { data: { members: [] } });
  await tasks.put("his", { n: 1 }, { read: [bob.id] });
  await tasks.put("teams", { n: 1 }, { read: [team] });
  const readers = (uri) => (read) => alice.api("PATCH", uri, { permissions: { read } });
  const ways = {
    "the collection": readers(tasks.uri),
    "the bucket": readers(tasks.bucket),
    "a record": readers(`${tasks.uri}/records/plain`),
    "a group": (members) => alice.api("PUT", team, { data: { members } }),
    "all users": (who) => readers(tasks.uri)(who.map(() => "system.Authenticated")),
  };
  const readable = async () => byID((await bob.api("GET", `${tasks.uri}/records`)).data);
  return { tasks, team, ways, readable };
}

for (const way of ["the collection", "the bucket", "a record", "a group", "all users"]) {
  test(`a right through ${way} comes while the device is offline, and goes while it is closed`, async () => {
    const { tasks, ways, readable } = await stage();
    const phone = await device(bob);
    const list = await follow(phone.q, tasks.path);
    await away(phone, list, () => ways[way]([bob.id]));
    assert.ok(list.records.length > 1);
    assert.deepEqual(byID(list.records), await readable());
    phone.offline();
    await ways[way]([]);
    await phone.reload();
    phone.online();
    for (const where of [{ n: 1 }, undefined]) {
      const { records } = await follow(phone.q, tasks.path, { where });
      assert.deepEqual(byID(records), { his: { n: 1 } });
    }
  });
}

test("a group that is deleted while the device is away takes its records with it", async () => {
  const { tasks, team, ways } = await stage();
  await ways["a group"]([bob.id]);
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  await away(phone, list, () => alice.api("DELETE", team));
  assert.deepEqual(Object.keys(byID(list.records)), ["his"]);
});

test("the rights of others cost no new snapshot", async () => {
  const { tasks, ways } = await stage();
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  await away(phone, list, async () => {
    phone.line.messages = [];
    for (const way of ["the collection", "the bucket", "a group"])
      await ways[way](["account:carol"]);
  });
  assert.deepEqual(
    phone.line.messages.filter(({ event }) => /reset|snapshot/.test(event)),
    [],
  );
});

test("a list that was refused comes back with what has changed meanwhile", async () => {
  const tasks = await collection(alice, { gone: {}, kept: {} }, { read: [bob.id] });
  const phone = await device(bob);
  const list = await follow(phone.q, tasks.path);
  await tasks.api("PATCH", "", { permissions: { read: [] } });
  await becomes(() => list.state, "refused");
  await tasks.remove("gone");
  await tasks.api("PATCH", "", { permissions: { read: [bob.id] } });
  phone.online();
  await settled(list);
  assert.deepEqual(byID(list.records), { kept: {} });
});

for (const [how, leave] of Object.entries({
  "signs out": (q) => q.signOut({ discard: true }),
  "stays signed in": () => {},
})) {
  test(`no list shows anything of the last user, who ${how}, to the next`, async () => {
    const tasks = await collection(alice, { a: { n: "secret" } });
    await tasks.require({ properties: { n: { type: "number" } } });
    const phone = await device();
    const [one, two] = [phone.q, await phone.tab()];
    await one.signIn("alice", password);
    await becomes(() => two.user?.name, "alice");
    const [idle, own] = [one.list(tasks.path), one.list("secrets")];
    const stop = idle.subscribe(() => {});
    await idle.create({ n: "refused secret" }, "b");
    await own.create({ n: "own secret" });
    await settled(idle);
    const lists = [idle, own, await follow(two, tasks.path), await follow(two, "secrets")];
    stop();

    const shown = new Set();
    const look = (q, ...lists) => {
      if (q.user?.name === "alice") return;
      for (const { records, unsent, pending } of lists) {
        shown.add(JSON.stringify([records, unsent.map(({ data }) => data), pending]));
      }
    };
    one.subscribe(() => look(one, idle, own));
    two.subscribe(() => look(two, ...lists.slice(2)));
    for (const list of lists.slice(2)) list.subscribe(() => look(two, list));
    await leave(one);
    await one.signInWithToken(bob.token);
    await becomes(
      () => [two.user?.name, lists[2].state, lists[3].state],
      ["bob", "refused", "live"],
    );
    look(one, idle, own);
    assert.deepEqual([...shown, await one.unsent()], ["[[],[],0]", []]);
  });
}

test("a refused edit of the last user cannot be sent as the next", async () => {
  const tasks = await collection(alice, {}, { write: [bob.id] });
  await tasks.require({ required: ["due"] });
  const { q } = await device(alice);
  const list = await follow(q, tasks.path);
  await list.create({ by: "alice" }, "a");
  await settled(list);
  const [{ retry }] = list.unsent;
  await q.signInWithToken(bob.token);
  await tasks.require({});
  await retry().catch(() => {});
  await list.create({ by: "bob" }, "b");
  await shows(list, { b: { by: "bob" } });
  assert.deepEqual(await tasks.stored(), { b: { by: "bob" } });
});

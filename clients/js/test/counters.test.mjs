// Additions count once, whatever happens to the network. Editors meet the rules of a list.
import assert from "node:assert/strict";
import { test } from "node:test";
import { becomes, collection, device, follow, settled, shows, start, user } from "./harness.mjs";

await start();
const [alice, bob] = [await user("alice"), await user("bob")];

test("10,000 additions sum exactly, some offline and some with lost answers", async () => {
  const tasks = await collection(alice, { a: { n: 5 } }, { "record:write": [bob.id] });
  let [batches, lost] = [0, 0];
  const lossy = async (url, options) => {
    const answer = await fetch(url, options);
    if (!String(options?.body).includes('"add"') || batches++ % 3) return answer;
    lost++;
    throw new TypeError("lost");
  };
  const devices = [await device(alice, { fetch: lossy }), await device(bob, { fetch: lossy })];
  await Promise.all(devices.map(async (one) => {
    const list = await follow(one.q, tasks.path);
    for (let round = 0; round < 100; round++) {
      if (round % 20 === 5) one.offline();
      if (round % 20 === 10) one.online();
      await Promise.all(Array.from({ length: 50 }, (_, i) => list.add("a", i ? { n: 1 } : { n: 1, m: -2 })));
    }
    await settled(list);
    await shows(list, { a: { n: 10_005, m: -400 } });
  }));
  assert.deepEqual(await tasks.stored(), { a: { n: 10_005, m: -400 } });
  assert.ok(lost > 1);
});

test("an addition shows at once, keeps its order, and survives a reload", async () => {
  const tasks = await collection(alice);
  const phone = await device(alice);
  const list = await follow(phone.q, tasks.path);
  phone.offline();
  await list.create({ n: 1 }, "a");
  await list.add("a", { n: 2 });
  await list.update("a", { n: 10 });
  await list.add("a", { n: 3 });
  await list.add("a", { n: 4 });
  await shows(list, { a: { n: 17, pending: true } });
  await assert.rejects(list.add("a", { n: "1" }), { status: 400 });
  await phone.reload();
  phone.online();
  await becomes(tasks.stored, { a: { n: 17 } });
});

test("a refused addition holds back no other", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  await tasks.api("PATCH", "", { data: { quinto: { rules: { check: [{ if: "new.n >= 0", else: "Too few." }] } } } });
  const list = await follow((await device(alice)).q, tasks.path);
  await list.add("a", { n: -3 });
  await becomes(() => list.unsent[0]?.error.message, "Too few.");
  await list.add("a", { n: 5 });
  await becomes(tasks.stored, { a: { n: 6 } });
  await list.unsent[0].retry();
  await becomes(tasks.stored, { a: { n: 3 } });
  await list.add("a", { n: -9 });
  await becomes(() => list.unsent[0]?.kind, "add");
  await list.update("a", { n: 2 });
  await shows(list, { a: { n: 2 } });
});

test("the right to edit is given and taken, and does not allow sharing", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const [{ q: hers }, { q: his }] = [await device(alice), await device(bob)];
  await hers.share(tasks.path, "bob", "edit");
  assert.equal((await his.shared()).find(({ path }) => path === tasks.path).right, "edit");
  const list = await follow(his, tasks.path);
  await list.update("a", { n: 2 });
  await becomes(tasks.stored, { a: { n: 2 } });
  await assert.rejects(his.share(tasks.path, "system.Everyone", "read"), { status: 403 });
  await hers.share(tasks.path, "bob", null);
  await becomes(() => list.state, "refused");
});

// quinto/kinto with the real kinto.js. Each loss is first shown without the guard.
import assert from "node:assert/strict";
import { family, sees } from "./family.mjs";

/** Loads kinto.js. In the tab, `collection(name)` then returns a local copy of the list. */
async function withKinto(tab) {
  await tab.addScriptTag({ path: `${process.env.NODE_PATH}/kinto/dist/kinto.min.js` });
  await tab.evaluate(async () => {
    window.guard = (await import("/kinto.js")).guard;
    window.collection = (dbName = crypto.randomUUID()) =>
      new Kinto.default({
        remote: q.nodes[0],
        bucket: path.split("/")[0],
        headers: { Authorization: `Bearer ${q.token}` },
        adapterOptions: { dbName },
      }).collection("tasks");
  });
  return tab;
}

async function typedDuringSync(world) {
  const tab = await withKinto(await (await family(world)).join("alice"));
  const rounds = world.small ? 3 : 40;
  const countLosses = async ([guarded, rounds]) => {
    const c = guarded ? guard(collection()) : collection();
    const { id } = (await c.create({})).data;
    let lost = 0;
    for (let i = 0; i < rounds; i++) {
      const strategy = ["client_wins", "server_wins", "manual"][i % 3];
      await c.update({ id, title: `early ${i}` });
      window.beforeAnswer = () => c.update({ id, title: `late ${i}` });
      await c.sync({ strategy });
      window.beforeAnswer = null;
      await c.sync({ strategy });
      const { data } = await q.request("GET", `${q.uri(path)}/records/${id}`);
      if (data.title !== `late ${i}`) lost++;
    }
    return lost;
  };
  assert.equal(await tab.evaluate(countLosses, [false, rounds]), rounds);
  assert.equal(await tab.evaluate(countLosses, [true, rounds]), 0);
  world.note(`Of ${rounds} edits made just before the answer, all are lost without it, 0 with it.`);
}

async function twoFields(world) {
  const { join, stored } = await family(world);
  const tab = await withKinto(await join("alice"));
  const edit = async ([guarded, strategy, fields]) => {
    const [a, b] = [collection(), collection()].map((c) => (guarded ? guard(c) : c));
    const { id } = (await a.create({ x: 0, y: 0 })).data;
    for (const c of [a, b]) await c.sync();
    await a.update({ id, x: 1 }, { patch: true });
    await b.update({ ...(await b.get(id)).data, ...fields });
    await a.sync({ strategy });
    return [id, (await b.sync({ strategy })).conflicts.length];
  };
  const cases = [
    [false, "client_wins", { y: 2 }, { x: 0, y: 2 }],
    [true, "client_wins", { y: 2 }, { x: 1, y: 2 }],
    [false, "server_wins", { y: 2 }, { x: 1, y: 0 }],
    [true, "manual", { y: 2 }, { x: 1, y: 2 }],
    [true, "server_wins", { x: 2, y: 2 }, { x: 1, y: 2 }],
    [true, "client_wins", { x: 2, y: 2 }, { x: 2, y: 2 }],
    [true, "manual", { x: 2 }, { x: 1, y: 0 }, 1],
  ];
  for (const [guarded, strategy, fields, want, conflicts = 0] of cases.slice(
    0,
    world.small ? 2 : 7,
  )) {
    const [id, count] = await tab.evaluate(edit, [guarded, strategy, fields]);
    assert.deepEqual([(await stored())[id], count], [want, conflicts]);
  }
}

async function automatic(world) {
  const { api, cluster, join, open, put, stored } = await family(world);
  const first = await withKinto(await join("alice"));
  const second = await withKinto(await open(first.context()));
  for (const tab of [first, second]) {
    await tab.evaluate(
      () => void (window.c = guard(collection("shared"), q, { strategy: "manual" })),
    );
  }
  const has = (records) =>
    world.until("the server has it", async () => !assert.deepEqual(await stored(), records));
  await put("a", {});
  await put("b", {});
  await sees(second, () => c.get("b"));
  await cluster.killLeader();
  const count = async (field) => {
    for (let n = 1; n <= 20; n++) await c.update({ id: "a", [field]: n }, { patch: true });
  };
  await Promise.all([first.evaluate(count, "x"), second.evaluate(count, "y"), cluster.heal()]);
  await first.evaluate(() => c.delete("b"));
  await has({ a: { x: 20, y: 20 } });
  for (const tab of [first, second]) await sees(tab, async () => (await c.sync()).ok);
  await api("DELETE", "");
  await api("PUT", "", {});
  await has({ a: { x: 20, y: 20 } });
}

async function moderated(world) {
  const { api, join, stored } = await family(world);
  const tab = await withKinto(await join("bob"));
  await api("PUT", "", { permissions: { "record:create": ["account:bob"] } });
  const [first, second] = await tab.evaluate(async () => {
    window.c = guard(collection());
    const ids = [(await c.create({})).data.id, (await c.create({})).data.id];
    await c.sync();
    return ids;
  });
  await api("DELETE", `/records/${first}`);
  assert.ok(await tab.evaluate(async (id) => (await c.delete(id), await c.sync()).ok, second));
  assert.deepEqual(await stored(), {});
}

export default [
  { name: "a record stays deleted for a user who sees no tombstones", small: true, run: moderated },
  { name: "an edit that is typed during a sync is kept", small: true, run: typedDuringSync },
  { name: "edits of two fields of a record are both kept", small: true, run: twoFields },
  { name: "two tabs sync by themselves, also after a kill and a flush", run: automatic },
];

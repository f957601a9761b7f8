// quinto/crypto in a browser. clients/js/test has the tests that need none.
import assert from "node:assert/strict";
import { password } from "../harness/cluster.mjs";
import { headerOf, read } from "../harness/rfc7516.mjs";

const PHRASE = "seven herons cross the lake";

/** Returns tabs of new users, with `keysOf`. The first has `keys` of its list at `uri`. */
async function unlocked(world, count) {
  const plugins = "kinto.plugins.accounts kinto.plugins.default_bucket quinto.people";
  const cluster = await world.cluster({ "kinto.includes": plugins }, count);
  const tabs = await Promise.all(Array.from({ length: count }, async (_, i) => {
    const tab = await world.tab(await world.device(), cluster.urls[i]);
    tab.id = await tab.evaluate(async ([password, phrase]) => {
      await q.signUp(crypto.randomUUID(), password);
      window.keysOf = await (await import("/crypto.js")).unlock(q, phrase);
      return q.user.id;
    }, [password, PHRASE]);
    tab.request = async (...args) => (await tab.evaluate((args) => q.request(...args), args)).data;
    return tab;
  }));
  const uri = await tabs[0].evaluate(async () => (window.keys = await keysOf("diary")) && q.uri("diary"));
  return { cluster, tabs, uri };
}

async function format(world) {
  const { tabs: [alice], uri } = await unlocked(world, 1);
  await alice.evaluate(() => q.list("diary", { keys }).create({ text: "secret" }, "a"));
  const record = await world.until("it is sent", () => alice.request("GET", `${uri}/records/a`));

  // From the passphrase to the text without quinto/crypto, as the documentation describes it.
  const self = await alice.request("GET", "/buckets/default/collections/keys/records/self");
  const mine = read(self.passphrase, PHRASE);
  const first = (await alice.request("GET", uri)).keys;
  const ring = read(first.ring, read(first.for[alice.id], mine));
  const { kid } = headerOf(record.jwe);
  assert.deepEqual(read(record.jwe, ring.keys[kid]), { text: "secret" });
}

async function together(world) {
  const { cluster, tabs: [alice, bob, carol], uri } = await unlocked(world, 3);
  for (const tab of [bob, carol]) {
    await alice.evaluate((id) => keys.share(id), tab.id);
    await tab.evaluate(async (uri) => (window.keys = await keysOf(uri)), uri);
  }
  const both = (step) => Promise.all([alice, bob].map(step));
  await both((tab) => tab.evaluate((uri) => void (window.list = q.list(uri, { keys })).subscribe(() => {}), uri));
  await alice.evaluate(() => list.create({}, "a"));
  await bob.waitForFunction(() => list.records.length);
  await alice.evaluate((id) => keys.share(id, null), carol.id);
  await Promise.all([cluster.killLeader(), both((tab, who) => tab.evaluate(async (who) => {
    for (let i = 0; i < 60; i++) {
      if (i % 20 === 0) await keys.rotate();
      await list.update("a", { fields: { [`${who}-${i}`]: true } });
    }
  }, who))]);
  await both((tab) =>
    tab.waitForFunction(() => !list.pending && Object.keys(list.records[0]?.fields ?? {}).length === 120));
  const stolen = [`${uri}/records/a`, await alice.request("GET", `${uri}/records/a`)];
  await assert.rejects(carol.evaluate((args) => keys.open(...args), stolen));
  world.note("120 of 120 edits of one record were kept.");
}

export default [
  { name: "others can read what the browser has stored", small: true, run: format },
  { name: "two write and rotate keys while the leader dies; a former member cannot read it", run: together },
];

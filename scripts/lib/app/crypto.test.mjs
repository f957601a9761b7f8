// quinto/crypto against a second implementation of JWE, and against a server that lies.
import assert from "node:assert/strict";
import { password } from "./cluster.mjs";
import { ECDH, headerOf, newPrivateKey, PBES2, read, write } from "./rfc7516.mjs";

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

async function lyingServer(world) {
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

  const open = (...args) => alice.evaluate((args) => keys.open(...args), args);
  await assert.rejects(open(`${uri}/records/b`, record), /Wrong place/);
  await assert.rejects(open(`${uri}/records/a`, { text: "not encrypted" }));

  // A name that the server adds does not get the next key.
  const offer = (keys) => alice.request("PATCH", uri, { data: { keys } });
  await offer({ ...first, for: { ...first.for, "account:spy": first.for[alice.id] } });
  await alice.evaluate(() => keys.rotate());
  assert.deepEqual(Object.keys((await alice.request("GET", uri)).keys.for), [alice.id]);
  assert.deepEqual(await open(`${uri}/records/a`, record), { text: "secret" });

  // No keys, older keys, and keys that the server knows.
  const fingerprint = () => alice.evaluate(() => keys.fingerprint);
  const before = await fingerprint();
  const known = "A".repeat(43);
  const forged = {
    ring: write({ ...ring, keys: [known, known, known] }, known, { alg: "dir", uri }),
    for: { [alice.id]: write(known, ring.members[alice.id], { alg: ECDH }) },
  };
  for (const keys of [null, first, forged]) {
    await offer(keys);
    await assert.rejects(alice.evaluate(() => keysOf("diary")), /replaced/);
    assert.equal(await fingerprint(), before);
  }
  await alice.evaluate(() => keysOf("diary", { trust: true }));
  assert.notEqual(await fingerprint(), before);
}

async function foreignKey(world) {
  const { tabs: [alice] } = await unlocked(world, 1);
  const self = "/buckets/default/collections/keys/records/self";
  const foreign = newPrivateKey();
  const offer = async (field, phrase) => alice.request("PATCH", self, { data: { [field]: write(foreign, phrase, { alg: PBES2 }) } });
  const unlock = (...args) => alice.evaluate(async (args) => void (await (await import("/crypto.js")).unlock(q, ...args)), args);
  for (const [sealed, typed] of [["", "семь цапель"], ["7", "7 цапель"]]) {
    await offer("recovery", sealed);
    await assert.rejects(unlock(typed, { trust: true }), /Wrong passphrase/);
  }
  await offer("passphrase", PHRASE);
  await assert.rejects(unlock(PHRASE), /replaced/);
  await unlock(PHRASE, { trust: true });
}

async function publishedAgain(world) {
  const { tabs: [alice, bob] } = await unlocked(world, 2);
  const shown = async () => (await bob.request("GET", `/people?id=${alice.id}`))[0].key?.x;
  const plant = () => alice.request("PATCH", "/people/me", { data: { key: { kty: "EC", x: "of a thief" } } });
  const mine = await shown();
  await plant();
  await alice.evaluate(async (old) => (await import("/account.js")).changePassword(q, old, `${old}, but new`), password);
  await world.until("her key is back", async () => (await shown()) === mine);
  await plant();
  await alice.evaluate(async (phrase) => void (await (await import("/crypto.js")).unlock(q, phrase)), PHRASE);
  assert.equal(await shown(), mine);
}

async function together(world) {
  const { cluster, tabs: [alice, bob, carol], uri } = await unlocked(world, 3);
  for (const tab of [bob, carol]) {
    await alice.evaluate((id) => keys.share(id), tab.id);
    await tab.evaluate(async (uri) => (window.keys = await keysOf(uri)), uri);
  }
  const both = (step) => Promise.all([alice, bob].map(step));
  await both((tab) => tab.evaluate((uri) => void (window.list = q.list(uri, { keys })), uri));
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
  { name: "others read what is stored, and the server cannot bring in keys", small: true, run: lyingServer },
  { name: "a private key that somebody else has sealed is refused", run: foreignKey },
  { name: "the public key is published again after a new password", run: publishedAgain },
  { name: "two write and rotate keys while the leader dies; a former member cannot read it", run: together },
];

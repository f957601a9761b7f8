// quinto/crypto against restores, and against a server that lies.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ECDH,
  headerOf,
  newPrivateKey,
  PBES2,
  read,
  write,
} from "../../../scripts/harness/rfc7516.mjs";
import { changePassword } from "../dist/account.js";
import { changePassphrase, recoveryCode, unlock } from "../dist/crypto.js";
import {
  away,
  becomes,
  byID,
  collection,
  device,
  follow,
  numbered,
  password,
  refusals,
  settled,
  shows,
  start,
  until,
  user,
} from "./harness.mjs";

const PHRASE = "seven herons cross the lake";
const OTHER = "nine otters climb the hill";
const SELF = "/buckets/default/collections/keys/records/self";
const trust = { trust: true };

const node = await start({
  "kinto.includes": "kinto.plugins.accounts kinto.plugins.default_bucket quinto.people",
});
const [alice, bob, carol] = await Promise.all(["alice", "bob", "carol"].map(user));

/** Returns a new device of a user, with `keysOf`. */
async function unlocked(user) {
  const made = await device(user);
  made.keysOf = await unlock(made.q, PHRASE);
  return made;
}

/** Alice has an encrypted list, and a phone that follows it. */
async function diary() {
  const [tasks, phone] = [await collection(alice), await unlocked(alice)];
  const keys = await phone.keysOf(tasks.path);
  return { tasks, phone, keys, list: await follow(phone.q, tasks.path, { keys }) };
}

/** Returns the ring that the server has, without quinto/crypto. Passphrases are slow. */
async function ringOf(tasks) {
  alice.key ??= read((await alice.api("GET", SELF)).data.passphrase, PHRASE);
  const { keys } = (await tasks.api("GET", "")).data;
  return read(keys.ring, read(keys.for[alice.id], alice.key));
}

/** Returns the records that the server has. It fails unless its newest key opens them. */
async function underNewestKey(tasks) {
  const { keys } = await ringOf(tasks);
  const records = Object.entries(await tasks.stored());
  return Object.fromEntries(records.map(([id, { jwe }]) => [id, read(jwe, keys.at(-1))]));
}

/** Puts back what a restore has lost, as docs/app/offline.md does. */
const putBack = (list) =>
  list.onRestored((lost) => lost.map((record) => list.create(record, record.id)));

for (const each of [alice, bob, carol]) {
  const { q } = await device(each);
  await unlock(q, PHRASE);
}

test("making keys marks the collection, and keeps its other settings", async () => {
  const [tasks, phone] = [await collection(alice), await unlocked(alice)];
  const indexes = { by_n: { fields: ["n"] } };
  await tasks.api("PATCH", "", { data: { quinto: { indexes } } });
  await phone.keysOf(tasks.path);
  assert.deepEqual((await tasks.api("GET", "")).data.quinto, { indexes, encrypted: true });
  await tasks.api("PATCH", "", { data: { quinto: {} } });
  await phone.keysOf(tasks.path);
  assert.deepEqual((await tasks.api("GET", "")).data.quinto, { encrypted: true });

  const plain = await collection(alice, { a: { text: "plain" } });
  await assert.rejects(phone.keysOf(plain.path, trust), { status: 400 });
  assert.equal((await plain.api("GET", "")).data.keys, undefined);
});

test("the server can neither swap records nor bring in keys or members", async () => {
  const { tasks, phone, keys, list } = await diary();
  await list.create({ text: "secret" }, "a");
  await settled(list);
  const { a } = await tasks.stored();
  await assert.rejects(keys.open(`${tasks.uri}/records/b`, a), /this place/);
  await assert.rejects(keys.open(`${tasks.uri}/records/a`, { text: "not encrypted" }));

  const [ring, first] = [await ringOf(tasks), (await tasks.api("GET", "")).data.keys];
  const offer = (keys) => tasks.api("PATCH", "", { data: { keys } });
  await offer({ ...first, for: { ...first.for, "account:spy": first.for[alice.id] } });
  await keys.rotate();
  assert.deepEqual(Object.keys((await tasks.api("GET", "")).data.keys.for), [alice.id]);

  // No keys, older keys, and keys that the server knows.
  const { fingerprint } = keys;
  const known = "A".repeat(43);
  const forged = {
    ring: write({ ...ring, keys: [known, known, known] }, known, { alg: "dir", uri: tasks.uri }),
    for: { [alice.id]: write(known, ring.members[alice.id], { alg: ECDH }) },
  };
  for (const offered of [null, first, forged]) {
    await offer(offered);
    await assert.rejects(phone.keysOf(tasks.path), { status: 409 });
    await assert.rejects(keys.refresh(), { status: 409 });
    assert.equal(keys.fingerprint, fingerprint);
  }
  await phone.keysOf(tasks.path, trust);
  assert.notEqual(keys.fingerprint, fingerprint);
  assert.ok(!(await ringOf(tasks)).keys.includes(ring.keys[0]), "the old keys stay on the device");
  assert.deepEqual(await keys.open(`${tasks.uri}/records/a`, a), { text: "secret" });
});

test("a member can be removed whatever he has written into the ring", async () => {
  const { tasks, phone, keys, list } = await diary();
  await keys.share(bob.name);
  const [ring, before] = [await ringOf(tasks), (await tasks.api("GET", "")).data.keys];
  const members = { ...ring.members, "account:x": {}, "account:y": null };
  const spoilt = { keys: [...ring.keys, {}, "short"], members, removed: [alice.id, 7] };
  const offer = (keys) => bob.api("PATCH", tasks.uri, { data: { keys } });
  await offer({ ...before, ring: write(spoilt, ring.keys[0], { alg: "dir", uri: tasks.uri }) });
  await list.create({ n: 1 }, "a");
  await settled(list);
  assert.deepEqual(refusals(list), []);
  await offer(before);
  await phone.keysOf(tasks.path, trust);
  const { keys: sealed } = (await tasks.api("GET", "")).data;
  const now = await ringOf(tasks);
  await offer({
    ...sealed,
    ring: write({ ...now, members }, now.keys.at(-1), { alg: "dir", uri: tasks.uri }),
  });

  // Nor does the server choose who is removed.
  const ghost = { status: 200, body: JSON.stringify({ data: [{ id: "account:ghost", key: {} }] }) };
  phone.line.onRequest = ({ url }) => url.includes("/people?") && ghost;
  await assert.rejects(keys.share("ghost"), { status: 404 });
  await assert.rejects(keys.share("ghost", null), { status: 404 });
  await keys.share(bob.name, null);
  assert.deepEqual(keys.members, [alice.id]);
});

test("a removed member gets no key under the name of another", async () => {
  const { tasks, keys } = await diary();
  for (const { id } of [bob, carol]) await keys.share(id);
  const [ring, { keys: sealed }] = [await ringOf(tasks), (await tasks.api("GET", "")).data];
  const { d, ...his } = newPrivateKey();
  Object.assign(ring.members, { [carol.id]: his, "account:nobody": his });
  const swapped = { ...sealed, ring: write(ring, ring.keys[0], { alg: "dir", uri: tasks.uri }) };
  await bob.api("PATCH", tasks.uri, { data: { keys: swapped } });
  await keys.share(bob.id, null);
  assert.deepEqual(Object.keys((await tasks.api("GET", "")).data.keys.for), [alice.id]);
  await keys.share(carol.id);
  await (await unlocked(carol)).keysOf(tasks.path);
});

test("a removed member keeps no right that he has left in the list", async () => {
  const { tasks, keys } = await diary();
  await tasks.fill(numbered(30, { jwe: "" }));
  await keys.share(bob.id);
  await keys.share(carol.id, "read");
  const give = (below, permissions) => bob.api("PATCH", tasks.uri + below, { permissions });
  await give("", { "record:create": [bob.id] });
  await give("/records/r000", { write: [bob.id, carol.id] });
  await give("/records/r029", { write: ["system.Authenticated"], read: ["system.Everyone"] });
  await keys.share(bob.id, null);
  for (const [method, id] of [
    ["GET", "r000"],
    ["GET", "r029"],
    ["PUT", "new"],
  ]) {
    await assert.rejects(bob.api(method, `${tasks.uri}/records/${id}`), { status: 403 });
  }
  await assert.rejects(carol.api("PATCH", `${tasks.uri}/records/r000`, { data: {} }), {
    status: 403,
  });
});

test("a removal waits out a rate limit", async () => {
  const { tasks, phone, keys } = await diary();
  await tasks.fill(numbered(30, { jwe: "" }));
  await keys.share(bob.id);
  const last = `${tasks.uri}/records/r029`;
  await bob.api("PATCH", last, { permissions: { write: [bob.id] } });
  let left = 1;
  const limit = { status: 429, body: '{"code":429,"errno":117}' };
  phone.line.onRequest = ({ url }) => url.endsWith("r029") && left-- > 0 && limit;
  await keys.share(bob.id, null);
  await assert.rejects(bob.api("GET", last), { status: 403 });
});

test("a writer who becomes a reader keeps no right on a record, whatever schema he leaves", async () => {
  const { tasks, keys } = await diary();
  await tasks.fill({ a: { jwe: "" }, b: { jwe: "x" }, c: { jwe: "" } });
  await keys.share(bob.id);
  const patch = (id, body) => bob.api("PATCH", `${tasks.uri}/records/${id}`, body);
  for (const id of ["a", "b", "c"]) await patch(id, { permissions: { write: [bob.id] } });
  const schema = { properties: { jwe: { minLength: 1 } } };
  await bob.api("PATCH", tasks.uri, { data: { schema } });
  await assert.rejects(keys.share(bob.id, "read"), { status: 400 });
  await assert.rejects(patch("b", { data: {} }), { status: 403 });
  await tasks.require({});
  await keys.share(bob.id, "read");
  for (const id of ["a", "c"]) await assert.rejects(patch(id, { data: {} }), { status: 403 });
});

for (const [how, spoil] of Object.entries({
  "with nonsense": (tasks) => bob.api("PATCH", tasks.uri, { data: { keys: { ring: "junk" } } }),
  "with keys of his own": async (tasks) => {
    const [ring, his] = [await ringOf(tasks), "A".repeat(43)];
    const keys = {
      ring: write({ ...ring, keys: [his] }, his, { alg: "dir", uri: tasks.uri }),
      for: { [alice.id]: write(his, ring.members[alice.id], { alg: ECDH }) },
    };
    await bob.api("PATCH", tasks.uri, { data: { keys } });
  },
})) {
  // These are the steps of docs/how-to/restore.md.
  test(`a ring that a writer has replaced ${how} is put back for all devices`, async () => {
    const { tasks, phone, keys, list } = await diary();
    await keys.share(bob.id);
    await list.create({ n: 1 }, "a");
    await settled(list);
    await spoil(tasks);
    await list.create({ n: 2 }, "b");
    await becomes(() => list.unsent.length, 1);
    await assert.rejects(keys.share(bob.id, null));

    await phone.q.share(tasks.path, bob.id, null);
    await phone.q.request("PATCH", phone.q.uri(tasks.path), { data: { keys: null } });
    await phone.keysOf(tasks.path, trust);
    await keys.share(bob.id, null);
    for (const edit of await phone.q.unsent()) await edit.retry();
    const laptop = await unlocked(alice);
    const other = await follow(laptop.q, tasks.path, { keys: await laptop.keysOf(tasks.path) });
    await shows(other, { a: { n: 1 }, b: { n: 2 } });
    assert.deepEqual(keys.members, [alice.id]);
  });
}

test("what only one device can still open is readable for all once it is updated", async () => {
  const { tasks, phone, list } = await diary();
  await list.create({ n: 1 }, "a");
  await settled(list);
  await tasks.api("PATCH", "", { data: { keys: null } });
  const laptop = await unlocked(alice);
  const keys = await laptop.keysOf(tasks.path, trust);
  await phone.keysOf(tasks.path, trust);
  for (const { id } of list.records) await list.update(id, {});
  await shows(await follow(laptop.q, tasks.path, { keys }), { a: { n: 1 } });
});

test("records that no key opens cause few requests", async () => {
  const { tasks, phone, keys } = await diary();
  const before = phone.line.requests.length;
  for (let kid = 0; kid < 50; kid++) {
    const uri = `${tasks.uri}/records/a`;
    await assert.rejects(
      keys.open(uri, { jwe: write({}, "A".repeat(43), { alg: "dir", kid, uri }) }),
    );
  }
  assert.ok(phone.line.requests.length - before < 10);
});

test("what was written offline is not sent under the key of a removed member", async () => {
  const { tasks, keys } = await diary();
  for (const { id } of [bob, carol]) await keys.share(id);
  const laptop = await unlocked(carol);
  const list = await follow(laptop.q, tasks.path, { keys: await laptop.keysOf(tasks.path) });
  await away(laptop, list, async () => {
    await keys.share(bob.id, null);
    await list.create({ n: 1 }, "a");
  });
  assert.deepEqual(await underNewestKey(tasks), { a: { n: 1 } });
  assert.equal(headerOf((await tasks.stored()).a.jwe).kid, "1");
});

test("unlock sends the edits of a list that is not open", async () => {
  const { tasks, phone, list } = await diary();
  phone.offline();
  await list.create({ n: 1 }, "a");
  await phone.reload();
  phone.online();
  await unlock(phone.q, PHRASE);
  await becomes(() => underNewestKey(tasks), { a: { n: 1 } });
});

test("after two restores, two tabs can read and send all that they could", async () => {
  const { tasks, phone, keys, list } = await diary();
  const second = await phone.tab();
  const other = await follow(second, tasks.path, {
    keys: await (await unlock(second, PHRASE))(tasks.path),
  });
  const backup = await node.backup();
  const all = {};
  for (const round of [1, 2]) {
    await keys.rotate();
    await list.create((all[`sent${round}`] = { round }), `sent${round}`);
    await settled(list);
    phone.offline();
    await other.create((all[`waits${round}`] = { round }), `waits${round}`);
    await node.restore(backup);
    phone.online();
    await becomes(() => refusals(list), [[`waits${round}`, 409, { round }]]);
    assert.deepEqual(await tasks.stored(), {});
    await phone.keysOf(tasks.path, trust);
    await becomes(() => underNewestKey(tasks), { [`waits${round}`]: { round } });
  }
  putBack(other);
  await becomes(() => underNewestKey(tasks), all);
  for (const each of [list, other]) await shows(each, all);
});

test("a member whom a restore brings back gets nothing new", async () => {
  const { tasks, phone, keys, list } = await diary();
  await keys.share(bob.id);
  await keys.share(carol.id, "read");
  const [backup, his] = [await node.backup(), (await ringOf(tasks)).keys];
  await keys.share(bob.id, null);
  const laptop = await unlocked(carol);
  await laptop.keysOf(tasks.path);
  await node.restore(backup);
  await laptop.keysOf(tasks.path, trust); // she may only read
  await list.create({ n: 1 }, "a");
  await becomes(() => refusals(list), [["a", 409, { n: 1 }]]);
  await phone.keysOf(tasks.path, trust);
  await becomes(() => underNewestKey(tasks), { a: { n: 1 } });
  assert.ok(!his.includes((await ringOf(tasks)).keys.at(-1)));
  assert.deepEqual(keys.members, [alice.id, carol.id]);
  await assert.rejects(bob.api("GET", tasks.uri), { status: 403 });
  await shows(await follow(laptop.q, tasks.path, { keys: await laptop.keysOf(tasks.path) }), {
    a: { n: 1 },
  });
});

test("a ring that was deleted is put back by a device that knows it", async () => {
  const { tasks, phone, list } = await diary();
  await list.create({ n: 1 }, "a");
  await settled(list);
  await tasks.api("PUT", "", { data: {} });
  const laptop = await unlocked(alice);
  await assert.rejects(laptop.keysOf(tasks.path), { status: 409 });
  await phone.keysOf(tasks.path, trust);
  await shows(await follow(laptop.q, tasks.path, { keys: await laptop.keysOf(tasks.path) }), {
    a: { n: 1 },
  });
});

/** A restore takes the private key, the ring and the only record from a new user. */
async function loseAll(name) {
  const owner = await user(name);
  const [tasks, backup] = [await collection(owner), await node.backup()];
  const phone = await unlocked(owner);
  const list = await follow(phone.q, tasks.path, { keys: await phone.keysOf(tasks.path) });
  await list.create({ n: 1 }, "a");
  await settled(list);
  phone.q.close();
  await node.restore(backup);
  await phone.reload();
  const recover = async (keysOf) => {
    await assert.rejects(keysOf(tasks.path), { status: 409 });
    const list = await follow(phone.q, tasks.path, { keys: await keysOf(tasks.path, trust) });
    putBack(list);
    await until("it is back", async () => (await tasks.stored()).a);
  };
  return { owner, tasks, phone, recover };
}

test("a private key that a restore has lost is put back", async () => {
  const { owner, tasks, phone, recover } = await loseAll("dave");
  await assert.rejects(unlock(phone.q, "a slip"), { status: 403 });
  await recover(await unlock(phone.q, PHRASE));
  const { q, keysOf } = await unlocked(owner);
  await shows(await follow(q, tasks.path, { keys: await keysOf(tasks.path) }), { a: { n: 1 } });
});

test("if another device has made a new private key first, the old one still reads", async () => {
  const { owner, tasks, phone, recover } = await loseAll("erin");
  const laptop = await device(owner);
  const keysOf = await unlock(laptop.q, OTHER);
  await assert.rejects(unlock(phone.q, OTHER), { status: 409 });
  await unlock(phone.q, OTHER, trust);
  await unlock(await phone.reload(), OTHER);
  await unlock(phone.q, PHRASE);
  await recover(await unlock(await phone.reload(), OTHER));
  const list = await follow(laptop.q, tasks.path, { keys: await keysOf(tasks.path) });
  assert.deepEqual(byID(list.records), { a: { n: 1 } });
});

test("a restore undoes neither a new passphrase nor a recovery code", async () => {
  const owner = await user("frank");
  const phone = await unlocked(owner);
  const backup = await node.backup();
  await changePassphrase(phone.q, OTHER);
  const code = await recoveryCode(phone.q);
  await node.restore(backup);
  await assert.rejects(unlock(await phone.reload(), PHRASE), { status: 403 });
  assert.ok((await unlock(phone.q, OTHER)).recoverable);
  const { q } = await device(owner);
  for (const phrase of [OTHER, code.toLowerCase()]) await unlock(q, phrase);
});

test("a seal that the user has not made replaces no copy, and is mended", async () => {
  const owner = await user("ivan");
  const phone = await unlocked(owner);
  const code = await recoveryCode(phone.q);
  const { passphrase, recovery } = (await owner.api("GET", SELF)).data;
  const junk = (seal) => write({}, "junk", { ...headerOf(seal), p2c: 1000, iat: 4e9 });
  await owner.api("PATCH", SELF, {
    data: { passphrase: junk(passphrase), recovery: junk(recovery) },
  });
  await unlock(await phone.reload(), PHRASE);
  await unlock((await device(owner)).q, code);
});

test("a private key that somebody else has sealed is refused", async () => {
  const owner = await user("grace");
  const { q } = await unlocked(owner);
  const foreign = newPrivateKey();
  const offer = (field, phrase) =>
    owner.api("PATCH", SELF, { data: { [field]: write(foreign, phrase, { alg: PBES2 }) } });
  const laptop = await device(owner);
  for (const [sealed, typed] of [
    ["", "семь цапель"],
    ["7", "7 цапель"],
  ]) {
    await offer("recovery", sealed);
    await assert.rejects(unlock(laptop.q, typed, trust), { status: 403 });
  }
  await offer("passphrase", PHRASE);
  await assert.rejects(unlock(q, PHRASE), { status: 409 });
  await unlock(q, PHRASE, trust);
});

test("the public key is published again after a new password", async () => {
  const owner = await user("heidi");
  const { q } = await unlocked(owner);
  const shown = async () => (await bob.api("GET", `/people?id=${owner.id}`)).data[0].key?.x;
  const plant = () =>
    q.request("PATCH", "/people/me", { data: { key: { kty: "EC", x: "of a thief" } } });
  const mine = await shown();
  await plant();
  await changePassword(q, password, `${password}, but new`);
  await becomes(shown, mine);
  await plant();
  await unlock(q, PHRASE);
  assert.equal(await shown(), mine);
});

// An encrypted list behaves like a plain one, and neither the server nor the disk gets its texts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlock } from "../dist/crypto.js";
import { attach, fileURL } from "../dist/files.js";
import {
  away,
  becomes,
  collection,
  device,
  follow,
  settled,
  shows,
  start,
  user,
} from "./harness.mjs";

await start();
const alice = await user("alice");
const PASSPHRASE = "seven herons cross the lake";

/** Opens an encrypted list on a new device. */
async function open(tasks) {
  const phone = await device(alice);
  const keys = await (await unlock(phone.q, PASSPHRASE))(tasks.path);
  return { phone, keys, list: await follow(phone.q, tasks.path, { keys }) };
}

/** Fails if a word is in a request of the device, or in its storage. */
async function neverSeen({ line, options }, word) {
  const [values] = await options.storage.read([["", "\x7f"]], 1000);
  const texts = [
    ...values.map((value) => `${Buffer.from(value)}`),
    ...line.requests.map((r) => r.body),
  ];
  assert.deepEqual(
    texts.filter((text) => text.includes(word)),
    [],
  );
}

test("refused edits say the same as in a plain list", async () => {
  const tasks = await collection(alice);
  const [one, two] = [await open(tasks), await open(tasks)];
  for (const id of ["a", "b"]) await one.list.create({ title: id, due: 1 }, id);
  await shows(two.list, { a: { title: "a", due: 1 }, b: { title: "b", due: 1 } });
  await away(two.phone, two.list, async () => {
    await two.list.update("a", { due: null });
    await two.list.update(
      "b",
      { title: "mine" },
      { ifUnmodified: two.list.records[1].last_modified },
    );
    await two.list.create({ title: "mine" }, "c");
    await one.list.remove("a");
    await one.list.update("b", { title: "theirs" });
    await one.list.create({ title: "taken" }, "c");
    await settled(one.list);
  });
  const told = ({ id, data, error }) => [id, error.status, data, error.details?.existing?.title];
  await becomes(
    () => two.list.unsent.map(told),
    [
      ["a", 404, { due: null }, undefined],
      ["b", 412, { title: "mine" }, "theirs"],
      ["c", 412, { title: "mine" }, "taken"],
    ],
  );
  await neverSeen(two.phone, "theirs");
});

test("a file is encrypted with its name, and stays when the record is edited", async () => {
  const tasks = await collection(alice);
  const [one, two] = [await open(tasks), await open(tasks)];
  await away(one.phone, one.list, async () => {
    await one.list.create({ n: 1 }, "a");
    await one.list.attach("a", new File(["a secret text"], "secret.txt", { type: "text/plain" }));
    await neverSeen(one.phone, "secret");
  });
  await two.list.update("a", { n: 2 });
  for (const { phone, list } of [one, two]) {
    await becomes(
      () => [list.records[0]?.n, list.records[0]?.attachment?.filename],
      [2, "secret.txt"],
    );
    await settled(list);
    const answer = await fetch(await fileURL(phone.q, list.records[0].attachment));
    assert.equal(await answer.text(), "a secret text");
    await neverSeen(phone, "secret");
  }
  assert.equal((await tasks.stored()).a.attachment.filename, "encrypted.bin");
  await one.list.detach("a");
  await becomes(() => two.list.records[0].attachment ?? null, null);
});

test("a list without the keys writes no plain text into an encrypted one", async () => {
  const tasks = await collection(alice);
  const { list } = await open(tasks);
  await list.create({ n: 1 }, "a");
  await settled(list);
  const before = await tasks.stored();
  const { q } = await device(alice);
  const plain = q.list(tasks.path);
  const outcomes = await Promise.allSettled([
    plain.create({ title: "plain" }, "b"),
    plain.update("a", { title: "plain" }),
  ]);
  await assert.rejects(attach(q, tasks.path, "a", new File(["plain"], "plain.txt")), {
    status: 400,
  });
  await follow(q, tasks.path);
  const refused = outcomes.filter(({ reason }) => reason).length + plain.unsent.length;
  assert.ok(refused >= 2);
  assert.deepEqual(await tasks.stored(), before);
});

test("plain text for an encrypted list does not leave behind an edit of a plain list", async () => {
  const [tasks, other] = [await collection(alice), await collection(alice)];
  await open(tasks);
  const { q, line } = await device(alice);
  await Promise.all([
    q.list(other.path).create({}, "a"),
    q.list(tasks.path).create({ title: "secret" }, "b"),
  ]);
  await becomes(async () => (await q.unsent()).map(({ id }) => id), ["b"]);
  assert.deepEqual(await other.stored(), { a: {} });
  assert.doesNotMatch(JSON.stringify(line.requests), /secret/);
});

test("after a reload, its edits let others pass, and are sent once the keys are unlocked", async () => {
  const [tasks, other] = [await collection(alice), await collection(alice)];
  const { phone, list } = await open(tasks);
  phone.offline();
  await list.create({ title: "secret" }, "a");
  await phone.q.list(other.path).create({}, "b");
  const q = await phone.reload();
  phone.online();
  await becomes(other.stored, { b: {} });
  await unlock(q, PASSPHRASE);
  await becomes(async () => Object.keys(await tasks.stored()), ["a"]);
  await neverSeen(phone, "secret");
});

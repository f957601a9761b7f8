// Files wait in the queue like other edits, and follow its rules.
import assert from "node:assert/strict";
import { test } from "node:test";
import { attach, fileURL } from "../dist/files.js";
import {
  away,
  becomes,
  byID,
  device,
  follow,
  loseAnswer,
  settled,
  start,
  user,
  usual,
} from "./harness.mjs";

await start();
const alice = await user("alice");

const file = (text, name = `${text}.txt`) => new File([text], name, { type: "text/plain" });
const content = async (q, { attachment }) => (await fetch(await fileURL(q, attachment))).text();
const statuses = (list) => list.unsent.map(({ id, error }) => [id, error.status]);

test("a file waits with its new record, can be shown meanwhile, and outlives the tab", async () => {
  const { tasks, phone, list } = await usual(alice);
  phone.offline();
  await list.create({ n: 1 }, "a");
  await list.attach("a", file("milk"));
  await list.update("a", { n: 2 });
  const [waiting] = list.records;
  assert.deepEqual(
    [waiting.attachment.filename, waiting.attachment.size, list.pending],
    ["milk.txt", 4, 1],
  );
  assert.equal(await content(phone.q, waiting), "milk");

  const q = await phone.reload();
  phone.online();
  const again = await follow(q, tasks.path);
  assert.deepEqual(byID(again.records), await tasks.stored());
  assert.equal(again.records[0].n, 2);
  assert.equal(await content((await device(alice)).q, again.records[0]), "milk");
});

test("attach ends with status 0 if no node answers, and the file goes on waiting", async () => {
  const { tasks, phone, list } = await usual(alice);
  await away(phone, list, async () => {
    await list.create({}, "a");
    await assert.rejects(attach(phone.q, tasks.path, "a", file("milk")), { status: 0 });
  });
  assert.equal((await tasks.stored()).a.attachment.filename, "milk.txt");
});

test("a file brings no deleted record back, and makes no new one", async () => {
  const { tasks, phone, list } = await usual(alice, { deleted: {} });
  await away(phone, list, async () => {
    await list.attach("deleted", file("milk"));
    await tasks.remove("deleted");
  });
  await assert.rejects(attach(phone.q, tasks.path, "never", file("milk")), { status: 404 });
  assert.deepEqual([await tasks.stored(), list.records], [{}, []]);
  assert.deepEqual(statuses(list)[0], ["deleted", 404]);
});

test("the file of a refused new record does not go to the record that has its id", async () => {
  const { tasks, phone, list } = await usual(alice);
  await away(phone, list, async () => {
    await tasks.put("a", { by: "them" });
    await list.create({ by: "me" }, "a");
    await list.attach("a", file("milk"));
  });
  assert.deepEqual(await tasks.stored(), { a: { by: "them" } });
  assert.ok(list.unsent.length);
});

test("a file follows its refused record when that is mended", async () => {
  const { tasks, phone, list } = await usual(alice);
  await tasks.require({ required: ["due"] });
  await list.create({}, "a");
  await list.attach("a", file("milk"));
  await settled(list);
  await list.update("a", { due: 1 });
  await settled(list);
  assert.deepEqual(list.unsent, []);
  assert.equal(await content(phone.q, (await tasks.stored()).a), "milk");
});

test("a refused file is shown as such, and holds back no field", async () => {
  const { tasks, list } = await usual(alice, { a: {} });
  await list.attach("a", file("MZ", "virus.exe"));
  await list.update("a", { n: 1 });
  await settled(list);
  assert.deepEqual([await tasks.stored(), statuses(list)], [{ a: { n: 1 } }, [["a", 400]]]);
  await list.unsent[0].discard();
  await becomes(() => byID(list.records), { a: { n: 1 } });
});

test("files are attached and removed in order, and their bytes then leave the device", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {}, b: {}, c: {} });
  await away(phone, list, async () => {
    await Promise.all([
      list.attach("a", file("first")),
      list.attach("b", file("second")),
      list.attach("c", file("third")),
      list.attach("a", file("fourth")),
      list.detach("b"),
      list.remove("c"),
    ]);
  });
  const { a, ...others } = await tasks.stored();
  assert.deepEqual(
    [await content(phone.q, a), others, list.unsent],
    ["fourth", { b: { attachment: null } }, []],
  );
  const [values] = await phone.options.storage.read([["", "\x7f"]], 1000);
  assert.deepEqual(
    values.filter((value) => typeof value !== "string"),
    [],
  );
});

test("a file whose answer was lost does not replace a later one", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  const lost = loseAnswer(phone);
  await list.attach("a", file("early"));
  await lost;
  await attach((await device(alice)).q, tasks.path, "a", file("late"));
  phone.online();
  await settled(list);
  assert.deepEqual([await content(phone.q, (await tasks.stored()).a), list.unsent], ["late", []]);
  assert.equal(list.records[0].attachment.filename, "late.txt");
});

test("a link to a file works behind a proxy that names another host", async () => {
  const { tasks, phone, list } = await usual(alice, { a: {} });
  phone.line.onRequest = ({ headers }) => void (headers.host = "upstream.invalid");
  await attach(phone.q, tasks.path, "a", new File(["hi"], "a.txt"));
  await settled(list);
  assert.equal(await content(phone.q, list.records[0]), "hi");
});

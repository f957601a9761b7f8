// The server is set up anew, as every developer does one day.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { becomes, byID, device, follow, password, settled, shows, start } from "./harness.mjs";

const node = await start();

test("a user's own lists go on in the new bucket, and what it lacks is offered", async () => {
  const phone = await device();
  const { bucket } = await phone.q.signUp("alice", password);
  const list = await follow(phone.q, "tasks");
  await list.create({ n: 1 }, "sent");
  await settled(list);
  phone.offline();
  await list.create({ n: 2 }, "waits");

  await node.kill();
  fs.rmSync(join(node.folder, "data"), { recursive: true });
  fs.writeFileSync(node.ini, fs.readFileSync(node.ini, "utf8").replace("another one", "a third"));
  await node.start();
  phone.online();
  await becomes(() => phone.q.user, null);
  assert.notEqual((await phone.q.signUp("alice", password)).bucket, bucket);

  await settled(list);
  await shows(list, { waits: { n: 2 } });
  let lost = [];
  list.onRestored((found) => (lost = found));
  await becomes(() => byID(lost), { sent: { n: 1 } });
});

// A device whose storage is slower than its network.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryStorage } from "../dist/quinto.min.js";
import { collection, device, settled, shows, start, until, user } from "./harness.mjs";

await start();
const alice = await user("alice");

test("what a broken connection has brought is stored, but does not make a list live", async () => {
  const tasks = await collection(alice, { a: { n: 1 } });
  const storage = memoryStorage();
  const { write } = storage;
  let release;
  const released = new Promise((resolve) => (release = resolve));
  let held = false;
  storage.write = async (changes, ...versions) => {
    if (changes.put.some(([key]) => key.includes("/rows/"))) await ((held = true), released);
    return write(changes, ...versions);
  };
  const phone = await device(alice, { storage, transports: ["events"] });
  const list = phone.q.list(tasks.path);
  const states = new Set();
  list.subscribe(() => states.add(list.state));
  await until("the answer is being stored", () => held);
  phone.offline();
  await sleep(500); // longer than the pause after a failure
  release();
  await shows(list, { a: { n: 1 } });
  await until("it is offline", () => list.state === "offline");
  assert.ok(!states.has("live"));
  phone.online();
  await settled(list);
});

// Real tabs that are closed, frozen or offline. Each test also kills the leader of the nodes.
import assert from "node:assert/strict";
import { password } from "../harness/cluster.mjs";
import { family, freeze, newToken, sees, settled, shows } from "./family.mjs";

async function oneTabLeads(world) {
  const { cluster, join, open, put } = await family(world);
  const tabs = [await join("alice")];
  while (tabs.length < 8) tabs.push(await open(tabs[0].context()));
  const leader = () =>
    world.until("there is exactly one socket", async () => {
      const count = () => [...sockets].filter(({ readyState }) => readyState === 1).length;
      const counts = await Promise.all(tabs.map((tab) => tab.evaluate(count)));
      return counts.reduce((a, b) => a + b) === 1 && tabs.splice(counts.indexOf(1), 1)[0];
    });
  await tabs[7].evaluate(() => list.create({ n: 1 }, "a"));
  for (const tab of tabs) await shows(tab, { a: { n: 1 } });

  await (await leader()).close();
  await put("a", { n: 2 });
  for (const tab of tabs) await shows(tab, { a: { n: 2 } });

  const frozen = await leader();
  const wake = await freeze(frozen, 15_000);
  await cluster.killLeader();
  await tabs[0].evaluate(() => list.update("a", { n: 3 }));
  for (const tab of tabs) await shows(tab, { a: { n: 3 } });
  await wake();
  await shows(frozen, { a: { n: 3 } });
  tabs.push(frozen);
  await leader();
}

async function followsForAll(world) {
  const { api, cluster, join, open } = await family(world);
  await api("PUT", "-old", {});
  const first = await join("alice");
  const second = await open(first.context());
  await settled(second);
  await second.evaluate(() => void (window.done = follow(`${path}-old`, { where: { done: true } })));
  await cluster.killLeader();
  await api("PUT", "-old/records/a", { data: { done: true } });
  await shows(second, { a: { done: true } }, "done");
  await sees(second, () => done.state === "live");
  await second.close();
  await sees(first, () => {
    const { n } = said.findLast(({ get }) => get?.includes("done"));
    return said.some(({ drop }) => drop === n);
  });
}

async function rowsWithPoint(world) {
  const { api, cluster, join, open, put } = await family(world);
  await put("a", { n: 1 });
  const first = await join("alice");
  await first.evaluate(() => {
    const { put } = IDBObjectStore.prototype;
    IDBObjectStore.prototype.put = function (value, key) {
      if (!value.includes('"id":"b"')) return put.call(this, value, key);
      window.full = true;
      throw new DOMException("The disk is full", "QuotaExceededError");
    };
  });
  await put("b", { n: 2 });
  await put("c", { n: 3 });
  await sees(first, () => window.full);
  await assert.rejects(
    first.evaluate(() => list.create({}, "b")),
    /full/,
  );
  await shows(first, { a: { n: 1 } });
  await first.close();
  await cluster.killLeader();
  await api("DELETE", "/records/a");
  const second = await open(first.context());
  await shows(second, { b: { n: 2 }, c: { n: 3 } });
  await sees(second, () => said.find(({ get }) => get).get.includes("_since_revision"));
}

async function doneOnce(world) {
  const { cluster, join, open, put, stored } = await family(world);
  const first = await join("alice");
  await first.context().setOffline(true);
  await first.evaluate(async () => {
    for (let i = 0; i < 30; i++) await list.create({ n: 0 }, `r${i}`);
    for (let n = 1; n <= 30; n++) await list.update("r29", { n });
    window.beforeAnswer = () => new Promise(() => {});
  });
  await first.context().setOffline(false);
  // The server has done the first batch, but the tab ends before it hears of that.
  const unanswered = await sees(first, () => batches[0]);
  await first.close();
  await cluster.killLeader();
  await put("r0", { n: "later" });
  const second = await open(first.context());
  await settled(second);
  const records = await stored();
  await shows(second, records);
  assert.deepEqual([Object.keys(records).length, records.r0.n, records.r29.n], [30, "later", 30]);
  const sent = await second.evaluate(() => batches);
  assert.deepEqual(sent[0], unanswered);
  assert.ok(sent.length <= 3 && sent.every(({ size }) => size <= 25), JSON.stringify(sent));
}

async function nothingIsDropped(world) {
  const { api, cluster, join, stored } = await family(world);
  await api("PATCH", "", { data: { schema: { properties: { n: { type: "number" } } } } });
  const token = await newToken(cluster, "alice");
  const tab = await join("alice", { token });
  await cluster.api("DELETE", "/sessions/current", undefined, token);
  await cluster.killLeader();
  await tab.evaluate(async () => {
    for (const id of ["discard", "mend", "retry"]) await list.create({ n: "text" }, id);
    await list.create({ n: 1 }, "valid");
  });
  await sees(tab, () => list.state === "signed-out" && !q.user && list.pending === 4);
  await tab.evaluate((password) => q.signIn("alice", password), password);
  await sees(tab, () => !list.pending && list.unsent.length === 3);
  await sees(tab, () => list.unsent.every((u) => u.error.status === 400 && u.data.n === "text"));
  assert.deepEqual(await stored(), { valid: { n: 1 } });
  await tab.evaluate(() => list.unsent.find(({ id }) => id === "discard").discard());
  await tab.evaluate(() => list.update("mend", { n: 2 }));
  await settled(tab);
  await api("PATCH", "", { data: { schema: {} } });
  await tab.evaluate(() => list.unsent[0].retry());
  await shows(tab, { valid: { n: 1 }, mend: { n: 2 }, retry: { n: "text" } });
}

async function pendingShows(world) {
  const { cluster, join } = await family(world);
  const tab = await join("alice");
  await tab.evaluate(() => void (navigator.storage.persist = async () => (window.asked = true)));
  await tab.context().setOffline(true);
  await cluster.killLeader();
  await tab.evaluate(() => list.create({ n: 1 }, "a"));
  await sees(tab, () => window.asked && list.state === "offline" && list.pending === 1);
  await shows(tab, { a: { n: 1, pending: true } });
  await assert.rejects(
    tab.evaluate(() => q.signOut()),
    /not sent/,
  );
  await tab.context().setOffline(false);
  await shows(tab, { a: { n: 1 } });
}

export default [
  ["one of eight tabs leads, also after it is closed or frozen", oneTabLeads],
  ["the leader follows the lists of all tabs, and drops them with their tabs", followsForAll],
  ["a stream never resumes after a row that was not stored", rowsWithPoint],
  ["edits outlive their tab, go in batches, and are done once", doneOnce],
  ["a 401 keeps the edits, and other refusals park them", nothingIsDropped],
  ["edits that are only on the device are shown as such", pendingShows],
].map(([name, run], i) => ({ name, run, small: (seed) => seed % 3 === i % 3 }));

// With read replicas, the client uses the nearest node while that is healthy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, password } from "../../../scripts/harness/cluster.mjs";
import * as quinto from "../dist/quinto.min.js";
import { follow, settled, until } from "./harness.mjs";

test("it finds the replica, reads its own writes there, and leaves it", async (t) => {
  const cluster = await Cluster.start(process.env.QUINTO_BIN);
  t.after(cluster.stop);
  const near = cluster.nodes[2];
  await near.command("cluster", "demote", near.name);
  await until("it is known", async () => (await cluster.api("GET", "/__nodes__")).replicas);
  await cluster.api("PUT", "/accounts/alice", { data: { password } });

  let last;
  async function distant(url, init) {
    if (!url.startsWith(near.url)) await sleep(500);
    const answer = await fetch(url, init);
    if (init?.method === "GET" && url.includes("/records")) last = answer;
    return answer;
  }
  const device = { storage: quinto.memoryStorage(), locks: quinto.memoryLocks(), fetch: distant };
  const q = quinto.connect(cluster.url, device);
  t.after(() => q.close());
  await q.signIn("alice", password);
  const list = await follow(q, "default/tasks");
  await list.create({ n: 0 }, "a");
  await settled(list); // the edit is only queued, and a request would overtake it
  await until("the replica answers by itself", async () => {
    await q.query("default/tasks");
    return last.url.startsWith(near.url) && last.headers.get("Quinto-Staleness") > 0;
  });
  for (let n = 1; n <= 20; n++) {
    await q.request("PATCH", `${q.uri("default/tasks")}/records/a`, { data: { n } });
    assert.equal((await q.query("default/tasks")).data[0].n, n);
  }
  await near.kill();
  await list.update("a", { n: 0 });
  await settled(list);
});

// Lists in real pages: React, the README, a browser that crashes, and many records.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { chromium } from "../harness/packages.mjs";
import { family, sees, settled } from "./family.mjs";
import { script } from "./stage.mjs";
import { dist } from "./world.mjs";

async function readme(world) {
  const { url } = await world.cluster({}, 1); // its own: the example signs up under a fixed name
  const tab = await world.tab(await world.device(), url);
  const code = readFileSync(joinPath(dist, "../README.md"), "utf8").match(/```js\n(.*?)```/s)[1];
  const content = code
    .replace('"quinto"', '"/quinto.min.js"')
    .replace("http://127.0.0.1:8888", url);
  await tab.addScriptTag({ type: "module", content });
  await sees(tab, () => q.list("tasks").records.some(({ done, pending }) => done && !pending));
}

async function crash(world) {
  const { join, open, stored } = await family(world);
  const profile = mkdtempSync(joinPath(tmpdir(), "quinto-profile-"));
  world.after(() => rmSync(profile, { recursive: true, maxRetries: 5 }));
  const start = async () => {
    const options = { executablePath: world.chromium, args: ["--no-sandbox"] };
    const device = await chromium.launchPersistentContext(profile, options);
    world.after(() => device.close());
    return device;
  };
  const device = await start();
  const tab = await join("alice", { device });
  const tools = await device.browser().newBrowserCDPSession();
  const { processInfo } = await tools.send("SystemInfo.getProcessInfo");
  await device.setOffline(true);
  await tab.evaluate(() => list.create({ n: 1 }, "a"));
  process.kill(processInfo.find(({ type }) => type === "browser").id, "SIGKILL");
  await device.waitForEvent("close");
  await settled(await open(await start()));
  assert.deepEqual(await stored(), { a: { n: 1 } });
}

async function large(world) {
  const { bucket, cluster, join, open } = await family(world);
  const defaults = { method: "POST", path: `/buckets/${bucket}/collections/tasks/records` };
  const requests = Array(25).fill({ body: { data: { title: "Buy milk", done: false } } });
  for (let i = 0; i < 400; i++) {
    await cluster.api("POST", "/batch", { defaults, requests }, cluster.tokens.alice);
  }
  const loaded = (tab) => sees(tab, () => list.records.length === 10_000 && performance.now());
  const first = await join("alice");
  const times = [await loaded(first), await loaded(await open(first.context()))];
  const edit = async () => {
    const begun = performance.now();
    for (let n = 0; n < 20; n++) await list.update(list.records[n].id, { done: true });
    return (performance.now() - begun) / 20;
  };
  const [server, local, each] = [...times, await first.evaluate(edit)].map(Math.round);
  world.note(`From the server ${server} ms, from the local copy ${local} ms, an edit ${each} ms.`);
}

const component = `
  import { StrictMode } from "react";
  import { createRoot } from "react-dom/client";
  import { QuintoProvider, useCollection, useRecord, useUser } from "quinto/react";
  function Task() {
    const { records, state, pending } = useCollection(path, { where: { done: false } });
    const { record, update } = useRecord(path, "a");
    return <>
      <p>{useUser().name} {state} {pending} {records.map((task) => task.title)}</p>
      {record && <input value={record.title} onChange={(e) => update({ title: e.target.value })} />}
    </>;
  }
  createRoot(document.body).render(
    <StrictMode><QuintoProvider value={q}><Task /></QuintoProvider></StrictMode>,
  );`;

async function react(world) {
  const { join, put, stored } = await family(world);
  await put("a", { title: "!", done: false });
  const tab = await join("alice");
  await tab.addScriptTag({ content: await script(component) });
  await tab.locator("input").press("Home");
  await tab.keyboard.type("Buy milk");
  await tab.getByText("alice live 0 Buy milk!").waitFor();
  await settled(tab);
  assert.equal((await stored()).a.title, "Buy milk!");
}

export default [
  { name: "React's hooks keep the letters and the cursor of an input", small: true, run: react },
  { name: "the example of the package's README", run: readme },
  { name: "an edit outlives kill -9 of the browser", run: crash, notFirefox: "tests cannot keep a profile there" },
  { name: "10,000 records", run: large },
];

// What lists promise besides the seven rules.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { chromium } from "../admin/packages.mjs";
import { family, sees, settled, shows } from "./family.mjs";
import { dist } from "./world.mjs";

async function conflicts(world) {
  const { api, join, put } = await family(world);
  for (const id of ["fields", "guarded", "typed", "deleted"]) await put(id, { at: { x: 0, y: 0 } });
  const tab = await join("bob");
  await tab.context().setOffline(true);
  await tab.evaluate(async () => {
    const guard = (id) => ({ ifUnmodified: list.records.find((r) => r.id === id).last_modified });
    await list.update("fields", { at: { x: 1 } });
    await list.update("guarded", { at: 1 }, guard("guarded"));
    for (const at of [null, { a: 1 }, { b: 1 }, { a: 2 }]) {
      await list.update("typed", { at }, guard("typed"));
    }
    await list.update("deleted", { text: "kept" });
  });
  for (const id of ["fields", "guarded"]) await put(id, { at: { x: 0, y: 2 } });
  await api("DELETE", "/records/deleted");
  await tab.context().setOffline(false);
  await settled(tab);
  const unsent = await tab.evaluate(() => list.unsent.map((u) => [u.id, u.error.status, u.data]));
  assert.deepEqual(unsent.sort(), [
    ["deleted", 404, { text: "kept" }],
    ["guarded", 412, { at: 1 }],
  ]);
  await tab.evaluate(() => list.unsent.find(({ id }) => id === "guarded").retry());
  const [fields, guarded, typed] = [{ x: 1, y: 2 }, 1, { a: 2, b: 1 }].map((at) => ({ at }));
  await shows(tab, { fields, guarded, typed });
}

async function filters(world) {
  const { join, put } = await family(world);
  const tab = await join("alice");
  await tab.evaluate(() => {
    list.subscribe(() => {})();
    [window.one, window.two] = ["1", "2"].map((column) => q.list(path, { where: { column } }));
  });
  await sees(tab, () => one.state === "live" && two.state === "live" && said.some((m) => m.drop));
  for (const [column, has, lacks] of [
    ["1", "one", "two"],
    ["2", "two", "one"],
    ["1", "one", "two"],
  ]) {
    await put("a", { column });
    await shows(tab, { a: { column } }, has);
    await shows(tab, {}, lacks);
  }
  await tab.context().setOffline(true);
  await tab.evaluate(() => one.update("a", { column: "2" }));
  await shows(tab, { a: { column: "2", pending: true } }, "two");
}

async function withoutStream(world) {
  const { join, open } = await family(world);
  const first = await join("alice");
  await first.context().addInitScript(() => (WebSocket.prototype.send = () => {}));
  await first.evaluate(() => list.create({ n: 1 }, "a"));
  await settled(first);
  await first.close();
  const tab = await open(first.context());
  await tab.evaluate(() => list.update("a", { n: 2 }));
  await shows(tab, { a: { n: 2 } });
}

async function limits(world) {
  const settings = { "kinto.batch_max_requests": 4 };
  const { join, stored } = await family(world, await world.cluster(settings, 1));
  const tab = await join("alice");
  await tab.context().setOffline(true);
  await tab.evaluate(async () => {
    for (let i = 0; i < 20; i++)
      await list.create({ text: "x".repeat(i === 9 ? 5e6 : 1) }, `r${i}`);
  });
  await tab.context().setOffline(false);
  await settled(tab);
  assert.equal(Object.keys(await stored()).length, 19);
  assert.deepEqual(await tab.evaluate(() => list.unsent.map((u) => u.error.status)), [413]);
}

async function proxyPage(world) {
  const { join, put, stored } = await family(world);
  await put("a", {});
  const tab = await join("alice");
  await tab.route("**/batch", (route) => route.fulfill({ status: 404, body: "Gone" }), {
    times: 2,
  });
  await tab.evaluate(() => list.remove("a"));
  await settled(tab);
  assert.deepEqual(await stored(), {});
}

async function readme(world) {
  const { url } = await world.cluster();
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
      <input value={record.title} onChange={(event) => update({ title: event.target.value })} />
    </>;
  }
  createRoot(document.body).render(
    <StrictMode><QuintoProvider value={q}><Task /></QuintoProvider></StrictMode>,
  );`;

async function react(world) {
  const { join, put, stored } = await family(world);
  await put("a", { title: "!", done: false });
  const tab = await join("alice");
  const tools = process.env.CLIENT_TOOLS;
  const { outputFiles } = await createRequire(`${tools}/`)("esbuild").build({
    stdin: { contents: component, loader: "jsx", resolveDir: dist },
    nodePaths: [tools],
    bundle: true,
    jsx: "automatic",
    write: false,
  });
  await tab.addScriptTag({ content: outputFiles[0].text });
  await tab.locator("input").press("Home");
  await tab.keyboard.type("Buy milk");
  await tab.getByText("alice live 0 Buy milk!").waitFor();
  await settled(tab);
  assert.equal((await stored()).a.title, "Buy milk!");
}

export default [
  { name: "fields are merged, and real conflicts are shown", small: true, run: conflicts },
  { name: "a record moves from one filter to another, also offline", small: true, run: filters },
  { name: "an answer shows without a stream, on another origin", small: true, run: withoutStream },
  { name: "React's hooks keep the letters and the cursor of an input", small: true, run: react },
  { name: "a record that is too large does not hold up the others", run: limits },
  { name: "a proxy's 404 does not count as a removal", run: proxyPage },
  { name: "the example of the package's README", run: readme },
  { name: "an edit outlives kill -9 of the browser", run: crash },
  { name: "10,000 records", run: large },
];

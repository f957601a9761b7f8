// What depends on the browser: IndexedDB, Web Locks, the ways to read, and CORS. The page is on
// another origin than the node. CI runs half of these, in Chromium and in Firefox.
import assert from "node:assert/strict";
import { family, newToken, sees, settled, shows } from "./family.mjs";
import { isFirefox, startFirefox } from "../harness/browsers.mjs";
import { Line } from "../harness/line.mjs";
import { sampled, script } from "./stage.mjs";
import { site } from "./world.mjs";

/** Runs in each page: notes its connections to IndexedDB. */
function watchDatabases() {
  const { open } = IDBFactory.prototype;
  window.databases = [];
  IDBFactory.prototype.open = function (...args) {
    const request = open.apply(this, args);
    request.addEventListener("success", () => databases.push(request.result));
    return request;
  };
}

async function twoTabs(world) {
  const { join, open, put, stored } = await family(world);
  await put("a", { n: 0 });
  const first = await join("alice");
  const second = await open(first.context());
  await settled(second);
  // Only with the server's headers does a tab know that the other tab's write is its own.
  const version = await second.evaluate(() => list.records[0].last_modified);
  await first.evaluate(() => list.update("a", { done: true }));
  await shows(second, { a: { n: 0, done: true } });
  await first.context().setOffline(true);
  await first.evaluate((ifUnmodified) => list.update("a", { n: 1 }, { ifUnmodified }), version);
  await first.close();
  await shows(second, { a: { n: 1, done: true, pending: true } });
  await second.context().setOffline(false);
  await put("b", {});
  await shows(second, { a: { n: 1, done: true }, b: {} });
  assert.deepEqual(await stored(), { a: { n: 1, done: true }, b: {} });
}

async function closedConnection(world) {
  const { join, put, stored } = await family(world);
  const device = await world.device();
  await device.addInitScript(watchDatabases);
  const tab = await join("alice", { device });
  // Safari is reported to do this. There is no event.
  const close = () => tab.evaluate(() => databases.forEach((database) => database.close()));
  await close();
  await tab.evaluate(() => list.create({}, "mine"));
  await settled(tab);
  await close();
  await put("theirs", {});
  await shows(tab, { mine: {}, theirs: {} });
  assert.deepEqual(await stored(), { mine: {}, theirs: {} });
}

const clearing = (clear) => async (world) => {
  const { api, open, put } = await family(world);
  await api("PATCH", "", { permissions: { read: ["system.Everyone"] } });
  await put("a", {});
  const tab = await open(await world.device());
  await shows(tab, { a: {} });
  await settled(tab);
  await clear(tab);
  await put("b", {});
  await shows(tab, { a: {}, b: {} });
  await tab.close();
  const again = await open(tab.context());
  await settled(again);
  await shows(again, { a: {}, b: {} });
};

const deleteDatabases = (tab) =>
  tab.evaluate(async () => {
    for (const { name } of await indexedDB.databases()) {
      await new Promise((resolve) => (indexedDB.deleteDatabase(name).onsuccess = resolve));
    }
  });

async function clearSiteData(tab) {
  const tools = await tab.context().newCDPSession(tab);
  await tools.send("Storage.clearDataForOrigin", { origin: site, storageTypes: "indexeddb" });
}

/** Returns a device with room for 1,500 KB. */
async function smallDevice(world) {
  if (isFirefox(world.browser)) {
    const limit = { "dom.quotaManager.temporaryStorage.fixedLimit": 1500 };
    world.browser = await startFirefox(world.firefox, limit);
    world.after(() => world.browser.close());
    return world.device();
  }
  const device = await world.device();
  // Chromium remembers for a while how much room a site has, so the quota comes first.
  const blank = await device.newPage();
  await blank.goto(site);
  const tools = await device.newCDPSession(blank);
  await tools.send("Storage.overrideQuotaForOrigin", { origin: site, quotaSize: 1_500_000 });
  return device;
}

async function quota(world) {
  const { join, put, stored } = await family(world);
  const tab = await join("alice", { device: await smallDevice(world) });
  const text = Array.from({ length: 27_000 }, () => crypto.randomUUID()).join("");
  // Whether Chromium counts a refused write as stored is a matter of timing.
  for (let i = 0; i < 5; i++) {
    assert.equal(await tab.evaluate((text) => list.create({ text }).catch((e) => e.status), text), 507);
    await tab.evaluate(() => list.create({}));
  }
  await put("large", { text });
  await sees(tab, () => list.state === "storage-full");
  await tab.evaluate(() => list.create({}, "small"));
  await world.until("the small edit is sent", async () => (await stored()).small);
}

async function stoppedInTransaction(world) {
  const { join, open, stored } = await family(world);
  const first = await join("alice");
  const second = await open(first.context());
  await settled(second);
  const tools = await second.context().newCDPSession(second);
  await tools.send("Debugger.enable");
  const paused = new Promise((resolve) => tools.once("Debugger.paused", resolve));
  const late = second.evaluate(() => {
    // It stops when the first request of a write has succeeded, before any code hears of that.
    for (const name of ["get", "getAll", "add", "put", "delete"]) {
      const ask = IDBObjectStore.prototype[name];
      IDBObjectStore.prototype[name] = function (...args) {
        const request = ask.apply(this, args);
        if (this.transaction.mode === "readwrite") request.addEventListener("success", () => { debugger; });
        return request;
      };
    }
    return list.create({}, "late");
  });
  await paused;
  first.evaluate(() => list.create({}, "a")).catch(() => {});
  await world.until("the other tab's edit is sent", async () => (await stored()).a);
  await tools.send("Debugger.disable");
  await late;
  for (const tab of [first, second]) await shows(tab, { a: {}, late: {} });
}

/** Runs in a page: returns how three writes end, and what is stored after them. */
async function threeWrites() {
  const storage = (await import("/quinto.min.js")).indexedDBStorage("three writes");
  const write = (value, expected, next) => {
    const put = ["a", "b", "c"].map((key) => [key, value]);
    return storage.write({ remove: [], put }, expected, next).catch((error) => error.name);
  };
  const first = await write("first", "", "1");
  const outdated = await write("outdated", "", "2");
  // Adding a key twice makes a request in the middle fail.
  const { put } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.put = function (value, key) {
    return key === "b" ? this.add(value, "a") : put.call(this, value, key);
  };
  const torn = await write("torn", "1", "3");
  IDBObjectStore.prototype.put = put;
  const [stored] = await storage.read([["a", "z"]], 9);
  return { first, outdated, torn, stored, next: await write("next", "1", "4") };
}

async function allOrNothing(world) {
  const tab = await (await world.device()).newPage();
  await tab.goto(site);
  const stored = ["first", "first", "first"];
  const expected = { first: true, outdated: false, torn: false, stored, next: true };
  assert.deepEqual(await tab.evaluate(threeWrites), expected);
}

async function noWebSockets(world) {
  const cluster = await world.cluster({ "quinto.public_url": "" }, 1);
  const { path, put } = await family(world, cluster);
  const isStream = ({ headers }) => /event-stream/.test(headers.accept);
  for (const streams of [true, false]) {
    const line = await Line.to(cluster.url);
    world.after(() => line.close());
    line.sockets = false;
    line.onRequest = (request) => !streams && isStream(request) && { status: 403 };
    const tab = await world.tab(await world.device(), line.url);
    await tab.evaluate((token) => q.signInWithToken(token), cluster.tokens.alice);
    await tab.evaluate((path) => void (window.list = follow(path)), path);
    await settled(tab);
    await put("a", { streams });
    await shows(tab, { a: { streams } });
    assert.equal(isStream(line.requests.findLast(({ url }) => url.endsWith("/live"))), streams);
  }
}

async function waitingFile(world) {
  const settings = { "kinto.includes": "kinto.plugins.accounts kinto_attachment" };
  const { join, open, stored } = await family(world, await world.cluster(settings, 1));
  const first = await join("alice");
  await first.context().route("**/v1/**", (route) => route.abort());
  await first.evaluate(async () => {
    await list.create({}, "a");
    await list.attach("a", new File(["milk"], "to buy.txt"));
  });
  await first.close();
  const tab = await open(first.context());
  const content = async () => {
    const { fileURL } = await import("/files.js");
    return (await fetch(await fileURL(q, list.records[0].attachment))).text();
  };
  assert.equal(await sees(tab, content), "milk");
  await tab.context().unrouteAll();
  await tab.evaluate(() => dispatchEvent(new Event("online")));
  await settled(tab);
  assert.equal((await stored()).a.attachment.filename, "to buy.txt");
  assert.equal(await tab.evaluate(content), "milk");
}

const pages = `
  import { useLayoutEffect, useState } from "react";
  import { createRoot } from "react-dom/client";
  import { QuintoProvider, useCollection, useRecord, useUser } from "quinto/react";
  window.committed = new Set();
  function Tasks({ name }) {
    const user = useUser();
    const { records, state } = useCollection(name);
    const { record } = useRecord(name, "a");
    const titles = [...records, record].map((task) => task?.title ?? "").join("");
    useLayoutEffect(() => void (user?.name !== "alice" && committed.add(titles)));
    return <p>{name} {user?.name} {state} {titles}</p>;
  }
  function App() {
    const [shown, show] = useState(true);
    window.show = show;
    return <><Tasks name="stays" />{shown && <Tasks name="leaves" />}</>;
  }
  createRoot(document.body).render(<QuintoProvider value={q}><App /></QuintoProvider>);`;

async function nextUser(world) {
  const cluster = await world.cluster();
  const { join } = await family(world);
  await (await join("bob")).close();
  const tab = await join("alice", { token: await newToken(cluster, "alice") });
  await tab.addScriptTag({ content: await script(pages) });
  for (const name of ["stays", "leaves"]) {
    const uri = `/buckets/default/collections/${name}/records/a`;
    await cluster.api("PUT", uri, { data: { title: "secret" } }, cluster.tokens.alice);
    await tab.getByText(`${name} alice live secretsecret`).waitFor();
  }
  await tab.evaluate(() => show(false));
  await tab.getByText("leaves").waitFor({ state: "detached" });
  await tab.evaluate(() => q.signOut());
  await tab.evaluate((token) => q.signInWithToken(token).then(() => show(true)), cluster.tokens.bob);
  for (const name of ["stays", "leaves"]) await tab.getByText(`${name} bob live`).waitFor();
  assert.deepEqual(await tab.evaluate(() => [...committed]), [""]);
}

const NO_TOOLS = "it needs the developer tools of Chromium";
const WAITS = "it does hold them up: see decision 27";

export default [
  ["a tab sends the edit of a closed one, and knows it as its own", twoTabs],
  ["a write that is outdated, or fails halfway, changes nothing", allOrNothing],
  ["a connection to IndexedDB that is closed without an event is opened again", closedConnection],
  ["a visitor's database is deleted, and the list stays whole", clearing(deleteDatabases)],
  ["a visitor's site data is cleared, and the list stays whole", clearing(clearSiteData), NO_TOOLS],
  ["a full quota is told as such, and small edits go on", quota],
  ["a tab that stops inside a transaction holds up no other", stoppedInTransaction, WAITS],
  ["without WebSockets it reads by event streams, or else by polling", noWebSockets],
  ["a file waits in IndexedDB, and can be shown meanwhile", waitingFile],
  ["React shows the next user nothing of the last", nextUser],
].map(([name, run, notFirefox], i) => ({ name, run, notFirefox, small: i < 2 || sampled(i % 2, 2) }));

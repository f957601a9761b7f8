// What the tests of the client have in common: alice and bob, who share a list.
import assert from "node:assert/strict";
import { isFirefox } from "../harness/browsers.mjs";
import { password } from "../harness/cluster.mjs";
import { until } from "../harness/until.mjs";

/** Returns the token of a new session. */
export const newToken = (cluster, name) =>
  until(
    "a session is open",
    async () => (await cluster.api("POST", "/sessions", {}, name)).data.token,
  );

/** Passwords are slow, so each user of a cluster signs in only once. */
async function tokenOf(cluster, name) {
  cluster.tokens ??= {};
  if (cluster.tokens[name]) return cluster.tokens[name];
  await cluster.api("PUT", `/accounts/${name}`, { data: { password } });
  return (cluster.tokens[name] = await newToken(cluster, name));
}

/** Runs in each page: notes what the client sends, and lets a test lose answers. */
function spy() {
  const { fetch } = window;
  Object.assign(window, { batches: [], said: [], sockets: new Set() });
  window.fetch = async (url, options) => {
    const writes = `${url}`.endsWith("/batch") && /"(PUT|PATCH|DELETE)"/.test(options.body);
    if (!writes) return fetch(url, options);
    const answer = await fetch(url, options);
    const key = new Headers(options.headers).get("Idempotency-Key");
    if (answer.ok) batches.push({ key, size: JSON.parse(options.body).requests.length });
    await window.beforeAnswer?.();
    return answer;
  };
  const { send } = WebSocket.prototype;
  WebSocket.prototype.send = function (message) {
    sockets.add(this);
    said.push(JSON.parse(message));
    send.call(this, message);
  };
  // It hides nothing, but the core treats it as it treats real keys.
  window.keys = {
    seal: async (uri, data) => ({ sealed: JSON.stringify(data) }),
    open: async (uri, { sealed }) => JSON.parse(sealed),
  };
}

/** Waits until a function returns something true in a tab. */
export const sees = (tab, check, arg) => until(`${check}`, () => tab.evaluate(check, arg));

/** Waits until a tab's list is live and has sent everything. */
export const settled = (tab) => sees(tab, () => list.state === "live" && !list.pending);

/** Returns records by their ids, without the fields that the server adds. */
export const byID = (records) =>
  Object.fromEntries(records.map(({ id, last_modified, schema, ...fields }) => [id, fields]));

/** Waits until a tab shows exactly these records. */
export const shows = (tab, records, name = "list") =>
  until("a tab shows the records", async () => {
    const text = await tab.evaluate((name) => JSON.stringify(window[name].records), name);
    assert.deepEqual(byID(JSON.parse(text)), records);
    return true;
  });

/**
 * Stops all scripts of a tab between two tasks. Returns a function that wakes it. Firefox has no
 * debugger for tests, so there the tab is kept busy for `ms`.
 */
export async function freeze(tab, ms) {
  if (isFirefox(tab.context().browser())) {
    await tab.evaluate((ms) => {
      setTimeout(() => {
        for (const end = Date.now() + ms; Date.now() < end; );
      });
    }, ms);
    return () => tab.evaluate(() => {});
  }
  const tools = await tab.context().newCDPSession(tab);
  await tools.send("Debugger.enable");
  const paused = new Promise((resolve) => tools.once("Debugger.paused", resolve));
  const expression = "setTimeout(() => { debugger; })";
  const woken = tools.send("Runtime.evaluate", { expression }).catch(() => {});
  await paused;
  return async () => {
    await tools.send("Debugger.disable");
    await woken;
  };
}

let families = 0;

/** Makes a new bucket of alice's with the list "tasks", which bob may write. */
export async function family(world, cluster) {
  cluster ??= await world.cluster();
  const bucket = `family${++families}`;
  const path = `${bucket}/tasks`;
  const uri = `/buckets/${bucket}/collections/tasks`;
  const alice = await tokenOf(cluster, "alice");
  /** Sends a request as alice, to the collection or below it. */
  const api = (method, below, body) => cluster.api(method, uri + below, body, alice);
  await cluster.api("PUT", `/buckets/${bucket}`, {}, alice);
  await api("PUT", "", { permissions: { write: ["account:bob"] } });
  // Clients know only the leader, so killing it takes their node away, too.
  const { url } = await cluster.leader();

  /** Opens a tab in which the list is the global `list`. */
  async function open(device, token) {
    const tab = await world.tab(device, url);
    if (token) await tab.evaluate((token) => q.signInWithToken(token), token);
    await tab.evaluate((path) => void (window.list = follow((window.path = path))), path);
    return tab;
  }

  /** Opens the first tab of a new device, and waits until it is live and knows all nodes. */
  async function join(name, { token, device } = {}) {
    device ??= await world.device();
    await device.addInitScript(spy);
    const tab = await open(device, token ?? (await tokenOf(cluster, name)));
    await settled(tab);
    await sees(tab, (count) => q.nodes.length === count, cluster.nodes.length);
    return tab;
  }

  const stored = async () => byID((await api("GET", "/records")).data);
  const put = (id, data) => api("PUT", `/records/${id}`, { data });
  return { cluster, bucket, path, api, open, join, stored, put };
}

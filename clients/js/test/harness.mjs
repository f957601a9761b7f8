// What the tests in Node share: one real node for each file, and users, collections and devices.
// scripts/js-client/run runs them. A device and its tabs end with the test that has made them.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { after, afterEach } from "node:test";
import { Cluster, password } from "../../../scripts/harness/cluster.mjs";
import { Line } from "../../../scripts/harness/line.mjs";
import { patience, until } from "../../../scripts/harness/until.mjs";
import * as quinto from "../dist/quinto.min.js";

export { password, until };

/** Loads a package of scripts/tools/client. */
export const tool = createRequire(`${process.env.CLIENT_TOOLS}/`);

patience.ms = (process.env.PATIENCE ?? 90) * 1000;

let cluster;
let names = 0;
const devices = [];

afterEach(() => {
  for (const device of devices.splice(0)) device.close();
});
after(() => cluster?.stop());

/** Starts the node of this file, and returns it. It has `url`, `backup()` and `restore(file)`. */
export async function start(settings) {
  const usual = {
    "kinto.includes":
      "kinto.plugins.accounts kinto.plugins.default_bucket kinto_attachment quinto.people",
    "quinto.attachments_access": "record",
    "quinto.public_url": "", // or devices would find a way around their lines
    "quinto.rate_signup": 0,
  };
  cluster = await Cluster.start(process.env.QUINTO_BIN, { ...usual, ...settings }, 1);
  return cluster.nodes[0];
}

/**
 * Creates an account with a session. It has `name`, `id`, `token` and `api(method, path, body)`,
 * which throws for a 4xx. Passwords are slow, so the tests of a file share their users.
 */
export async function user(name) {
  await cluster.api("PUT", `/accounts/${name}`, { data: { password } });
  const { token } = (await cluster.api("POST", "/sessions", {}, name)).data;
  const api = (method, path, body) => cluster.api(method, path, body, token);
  return { name, id: `account:${name}`, token, api };
}

/** Returns records by their ids, without the fields that the server adds. */
export const byID = (records) =>
  Object.fromEntries(records.map(({ id, last_modified, schema, ...fields }) => [id, fields]));

/** Creates a collection in a new bucket. Its functions act on the server, as `owner`. */
export async function collection(owner, records = {}, permissions = {}) {
  const name = `b${++names}`;
  const bucket = `/buckets/${name}`;
  const uri = `${bucket}/collections/tasks`;
  const api = (method, below, body) => owner.api(method, uri + below, body);
  await owner.api("PUT", bucket, {});
  await api("PUT", "", { permissions });
  async function fill(records) {
    const requests = Object.entries(records).map(([id, data]) => {
      return { method: "PUT", path: `${uri}/records/${id}`, body: { data } };
    });
    while (requests.length) await owner.api("POST", "/batch", { requests: requests.splice(0, 25) });
  }
  await fill(records);
  return {
    path: `${name}/tasks`,
    bucket,
    uri,
    api,
    fill,
    stored: async () => byID((await api("GET", "/records")).data),
    put: (id, data, permissions) => api("PUT", `/records/${id}`, { data, permissions }),
    patch: (id, data) => api("PATCH", `/records/${id}`, { data }),
    remove: (id) => api("DELETE", `/records/${id}`),
    require: (schema) => api("PATCH", "", { data: { schema } }),
  };
}

/** Tabs that share a storage, locks and a `line`. `q` is the newest tab. */
class Device {
  tabs = [];

  /** Opens one more tab, and returns its connection. */
  async tab(options) {
    this.q = quinto.connect(this.line.url, { ...this.options, ...options });
    this.tabs.push(this.q);
    await this.q.ready;
    return this.q;
  }

  /** Closes all tabs, and opens a new one. */
  reload() {
    for (const q of this.tabs.splice(0)) q.close();
    return this.tab();
  }

  offline() {
    this.line.up = false;
    this.line.cut();
  }

  online() {
    this.line.up = true;
    for (const q of this.tabs) q.internal.reconnect();
  }

  close() {
    for (const q of this.tabs) q.close();
    this.line.close();
  }
}

/**
 * Returns a new device with one tab, signed in if there is a `user`. `options` are for `connect`.
 */
export async function device(user, options) {
  const made = Object.assign(new Device(), {
    line: await Line.to(cluster.url),
    options: { storage: quinto.memoryStorage(), locks: quinto.memoryLocks(), ...options },
  });
  devices.push(made);
  await made.tab();
  if (user) await made.q.signInWithToken(user.token);
  return made;
}

/** Waits until `get` returns something that is deeply equal to `expected`. */
export const becomes = (get, expected) =>
  until(`${get} is as expected`, async () => (assert.deepEqual(await get(), expected), true));

/** Waits until a list shows exactly these records. */
export const shows = (list, records) => becomes(() => byID(list.records), records);

/** Waits until a list is live, and its edits are answered. */
export const settled = (list) => becomes(() => [list.state, list.pending], ["live", 0]);

/** Subscribes to a list, waits until it is settled, and returns it. */
export async function follow(q, path, options) {
  const list = q.list(path, options);
  list.subscribe(() => {});
  await settled(list);
  return list;
}

/** Returns the refused edits of a list, each as `[id, status, data]`. */
export const refusals = (list) =>
  list.unsent.map(({ id, error, data }) => [id, error.status, data]);

/** The usual start: a collection `tasks` of a user, whose device `phone` follows it as `list`. */
export async function usual(user, records, options) {
  const tasks = await collection(user, records);
  const phone = await device(user, options);
  return { tasks, phone, list: await follow(phone.q, tasks.path) };
}

/** Takes a device offline while `work` runs, and waits until its list has caught up again. */
export async function away(device, list, work) {
  device.offline();
  await until("the list is not live", () => list.state !== "live");
  await work();
  device.online();
  await settled(list);
}

/**
 * Lets the server do the next edit of a device, but loses the answer, and takes the device offline.
 * Resolves when that has happened.
 */
export async function loseAnswer(device) {
  const { line } = device;
  line.onMessage = () => "cut"; // or the stream would tell what has happened
  const writes = ({ url, body }) =>
    url.endsWith("/attachment") || /"(PUT|PATCH|DELETE)"/.test(body);
  line.onRequest = (request) => writes(request) && "hang";
  await until("the server has answered", () => line.requests.find(({ withheld }) => withheld));
  device.offline();
  Object.assign(line, { onMessage: undefined, onRequest: undefined, requests: [] });
}

/** Returns `count` records with the ids r000, r001 and so on. */
export const numbered = (count, fields = {}) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`r${`${i}`.padStart(3, 0)}`, fields]),
  );

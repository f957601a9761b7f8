// The real service: three nodes, the users, and the lists of the present run.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { Cluster, password } from "../../../../scripts/harness/cluster.mjs";
import { until } from "../../../../scripts/harness/until.mjs";
import { bytesOf, Network, send } from "./network.mjs";
import { fieldsOf } from "./records.mjs";
import { LISTS, MAX_SIZE } from "./server.mjs";

export const PASSPHRASE = "seven herons cross the lake";

const settings = {
  "kinto.includes":
    "kinto.plugins.accounts kinto.plugins.default_bucket kinto_attachment quinto.people",
  "kinto.bucket_create_principals": "system.Authenticated",
  "kinto.record_read_principals": "account:auditor",
  "quinto.attachments_access": "record",
  "quinto.rate_people": 0,
  "quinto.events_retained": 1000,
  // Followers lag more than by default, and idle nodes need half as much of the processor.
  "quinto.commit_timeout_ms": 30,
};

/**
 * Unlocking takes a tenth of a second on purpose. All users have one passphrase, so it can be kept.
 */
const derived = new Map();
const deriveBits = crypto.subtle.deriveBits.bind(crypto.subtle);
crypto.subtle.deriveBits = (algorithm, ...rest) => {
  if (algorithm.name !== "PBKDF2") return deriveBits(algorithm, ...rest);
  const salt = `${algorithm.salt}`;
  if (!derived.has(salt)) derived.set(salt, deriveBits(algorithm, ...rest));
  return derived.get(salt).then((bits) => bits.slice(0));
};

export class Service {
  /** By name: the user's own `bucket`, and the `token` of a session that no device uses. */
  users = {};
  #runs = 0;
  #turn = 0;

  /** `client` has the exports of the package. */
  static async start(program, client) {
    const service = new Service();
    service.client = client;
    // On one thread each, nodes that mostly wait need far less of the processor.
    process.env.GOMAXPROCS ??= "1";
    service.cluster = await Cluster.start(program, settings);
    const { ini } = service.cluster.nodes[0];
    for (const name of ["alice", "bob", "auditor"]) {
      execFileSync(program, ["create-user", "--ini", ini, "-u", name, "-p", password]);
      const token = await service.session(name);
      const { bucket } = (await service.cluster.api("GET", "/", undefined, token)).user;
      service.users[name] = { token, bucket };
    }
    (await service.#unlocked("bob")).q.close();
    return service;
  }

  /** Returns the token of a new session. */
  session = (name) =>
    until(`${name} has a session`, async () => {
      return (await this.cluster.api("POST", "/sessions", {}, name)).data.token;
    });

  /**
   * Sends a request to the nodes in turn until one answers, and returns the status and the body.
   */
  request(user, method, path, data) {
    const headers = { Authorization: `Bearer ${this.users[user].token}` };
    if (data) headers["Content-Type"] = "application/json";
    if (path !== "/batch") headers["Idempotency-Key"] = crypto.randomUUID();
    return until(`${method} ${path} is answered`, async () => {
      const url = `${this.cluster.urls[this.#turn++ % 3]}/v1${path}`;
      const answer = await send(url, { method, headers, body: JSON.stringify(data) });
      const body = JSON.parse(await bytesOf(answer));
      return answer.statusCode < 500 && { status: answer.statusCode, body };
    });
  }

  /** Does what must succeed, by default as Alice. */
  async write(method, path, data, user = "alice") {
    const { status, body } = await this.request(user, method, path, data);
    assert.ok(status < 300, `${method} ${path}: ${JSON.stringify(body)}`);
  }

  async #unlocked(user) {
    const { connect, memoryStorage, memoryLocks, unlock } = this.client;
    const { fetch } = new Network();
    const q = connect(this.cluster.urls, { storage: memoryStorage(), locks: memoryLocks(), fetch });
    await q.signInWithToken(this.users[user].token);
    return { q, keysOf: await unlock(q, PASSPHRASE) };
  }

  /** Gets the `keys` of the diary on a new device of Alice, which follows no list. */
  async #getKeys() {
    this.keysClient?.close();
    const { q, keysOf } = await this.#unlocked("alice");
    this.keysClient = q;
    this.keys = await keysOf(this.uris.diary);
  }

  /** Replaces the lists of the last run by empty ones. */
  async begin() {
    await this.cluster.heal();
    // Beyond 100 sessions of a user the oldest ends, which would be ours.
    for (const user of ["alice", "bob"]) await this.write("DELETE", "/sessions", undefined, user);
    for (const user of this.bucket ? ["alice", "bob"] : []) {
      await this.request(user, "DELETE", this.uris[user]);
    }
    if (this.bucket) await this.request("alice", "DELETE", this.bucket);
    const name = (this.name = `run${++this.#runs}`);
    this.bucket = `/buckets/${name}`;
    this.group = `${this.bucket}/groups/helpers`;
    this.uris = {
      alice: `/buckets/${this.users.alice.bucket}/collections/${name}`,
      bob: `/buckets/${this.users.bob.bucket}/collections/${name}`,
      tasks: `${this.bucket}/collections/tasks`,
      diary: `${this.bucket}/collections/diary`,
    };
    for (const user of ["alice", "bob"]) {
      await this.write("PUT", `/buckets/default/collections/${name}`, {}, user);
    }
    const schema = { type: "object", properties: { size: { maximum: MAX_SIZE } } };
    await this.write("PUT", this.bucket, {});
    await this.write("PUT", this.group, { data: { members: [] } });
    const permissions = { write: ["account:bob"] };
    await this.write("PUT", this.uris.tasks, { data: { schema }, permissions });
    await this.write("PUT", this.uris.diary, {});
    await this.#getKeys();
    await this.keys.share("account:bob");
    this.#opened = new Map();
    await this.#skipChanges();
  }

  /**
   * Returns the path by which a device names a list. That of an own list is the same for both
   * users.
   */
  pathOf = (list) => (list in this.users ? this.name : `${this.name}/${list}`);

  /** Returns the model's name of a record, or of a list. */
  keyOf(uri, user) {
    uri = uri.replace("/default/", `/${this.users[user]?.bucket}/`);
    const [collection, id] = uri.split("/records/");
    const list = LISTS.find((list) => this.uris[list] === collection);
    return list && id ? `${list}/${id}` : list;
  }

  #opened;

  /** Returns a record as the server has it, with `data` as the model has it. */
  async #read(list, record) {
    const { id, last_modified, jwe, attachment, ...plain } = record;
    const found = { stamp: last_modified, detached: attachment === null };
    if (list !== "diary") return { ...found, data: fieldsOf(record) };
    assert.deepEqual(plain, {}, "the diary has fields in plain text");
    if (!this.#opened.has(jwe)) {
      this.#opened.set(jwe, await this.keys.open(`${this.uris.diary}/records/${id}`, record));
    }
    const { kid } = JSON.parse(Buffer.from(jwe.split(".")[0], "base64url"));
    // The name of a file is sealed, but whether there is one is not.
    const sealed = this.#opened.get(jwe);
    const data = fieldsOf({ ...sealed, attachment: attachment && sealed.attachment });
    return { ...found, data, kid: +kid };
  }

  /** Returns what GETs of `lists` give to a user: by key the records, or by list the status. */
  async records(user, lists) {
    const requests = lists.map((list) => ({ method: "GET", path: `${this.uris[list]}/records` }));
    const { responses } = (await this.request(user, "POST", "/batch", { requests })).body;
    const found = {};
    for (const [i, list] of lists.entries()) {
      const { status, body } = responses[i];
      if (status !== 200) found[list] = status;
      for (const each of body.data ?? [])
        found[`${list}/${each.id}`] = await this.#read(list, each);
    }
    return found;
  }

  async #skipChanges() {
    this.position = (await this.request("auditor", "GET", "/changes")).body.next;
  }

  /** Returns the writes of records since the last call, in the server's order. */
  async changes() {
    const path = `/changes?_since_revision=${this.position}&_limit=1000`;
    const { body } = await this.request("auditor", "GET", path);
    assert.ok(!body.reset && !body.more, "the feed of changes is not whole");
    this.position = body.next;
    const writes = [];
    for (const { uri, action, data } of body.data) {
      const key = this.keyOf(uri);
      if (!key?.includes("/")) continue;
      const record =
        action === "delete" ? { data: null } : await this.#read(key.split("/")[0], data);
      writes.push({ key, ...record });
    }
    return writes;
  }

  /** Kills the leader, and waits for the next. `meanwhile` runs at the moment of the kill. */
  async failover(meanwhile) {
    await until("all nodes have a vote", async () => {
      const { members } = await this.cluster.api("GET", "/__cluster__");
      return members.filter(({ suffrage }) => suffrage === "voter").length === 3;
    });
    const leader = await this.cluster.leader();
    await meanwhile();
    await leader.kill();
    await this.cluster.leader();
    await this.cluster.heal();
  }

  async backup() {
    if (this.archive) fs.rmSync(this.archive);
    this.archive = await (await this.cluster.leader()).backup();
  }

  /** Destroys all nodes, and makes a new cluster from the last backup. */
  async restore() {
    const { nodes } = this.cluster;
    await Promise.all(nodes.map((node) => node.kill()));
    for (const { folder } of nodes.slice(1)) fs.rmSync(join(folder, "data"), { recursive: true });
    await nodes[0].restore(this.archive);
    await this.cluster.heal();
    await this.#getKeys();
    await this.#skipChanges();
  }

  stop() {
    this.keysClient?.close();
    this.cluster.stop();
  }
}

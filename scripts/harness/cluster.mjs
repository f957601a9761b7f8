// Real nodes for the tests of applications.
import { execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "./until.mjs";

/** The password of all users. */
export const password = "correct horse";

const defaults = {
  "kinto.userid_hmac_secret": "a secret for the tests of applications",
  "kinto.default_bucket_hmac_secret": "another one",
  "kinto.includes": "kinto.plugins.accounts kinto.plugins.default_bucket",
  "kinto.account_create_principals": "system.Everyone",
  "kinto.experimental_permissions_endpoint": true,
  "kinto.experimental_collection_schema_validation": true,
  "multiauth.policies": "account",
  "multiauth.policy.account.use": "kinto.plugins.accounts.AccountsPolicy",
  "quinto.cluster_principals": "system.Everyone",
};

/** A process reserves so many ports at a time, by listening on the first of them. */
const BLOCK = 100;
let lastPort = 0;

async function listen(port) {
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  return server.unref();
}

/**
 * Returns a free port that nobody else takes while its node is down: other tests have other blocks,
 * and outgoing connections get higher ports.
 */
export const freePort = () =>
  until("a port is free", async () => {
    if (!lastPort || (lastPort + 1) % BLOCK === 0) {
      const first = 12000 + randomInt(80) * BLOCK;
      await listen(first);
      lastPort = first;
    }
    const port = ++lastPort;
    await once((await listen(port)).close(), "close");
    return port;
  });

/** A node. Its `folder` has `quinto.ini`, `data`, `backups` and `log`. Its `url` has no `/v1`. */
class Node {
  running = false;

  /** Starts the process unless it runs, and waits until it can read and write. */
  async start() {
    if (this.running) return;
    const log = fs.openSync(join(this.folder, "log"), "a");
    const args = ["start", "--ini", this.ini, ...this.flags];
    this.process = spawn(this.program, args, { stdio: ["ignore", log, log] });
    fs.closeSync(log);
    this.running = true;
    this.ended = once(this.process, "exit").then(() => (this.running = false));
    const healthy = async () => (await fetch(`${this.url}/v1/__heartbeat__`)).ok;
    await until(`${this.name} is healthy`, () => !this.running || healthy());
    if (!this.running) throw new Error(fs.readFileSync(join(this.folder, "log"), "utf8"));
  }

  /** Kills the process, and waits for its end. */
  async kill() {
    this.process?.kill("SIGKILL");
    await this.ended;
  }

  /** Makes a backup, and returns the name of its file. */
  async backup() {
    const file = join(this.folder, `${crypto.randomUUID()}.backup`);
    await this.command("backup", "--to", file);
    return file;
  }

  /** Replaces all data of a single node by a backup, and starts it again. */
  async restore(file) {
    await this.kill();
    fs.rmSync(join(this.folder, "data"), { recursive: true });
    await this.command("restore", "--from", file, "--name", this.name);
    await this.start();
  }

  /** Copies the data of a single node, as a snapshot of its disk does. Returns the copy. */
  async copyDisk() {
    const copy = join(this.folder, crypto.randomUUID());
    await this.kill();
    const filter = (file) => !fs.statSync(file).isSocket();
    fs.cpSync(join(this.folder, "data"), copy, { recursive: true, filter });
    await this.start();
    return copy;
  }

  /** Puts such a copy back, and starts the node. With `recover` it begins a new history. */
  async setBack(copy, recover) {
    await this.kill();
    fs.rmSync(join(this.folder, "data"), { recursive: true });
    fs.renameSync(copy, join(this.folder, "data"));
    if (recover) await this.command("cluster", "recover", "--yes");
    await this.start();
  }

  /** Runs a command of quinto on its data. */
  command = (...args) =>
    promisify(execFile)(this.program, [...args, "--data", join(this.folder, "data")]);
}

export class Cluster {
  /** @type {Node[]} */
  nodes = [];
  folder = fs.mkdtempSync(join(tmpdir(), "quinto-app-"));

  /** Starts nodes. `settings` add to the defaults; it can be a function of the nodes' addresses. */
  static async start(program, settings = {}, size = 3) {
    const cluster = new Cluster();
    process.on("exit", cluster.stop);
    const addresses = () =>
      Promise.all(Array.from({ length: size }, async () => `127.0.0.1:${await freePort()}`));
    const [http, raft, gossip] = [await addresses(), await addresses(), await addresses()];
    cluster.urls = http.map((address) => `http://${address}`);
    cluster.url = cluster.urls[0];
    for (const [i, url] of cluster.urls.entries()) {
      const name = `n${i + 1}`;
      const folder = join(cluster.folder, name);
      const ini = join(folder, "quinto.ini");
      const lines = Object.entries({
        ...defaults,
        "quinto.public_url": `${url}/v1`,
        "quinto.data_dir": join(folder, "data"),
        "quinto.backup_to": join(folder, "backups"),
        ...(typeof settings === "function" ? settings(cluster.urls) : settings),
      }).map(([key, value]) => `${key} = ${value}\n`);
      fs.mkdirSync(folder);
      fs.writeFileSync(ini, `[app:main]\n${lines.join("")}`);
      const flags = ["--name", name, "--http", http[i]];
      if (size > 1) {
        flags.push("--expect", size, "--join", gossip.join());
        flags.push("--cluster", raft[i], "--gossip", gossip[i]);
      }
      cluster.nodes.push(Object.assign(new Node(), { program, name, folder, ini, url, flags }));
    }
    await cluster.heal();
    for (const url of size > 1 ? cluster.urls : []) {
      const known = async () => (await (await fetch(`${url}/v1/__nodes__`)).json()).data;
      await until("the nodes know each other", async () => (await known()).length === size);
    }
    return cluster;
  }

  /** Starts all nodes that are down. */
  heal = () => Promise.all(this.nodes.map((node) => node.start()));

  /** Returns the node that leads. During an election, it waits. */
  leader = () =>
    until("there is a leader", async () => {
      const { leader } = await this.api("GET", "/__cluster__");
      return this.nodes.find(({ name, running }) => running && name === leader);
    });

  /** Kills the leader and returns it. Nodes that were down are started first. */
  async killLeader() {
    await this.heal();
    const leader = await this.leader();
    await leader.kill();
    return leader;
  }

  /**
   * Sends a request to a running node until it is answered, and returns the body. It throws for a
   * 4xx. `as` is the name of a user, or a token.
   */
  async api(method, path, body, as) {
    const headers = { "Content-Type": "application/json" };
    if (path !== "/sessions") headers["Idempotency-Key"] = crypto.randomUUID();
    if (as?.startsWith("qs_")) headers.Authorization = `Bearer ${as}`;
    else if (as) headers.Authorization = `Basic ${btoa(`${as}:${password}`)}`;
    const { status, text } = await until(`${method} ${path} is answered`, async () => {
      const { url } = this.nodes.find(({ running }) => running);
      const answer = await fetch(`${url}/v1${path}`, { method, headers, body: JSON.stringify(body) });
      return answer.status < 500 && { status: answer.status, text: await answer.text() };
    });
    if (status < 400) return text && JSON.parse(text);
    throw Object.assign(new Error(`${method} ${path}: ${text}`), { status });
  }

  stop = () => {
    process.off("exit", this.stop);
    for (const node of this.nodes) node.kill();
    fs.rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  };
}

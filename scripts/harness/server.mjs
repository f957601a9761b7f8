// A node with data for the tests.
import { execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const settings = `[server:main]
host = 127.0.0.1
[app:main]
kinto.userid_hmac_secret = a
kinto.default_bucket_hmac_secret = b
kinto.experimental_permissions_endpoint = true
`;

/** Settings for users with accounts. */
export const accounts = `kinto.includes = kinto.plugins.accounts kinto.plugins.history kinto.plugins.admin
kinto.account_create_principals = system.Everyone
quinto.accounts_on_first_use = true
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
`;

/** Returns a free port. */
export const freePort = () =>
  new Promise((resolve) => {
    const probe = createServer().listen(0, "127.0.0.1", () => {
      const { port } = probe.address();
      probe.close(() => resolve(port));
    });
  });

export const orderSchema = {
  type: "object",
  required: ["number"],
  properties: {
    number: { type: "string", title: "Order number" },
    status: { type: "string", title: "Status", enum: ["new", "paid", "shipped"] },
    total: { type: "number", title: "Total" },
    express: { type: "boolean", title: "Express" },
    address: { type: "object", title: "Address", properties: { city: { type: "string", title: "City" } } },
  },
};

export class Server {
  /**
   * @param {{ini?: string, port?: number, flags?: string[], operators?: string, validates?: boolean}} [settings] ini: other policies than
   *   accounts; operators: who may manage the cluster
   */
  static async start(quinto, { ini: more = accounts, port, flags = [], operators = "system.Authenticated", validates = true } = {}) {
    const server = new Server();
    server.program = quinto;
    server.folder = mkdtempSync(join(tmpdir(), "quinto-admin-"));
    const ini = join(server.folder, "quinto.ini");
    const own = `quinto.data_dir = ${server.folder}/data\nquinto.backup_to = ${server.folder}/backups\nquinto.cluster_principals = ${operators}\n`;
    writeFileSync(ini, `${settings}${own}kinto.experimental_collection_schema_validation = ${validates}\n${more}`);
    server.port = port ?? (await freePort());
    server.url = `http://127.0.0.1:${server.port}`;
    server.command = ["start", "--ini", ini, "--http", `127.0.0.1:${server.port}`, ...flags];
    process.on("exit", server.stop);
    await server.run();
    return server;
  }

  /** Starts three nodes that are one service: n1, n2 and n3. more has further settings for each of them. */
  static async cluster(quinto, more = []) {
    const ports = await Promise.all(Array.from({ length: 6 }, freePort));
    const join = ports.slice(3).map((port) => `127.0.0.1:${port}`).join(",");
    const flags = (i) => ["--name", `n${i + 1}`, "--expect", "3", "--join", join, "--cluster", `127.0.0.1:${ports[i]}`, "--gossip", `127.0.0.1:${ports[3 + i]}`];
    return Promise.all([0, 1, 2].map((i) => Server.start(quinto, { flags: flags(i), ini: accounts + (more[i] ?? "") })));
  }

  /** Starts the process, or starts it again after kill. */
  async run() {
    this.process = spawn(this.program, this.command, { stdio: "ignore" });
    for (let i = 0; i < 600; i++) {
      if (await fetch(`${this.url}/v1/__lbheartbeat__`).then(({ ok }) => ok, () => false)) return;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    throw new Error("the node does not answer");
  }

  kill = () => this.process.kill("SIGKILL");

  stop = () => {
    process.off("exit", this.stop);
    this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  };

  /** Creates an account that the settings give rights to. Nobody can do this over HTTP. */
  createUser = (name) => promisify(execFile)(this.program, ["create-user", "--ini", this.command[2], "-u", name, "-p", "secret"]);

  /** Returns the link of `quinto admin`. */
  link = async () => (await promisify(execFile)(this.program, ["admin", "--ini", this.command[2]])).stdout.trim();

  /** Sends a request as alice or another user. It throws unless the answer is 2xx, or has the given status. */
  async api(method, path, body, { user = "alice", headers = {}, status } = {}) {
    const authorization = `Basic ${Buffer.from(`${user}:secret`).toString("base64")}`;
    const response = await fetch(`${this.url}/v1${path}`, {
      method,
      headers: { authorization, ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
      body: typeof body === "string" || body === undefined ? body : JSON.stringify(body),
    });
    if (status ? response.status !== status : !response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response;
  }

  /** Returns an object as text, so that numbers stay as they are. */
  text = async (path) => (await this.api("GET", path)).text();

  json = async (path) => (await this.api("GET", path)).json();

  /** Creates a bucket with a collection of orders, o0 to oN, and returns the path of the records. */
  async orders(bucket, count = 0, batch = 25) {
    await this.api("PUT", `/buckets/${bucket}`);
    await this.api("PUT", `/buckets/${bucket}/collections/orders`, { data: { schema: orderSchema } });
    const records = `/buckets/${bucket}/collections/orders/records`;
    const requests = Array.from({ length: count }, (_, i) => ({
      path: `${records}/o${i}`,
      body: { data: { number: `SO-${i}`, status: ["new", "paid", "shipped"][i % 3], total: i + 0.5, address: { city: "Oslo" } } },
    }));
    for (let i = 0; i < count; i += batch) await this.api("POST", "/batch", { defaults: { method: "PUT" }, requests: requests.slice(i, i + batch) });
    return records;
  }
}

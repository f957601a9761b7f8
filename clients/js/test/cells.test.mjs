// A bucket moves as docs/how-to/cells.md says, between two cells with one OpenID provider.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { Cluster } from "../../../scripts/harness/cluster.mjs";
import { fileURL } from "../dist/files.js";
import { byID, loseAnswer, refusals, settled, shows, start, until, usual } from "./harness.mjs";

const provider = createServer((_, answer) => {
  const endpoints = { authorization_endpoint: issuer, token_endpoint: issuer };
  const asked = { userinfo_endpoint: issuer, introspection_endpoint: issuer };
  const token = { sub: "alice", active: true, client_id: "quinto" };
  answer.setHeader("Content-Type", "application/json");
  answer.end(JSON.stringify({ issuer, ...endpoints, ...asked, ...token }));
});
await once(provider.listen(0, "127.0.0.1").unref(), "listening");
const issuer = `http://127.0.0.1:${provider.address().port}`;

const settings = {
  "kinto.includes": "kinto.plugins.openid kinto.plugins.history kinto_attachment",
  "multiauth.policies": "company",
  "multiauth.policy.company.use": "kinto.plugins.openid.OpenIDConnectPolicy",
  "multiauth.policy.company.issuer": issuer,
  "multiauth.policy.company.client_id": "quinto",
  "quinto.attachments_access": "record",
  "quinto.public_url": "",
};
const second = await Cluster.start(process.env.QUINTO_BIN, settings, 1);
after(second.stop);

/** Returns a cell as its user sees it. */
async function signIn(node) {
  async function api(method, path, body) {
    const headers = { "Content-Type": "application/json", Authorization: "Bearer alice" };
    const init = { method, headers, body: JSON.stringify(body) };
    return (await fetch(`${node.url}/v1${path}`, init)).json();
  }
  const run = (...args) => node.command(...args, "--ini", node.ini);
  return { url: node.url, api, run, token: (await api("POST", "/sessions", {})).data.token };
}
const [eu, us] = await Promise.all([await start(settings), second.nodes[0]].map(signIn));

async function move({ tasks, phone, list }, from = eu, to = us, ...flags) {
  const bucket = tasks.path.split("/")[0];
  const file = `${second.folder}/${crypto.randomUUID()}`;
  await from.run("freeze", bucket);
  const history = await from.api("GET", `${tasks.bucket}/history`);
  await from.run("export", "--bucket", bucket, "--to", file, "--attachments", `${file}-files`);
  await to.run("import", "--from", file, "--attachments-from", `${file}-files`, ...flags);
  assert.deepEqual(await to.api("GET", `${tasks.bucket}/history`), history);
  await from.run("freeze", bucket, "--delete");
  phone.line.pointAt(to.url);
  phone.online();
  await until("the session has ended", () => list.state === "signed-out");
  await phone.q.signInWithToken(to.token);
  await settled(list);
  await from.run("unfreeze", bucket); // for the way back
  list.onRestored((lost) => assert.deepEqual(lost, []))();
  const stored = byID((await to.api("GET", `${tasks.uri}/records`)).data);
  if (!list.unsent.length) await shows(list, stored);
  return stored;
}

test("a device that is offline during a move loses nothing, also on the way back", async () => {
  const made = await usual(eu, { a: { n: 1 }, gone: {}, file: {} });
  const { tasks, phone, list } = made;
  await list.attach("file", new File(["milk"], "milk.txt"));
  await settled(list);
  phone.line.onRequest = ({ body }) => body.includes("tried") && "drop";
  phone.line.requests = [];
  await list.update("file", { tried: true });
  await until("it is tried", () => phone.line.requests.some(({ body }) => body.includes("tried")));
  phone.offline();
  phone.line.onRequest = undefined;
  await list.update("a", { mine: true });
  await tasks.patch("a", { n: 2 });
  await tasks.remove("gone");
  const { file, ...others } = await move(made);
  assert.deepEqual(others, { a: { n: 2, mine: true } });
  assert.equal(await (await fetch(await fileURL(phone.q, file.attachment))).text(), "milk");
  phone.offline();
  await list.update("a", { n: 3 });
  assert.deepEqual((await move(made, us, eu, "--overwrite")).a, { n: 3, mine: true });
  assert.deepEqual(refusals(list), []);
});

test("an edit that meets the freeze is done in the new cell", async () => {
  const made = await usual(eu, { a: { n: 1 } });
  await eu.run("freeze", made.tasks.path.split("/")[0]);
  await made.list.add("a", { n: 1 });
  assert.deepEqual(await move(made), { a: { n: 2 } });
  assert.deepEqual(refusals(made.list), []);
});

test("an edit whose answer was lost is not done again in the new cell", async () => {
  const made = await usual(eu, { a: { n: 1 } });
  await Promise.all([loseAnswer(made.phone), made.list.add("a", { n: 1 })]);
  assert.deepEqual(await move(made), { a: { n: 2 } });
  assert.equal(made.list.unsent[0].error.details.outcome, "unknown");
});

test("a list that is live is not told of the deletion", async () => {
  const made = await usual(eu, { a: { n: 1 } });
  assert.deepEqual(await move(made), { a: { n: 1 } });
  const told = made.phone.line.messages.filter(({ data }) => /gone|deleted/.test(data?.reason));
  assert.deepEqual(told, []);
});

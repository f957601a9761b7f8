// Accounts, sharing, files and passkeys through the client. The examples' tests follow the mails.
import assert from "node:assert/strict";
import { addAuthenticator, codeOf } from "../harness/authenticator.mjs";
import { Provider } from "../harness/provider.mjs";
import { Server } from "../harness/server.mjs";
import { password } from "../harness/cluster.mjs";
import { sees, settled, shows } from "./family.mjs";
import { NO_AUTHENTICATOR } from "./stage.mjs";
import { site } from "./world.mjs";

const settings = {
  "kinto.includes":
    "kinto.plugins.accounts kinto.plugins.default_bucket kinto_attachment quinto.people",
  "quinto.attachments_access": "record",
  "quinto.passkey_origins": site,
};

/** Opens a tab with the small entries as globals, and the own list "tasks" as `list`. */
async function open(world, url, device) {
  const tab = await world.tab(device ?? (await world.device()), url);
  await tab.evaluate(async (password) => {
    for (const entry of ["account", "files", "passkeys", "totp"]) {
      Object.assign(window, await import(`/${entry}.js`));
    }
    const refusal = (promise) =>
      promise.then(
        () => "done",
        (error) => error.status ?? `${error}`,
      );
    Object.assign(window, { password, refusal, list: follow("tasks") });
  }, password);
  return tab;
}

async function signUp(world, cluster, name) {
  const tab = await open(world, cluster.urls);
  await tab.evaluate((name) => q.signUp(name, password), name);
  await settled(tab);
  return tab;
}

const gives = async (tab, action, want) => assert.deepEqual(await tab.evaluate(action), want);

async function accountLifecycle(world) {
  const cluster = await world.cluster(settings);
  const tab = await signUp(world, cluster, "ann");
  const other = await open(world, cluster.urls, tab.context());
  await gives(other, () => q.user.name, "ann");
  await gives(tab, () => refusal(q.signUp("ann", "another one")), 412);
  await tab.evaluate(() => list.create({ n: 1 }, "a"));
  await shows(other, { a: { n: 1 } });
  await cluster.killLeader();

  const key = await tab.evaluate(() => q.apiKey("backup", [{ path: "tasks", right: "read" }]));
  const record = `${await tab.evaluate(() => q.uri("tasks"))}/records/a`;
  await cluster.api("GET", record, undefined, key);
  await assert.rejects(cluster.api("DELETE", record, undefined, key), { status: 403 });
  await tab.evaluate(async () => {
    for (const { id, current } of await q.sessions()) if (!current) await q.endSession(id);
  });
  await assert.rejects(cluster.api("GET", record, undefined, key), { status: 401 });

  await tab.evaluate(() => changePassword(q, password, "pässwörd ☃"));
  await tab.evaluate(() => q.signOut());
  await sees(other, () => !q.user && list.state === "signed-out" && !list.records.length);
  await gives(tab, () => refusal(list.create({})), 401);
  await gives(tab, () => refusal(q.signIn("ann", password)), 401);
  await tab.evaluate(() => q.signIn("ann", "pässwörd ☃"));
  await shows(other, { a: { n: 1 } });
  await tab.evaluate(() => deleteAccount(q, "pässwörd ☃"));
  await gives(tab, () => refusal(q.signIn("ann", "pässwörd ☃")), 401);
  const keysOnDisk = async () => {
    const done = (request) => new Promise((ok) => (request.onsuccess = () => ok(request.result)));
    const database = await done(indexedDB.open((await indexedDB.databases())[0].name));
    const values = database.transaction("values").objectStore("values");
    const [keys, texts] = await Promise.all([values.getAllKeys(), values.getAll()].map(done));
    return keys.filter((key, i) => !key.startsWith("journal/") || texts[i] !== "[]");
  };
  await gives(tab, keysOnDisk, ["head"]);
}

async function twoUsersOfADevice(world) {
  const cluster = await world.cluster(settings, 1);
  const tab = await signUp(world, cluster, "ann");
  await tab.evaluate(() => q.endSession("current"));
  await tab.evaluate(() => list.create({ by: "ann" }, "a"));
  await tab.evaluate(() => q.signUp("ben", password));
  await tab.evaluate(() => list.create({ by: "ben" }, "b"));
  await shows(tab, { b: { by: "ben" } });
  await tab.evaluate(() => q.signOut());
  await tab.evaluate(() => q.signIn("ann", password));
  await shows(tab, { a: { by: "ann" } });
}

async function sharing(world) {
  const cluster = await world.cluster(settings);
  const [ann, ben] = [await signUp(world, cluster, "ann"), await signUp(world, cluster, "ben")];
  await gives(ann, () => refusal(q.share("tasks", "nobody", "read")), 404);
  await ann.evaluate(() => q.share("tasks", "ben", "read"));
  const path = await ann.evaluate(() => `${q.user.bucket}/tasks`);
  await gives(ben, () => q.shared(), [{ path, right: "read" }]);
  await ben.evaluate((path) => (window.list = follow(path)).create({ n: 1 }, "a"), path);
  await sees(ben, () => list.unsent[0].error.status === 403);
  await cluster.killLeader();
  const link = await ann.evaluate(() => q.invite("tasks", "write"));
  assert.equal(await ben.evaluate((link) => q.finish(new URL(link).hash), link), "invited");
  await gives(ben, () => q.finish("#quinto=invite:../buckets?:a"), null);
  await ben.evaluate(() => list.unsent[0].retry());
  await shows(ann, { a: { n: 1 } });

  const download = async () => {
    const id = await list.create({ n: 2 }, "b");
    const attachment = await attach(q, "tasks", id, new File(["milk"], "to buy.txt"));
    return (await fetch(await fileURL(q, attachment))).text();
  };
  await gives(ann, download, "milk");
  await ann.evaluate(() => detach(q, "tasks", "b"));
  await shows(ben, { a: { n: 1 }, b: { n: 2, attachment: null } });

  await ann.evaluate(() => q.share("tasks", "ben", null));
  await sees(ben, () => list.state === "refused");
  await ann.evaluate(async () => {
    const group = `/buckets/${q.user.bucket}/groups/friends`;
    await q.request("PUT", group, { data: { members: ["account:ben"] } });
    await q.share("tasks", group, "read");
  });
  await settled(ben);
}

async function passkey(world) {
  const cluster = await world.cluster(settings);
  const tab = await signUp(world, cluster, "ann");
  await addAuthenticator(tab);
  await gives(tab, () => passkeysWork(), true);
  await tab.evaluate(() => addPasskey(q, undefined, "laptop"));
  await cluster.killLeader();
  await tab.evaluate(() => q.signOut());
  await gives(tab, async () => (await signInWithPasskey(q)).id, "account:ann");
  await settled(tab);
  await tab.evaluate(async () => removePasskey(q, (await passkeys(q))[0].id));
  await tab.evaluate(() => q.signOut());
  await gives(tab, () => refusal(signInWithPasskey(q)), 401);
}

async function oneTimeCodes(world) {
  const cluster = await world.cluster(settings);
  const tab = await signUp(world, cluster, "ann");
  await addAuthenticator(tab);
  const { secret } = await tab.evaluate(() => beginTOTP(q, password));
  await tab.evaluate(async ([secret, code]) => (window.codes = await confirmTOTP(q, { secret }, code)), [secret, codeOf(secret)]);
  await cluster.killLeader();
  await tab.evaluate(() => q.signOut());
  await gives(tab, () => q.signIn("ann", password).catch((error) => error.details.needs), "code");
  await tab.evaluate((code) => q.signIn("ann", password, code), codeOf(secret, 1));
  await tab.evaluate(async () => {
    window.proof = () => ({ password, code: codes.pop() });
    await addPasskey(q, proof());
    await q.apiKey("report", [{ path: "tasks", right: "read" }], undefined, proof());
    window.codes = await newRecoveryCodes(q, proof());
    await changePassword(q, proof(), (window.password = "battery staple"));
  });
  await tab.waitForFunction(() => !q.user);
  await tab.evaluate(() => q.signIn("ann", password, codes.pop()));
  await gives(tab, () => totp(q), { enabled: true, recoveryCodesLeft: 8 });
  await tab.evaluate(() => removeTOTP(q, proof()));
  await gives(tab, () => refusal(q.signIn("ann", password)), "done");
}

/** Returns the access token of a login on a new device. */
async function logIn(world, server) {
  const page = await (await world.device()).newPage();
  const query = new URLSearchParams({ scope: "openid email", callback: `${site}/#tokens=` });
  await page.goto(`${server.url}/v1/openid/idp/login?${query}`);
  await page.locator("[name=login]").fill("ann");
  await page.locator("[name=password]").fill("any");
  await page.locator("[type=submit]").click();
  await page.getByRole("button", { name: "Continue" }).click();
  await page.waitForURL(/#tokens=./);
  return JSON.parse(atob(decodeURIComponent(page.url().split("#tokens=")[1]))).access_token;
}

async function openID(world) {
  const provider = await Provider.start();
  world.after(provider.stop);
  const { port, ini } = provider.settings;
  const includes = "includes = kinto.plugins.default_bucket quinto.people";
  const server = await Server.start(world.quinto, {
    port,
    ini: ini.replace("includes =", includes),
  });
  world.after(server.stop);
  const token = await logIn(world, server);
  const tab = await open(world, server.url);
  assert.match((await tab.evaluate((token) => q.signInWithToken(token), token)).id, /^idp:ann/);
  await tab.evaluate(() => list.create({ n: 1 }, "a"));
  await shows(tab, { a: { n: 1 } });
  await tab.evaluate((token) => deleteAccount(q, { token }), token);
  // Only its login here vouched for the token, and that is deleted with the user.
  assert.equal(await tab.evaluate((token) => refusal(q.signInWithToken(token)), token), 401);
  await tab.evaluate((token) => q.signInWithToken(token), await logIn(world, server));
  await settled(tab);
  await shows(tab, {});
}

export default [
  ["an account from sign-up to deletion, with an API key", accountLifecycle],
  ["edits wait for their own user while another uses the device", twoUsersOfADevice],
  ["sharing by name, link and group, and a file", sharing],
  ["a passkey signs in, until it is removed", passkey, NO_AUTHENTICATOR],
  ["one-time codes, from the first to their removal", oneTimeCodes, NO_AUTHENTICATOR],
  ["a user of OpenID signs in, and deletes her data", openID],
].map(([name, run, notFirefox], i) => ({ name, run, notFirefox, small: (seed) => seed % 6 === i }));

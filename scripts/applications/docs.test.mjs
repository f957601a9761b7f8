// Runs the code of the pages in docs/app, on nodes that have the page's settings. A comment behind
// console.log(…) is what it must print. Each function here does what a page's text says between blocks.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { password } from "../harness/cluster.mjs";
import { addAuthenticator, codeOf } from "../harness/authenticator.mjs";
import { mailbox } from "./mailbox.mjs";
import { pushService } from "./push-service.mjs";
import { blocksOf, NO_AUTHENTICATOR, NO_PUSH, Person, root, sampled, scratch, serve } from "./stage.mjs";
import { until } from "../harness/until.mjs";
import { defineFollow, dist } from "./world.mjs";

const MAX_LINES = 80;

/** Turns a block into an expression. Its names become global, so that later blocks have them. */
const runnable = (code) => `(async () => {
  const prints = (got, want) => {
    if (JSON.stringify(got) !== JSON.stringify(want)) throw new Error(got + " instead of " + want);
  };
  ${code
    .replace(/^import (.*) from "quinto\/?(.*)";/gm, (_, names, entry) =>
      `const ${names} = await import("/${entry || "quinto.min"}.js");`)
    .replace(/^const (\{.*);$/gm, "($1);")
    .replace(/^const /gm, ";")
    .replace(/console\.log\((.*)\); \/\/ (.*)/g, "prints($1, $2);")}
})()`;

/** Waits until an expression is true in somebody's page. */
const holds = ({ page }, expression) => until(expression, () => page.evaluate(expression));

const pages = {
  async "sign-up"({ visitor, next, mails }) {
    const alice = await visitor();
    await next(alice);
    await alice.page.goto(await mails.link("alice@example.com", "validate"));
    await next(alice, 2);
    await alice.page.goto(await mails.link("alice@example.com", "reset"));
    await next(alice, 2);
  },

  async "sign-in"({ user, visitor, next }) {
    const [phone, alice] = [await user("alice"), await visitor()];
    await holds(phone, "follow('tasks').state === 'live'");
    await addAuthenticator(alice.page);
    await next(alice, 6);
    assert.equal(await alice.page.title(), "Please sign in");
    assert.equal(await phone.page.evaluate("q.sessions().catch((error) => error.status)"), 401);
  },

  async "one-time-codes"({ user, next }) {
    const alice = await user("alice");
    let secret;
    alice.page.removeAllListeners("dialog").on("dialog", (dialog) => {
      const shown = /type (\w{32})\./.exec(dialog.message())?.[1];
      dialog.accept(shown ? codeOf((secret = shown)) : secret && codeOf(secret, 1));
    });
    await next(alice, 2);
  },

  async share({ user, next }) {
    const [alice, bob, carol] = await Promise.all(["alice", "bob", "carol"].map((name) => user(name)));
    await next(alice);
    await next(bob, 2);
    await next(alice);
    await carol.page.goto(await alice.page.evaluate("link"));
    await next(carol);
    await holds(carol, "q.shared().then(([{ path }]) => follow(path).records[0].title === 'From Bob')");
    await next(alice, 2);
    await holds(bob, "follow(path).state === 'refused' && follow('club/events').state === 'live'");
  },

  async live({ user, next }) {
    const alice = await user("alice");
    await next(alice, 2);
    await alice.sees("live: Oat milk");
    await holds(alice, "!tasks.pending && document.title === '1 to buy'");
    await next(alice, 2);
    await holds(alice, "document.title === '0 to buy'");
  },

  async offline({ user, next }) {
    const alice = await user("alice");
    const schema = (schema) =>
      alice.page.evaluate((data) => q.request("PATCH", q.uri("tasks"), { data }), { schema });
    await schema({ required: ["due"] });
    await alice.device.setOffline(true);
    await next(alice);
    await alice.device.setOffline(false);
    await next(alice);
    await alice.installed();
    await holds(alice, "tasks.unsent.length");
    await schema({});
    await next(alice, 2);
    await holds(alice, "tasks.records[0].last_modified");
  },

  async conflicts({ user, next }) {
    const [alice, bob] = await Promise.all([user("alice"), user("bob")]);
    const milk = (person, fields) =>
      holds(person, `tasks.records.some(({ title, done, votes, pending }) => !pending && ${fields})`);
    await alice.page.evaluate("(tasks = follow('tasks')).create({ title: 'Milk' }, 'milk')");
    await alice.page.evaluate("q.share('tasks', 'bob', 'write')");
    await bob.page.evaluate("q.shared().then(([{ path }]) => void (tasks = follow(path)))");
    await milk(bob, "title");
    await alice.device.setOffline(true);
    await next(alice);
    await next(bob);
    await next(alice);
    await bob.page.evaluate("tasks.update('milk', { votes: { bob: true } })");
    await alice.device.setOffline(false);
    for (const each of [alice, bob]) await milk(each, "title === 'Oat milk' && done && votes.alice && votes.bob");
    await alice.device.setOffline(true);
    await next(alice);
    await bob.page.evaluate("tasks.update('milk', { title: 'Cream' })");
    await milk(bob, "title === 'Cream'");
    await alice.device.setOffline(false);
    await holds(alice, "tasks.unsent.length");
    await next(alice);
    await milk(bob, "title === 'Soy milk'");
  },

  async files({ user, next }) {
    const alice = await user("alice");
    await alice.page.evaluate((bytes) => {
      window.file = new File([new Uint8Array(bytes)], "lake.png", { type: "image/png" });
    }, [...(await alice.picture())]);
    await next(alice);
    await holds(alice, "photos.records[0].attachment");
    await next(alice);
    await holds(alice, "image.naturalWidth");
    await next(alice);
    await holds(alice, "!photos.records[0].attachment");
  },

  async encryption({ user, next }) {
    const [alice, bob] = await Promise.all([user("alice"), user("bob")]);
    await bob.page.evaluate("import('/crypto.js').then(async (m) => { keysOf = await m.unlock(q, 'his own') })");
    await next(alice, 4);
    await next(bob);
    await bob.sees(await alice.page.evaluate("keys.fingerprint"));
    await holds(bob, "diary.records[0].text");
    await next(alice);
    await holds(bob, "diary.state === 'refused'");
  },

  async push({ world, user, next }) {
    const push = await pushService(world);
    const [alice, bob] = await Promise.all([user("alice"), user("bob", push.prepare)]);
    await alice.page.evaluate("q.share('tasks', 'bob', 'read')");
    await bob.page.evaluate("q.shared().then(([share]) => (path = share.path))");
    await next(bob);
    await assert.rejects(bob.page.evaluate("enablePush(q, [path, 'others/secrets'])"), /Cannot read/);
    await bob.page.evaluate("localStorage.vapid = 'AAAA'"); // as if the server had another key now
    await next(bob);
    await next(alice);
    assert.deepEqual(await push.shown(bob, "Milk"), { title: "Shopping", body: "Milk" });
    await next(bob);
    assert.deepEqual((await bob.page.evaluate("q.request('GET', '/push')")).data, []);
    assert.deepEqual(await bob.page.evaluate("resumePush(q)"), []);
  },

  async deploy({ cluster, visitor, next }) {
    await until("all are known", async () => (await cluster.api("GET", "/__nodes__")).data.length === 3);
    const alice = await visitor();
    await alice.page.goto(`${cluster.url}/any/route`);
    await next(alice);
    await assert.rejects(alice.page.evaluate("q.signIn('alcie', 'a password')"));
    await alice.page.evaluate("q.signUp('alice', 'a password')");
    await holds(alice, "follow('tasks').state === 'live' && q.nodes.length > 1");
    await next(alice);
  },
};

async function run(world, name) {
  const blocks = blocksOf(`app/${name}.md`);
  const scripts = blocks.filter(({ language }) => language !== "ini");
  const ini = blocks.filter(({ language }) => language === "ini").map(({ code }) => code).join("");

  const site = scratch(world);
  fs.cpSync(dist, site, { recursive: true });
  fs.copyFileSync(join(root, "clients/js/starter/sw.js"), join(site, "sw.js"));
  fs.writeFileSync(join(site, "index.html"), "<!doctype html><title>Test</title>");
  const mails = await mailbox(world);
  let host;
  const cluster = await serve(world, site, (url) => {
    host = `localhost:${new URL(url).port}`; // passkeys need a name
    const local = ini.replaceAll("https", "http").replaceAll("app.example.com", host).replace("/srv/app", site);
    const pairs = Array.from(local.matchAll(/^(\S+) = (.*)$/gm), (match) => match.slice(1));
    return { ...Object.fromEntries(pairs), ...(ini.includes("mail.host") && mails.settings) };
  }, name === "deploy" ? 3 : 1);
  const log = fs.readFileSync(join(cluster.nodes[0].folder, "log"), "utf8");
  assert.doesNotMatch(log, /unknown setting/i);

  async function visitor(prepare) {
    const person = await Person.at(world, `http://${host}/`, prepare);
    person.page.on("dialog", (dialog) => dialog.accept());
    await person.page.addInitScript(defineFollow);
    await person.page.evaluate(defineFollow);
    return person;
  }
  async function user(name, prepare) {
    const person = await visitor(prepare);
    await person.page.evaluate(async (credentials) => {
      window.q = (await import("/quinto.min.js")).connect(location.origin);
      await q.signUp(...credentials);
    }, [name, password]);
    return person;
  }
  async function next({ page }, count = 1) {
    for (let i = 0; i < count; i++) {
      const { code } = scripts.shift();
      await page.evaluate(runnable(code)).catch((cause) => Promise.reject(new Error(code, { cause })));
    }
  }
  await pages[name]({ world, cluster, mails, visitor, user, next });
  assert.deepEqual(scripts, [], "these blocks have not run");
}

// The code of platforms.md is not for a page: platforms.test.mjs runs it, here and in clients/js/test.
const files = fs.readdirSync(join(root, "docs/app")).filter((file) => file !== "platforms.md");

const examples = files.map((file, index, all) => ({
  name: `the code of app/${file}`,
  small: sampled(index, all.length),
  notFirefox: { "sign-in.md": NO_AUTHENTICATOR, "push.md": NO_PUSH }[file],
  run: (world) => run(world, file.replace(".md", "")),
}));

const lines = (file) => fs.readFileSync(join(root, "docs/app", file), "utf8").trimEnd().split("\n");

// This is in every sample, or a long page would pass the gate and fail it for a later commit.
const length = {
  name: `no page has more than ${MAX_LINES} lines`,
  small: true,
  run: () => assert.deepEqual(files.filter((file) => lines(file).length > MAX_LINES), []),
};

export default [length, ...examples];

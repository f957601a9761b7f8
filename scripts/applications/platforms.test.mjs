// The package in React, in a Web Worker and in Next.js. It runs the code of docs/app/platforms.md.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { project, writeFiles } from "../harness/blocks.mjs";
import { freePort, password } from "../harness/cluster.mjs";
import { exec, Person, root, sampled, scratch, serve, terminal, tool } from "./stage.mjs";
import { until } from "../harness/until.mjs";

/** Starts a node with the user alice. `api` acts as her. */
async function stage(world) {
  const [folder, site] = [scratch(world), scratch(world)];
  fs.writeFileSync(join(site, "index.html"), "<!doctype html><title>Test</title><main></main>");
  const cluster = await serve(world, site, undefined, 1);
  await cluster.api("PUT", "/accounts/alice", { data: { password } });
  const { token } = (await cluster.api("POST", "/sessions", {}, "alice")).data;
  const api = (method, path, body) => cluster.api(method, path, body, token);
  return { folder, site, cluster, token, api };
}

const holds = (page, expression) => until(expression, () => page.evaluate(expression));

const tasks = "/buckets/default/collections/tasks/records";

/** Builds scripts with the package, and opens a page that has run main.jsx. React is for development. */
async function open(world, { folder, site, cluster }, files) {
  project(folder, "app/platforms.md", cluster.url);
  writeFiles(folder, files);
  await tool("esbuild").build({
    entryPoints: ["worker.js", ...Object.keys(files)].map((name) => join(folder, name)),
    outdir: site,
    bundle: true,
    format: "esm",
    jsx: "automatic",
    nodePaths: [process.env.CLIENT_TOOLS],
  });
  const person = await Person.at(world, cluster.url, (device) => failOnErrors(world, device));
  await person.page.evaluate("import('/main.js').then(() => {})");
  return person;
}

/** React reports mistakes on the console. Failed requests are there too, and are no mistakes. */
function failOnErrors(world, device) {
  device.on("console", (message) => {
    if (message.type() !== "error" || message.text().startsWith("Failed to load")) return;
    world.errors.push(new Error(message.text()));
  });
}

async function hooks(world) {
  const made = await stage(world);
  const ids = Array.from({ length: 150 }, (_, i) => `t${i}`);
  const requests = ids.map((id) => ({ path: `${tasks}/${id}`, body: { data: { title: `Task ${id}`, open: true } } }));
  while (requests.length) await made.api("POST", "/batch", { defaults: { method: "PUT" }, requests: requests.splice(0, 25) });
  const alice = await open(world, made, {
    "main.jsx": `
      import { StrictMode } from "react";
      import { createRoot } from "react-dom/client";
      import { connect } from "quinto";
      import { QuintoProvider, useCollection, useRecord, useUser } from "quinto/react";

      function One({ path = "tasks", id }) {
        const { record, state } = (window.one = useRecord(path, id));
        renders.push([useUser()?.name, record?.title]);
        return <p>{state}: {record?.title ?? "nothing"}</p>;
      }
      function All({ path }) {
        const { records, state } = useCollection(path, { where: { open: true } });
        renders.push([useUser()?.name, records[0]?.title]);
        return <><h1>{state}: {records.length}</h1>{records.map(({ id }) => <One key={id} id={id} />)}</>;
      }
      const root = createRoot(document.querySelector("main"));
      window.renders = [];
      window.q = connect(location.origin);
      window.show = (name, props) => {
        const Shown = { One, All }[name];
        root.render(<StrictMode><QuintoProvider value={q}><Shown {...props} /></QuintoProvider></StrictMode>);
      };`,
  });
  const { page } = alice;
  let received = "";
  page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += payload)));
  const show = (...args) => page.evaluate((args) => show(...args), args);
  await page.evaluate((token) => q.signInWithToken(token), made.token);

  await show("All", { path: null });
  await alice.sees("loading: 0");
  await show("One", { id: null });
  await alice.sees("loading: nothing");
  await show("One", { id: "t7" });
  await alice.sees("live: Task t7");
  assert.deepEqual([...new Set(received.match(/Task t\d+/g))], ["Task t7"]);
  await page.evaluate("one.update({ title: 'Task seven' }, { ifUnmodified: one.record.last_modified })");
  await until("it is sent", async () => (await made.api("GET", `${tasks}/t7`)).data.title === "Task seven");
  await show("One", { id: "missing" });
  await alice.sees("live: nothing");

  // More records than a connection has streams.
  await show("All", { path: "tasks" });
  await alice.lists("p", ids.map((id) => `live: Task ${id === "t7" ? "seven" : id}`));

  // Some lists are shown while the user changes, and some only before and after.
  await show("One", { id: "t1" });
  await page.evaluate(async (password) => {
    await q.signOut();
    await q.signUp("bob", password);
  }, password);
  await show("All", { path: "tasks" });
  await alice.sees("live: 0");
  assert.deepEqual((await page.evaluate("renders")).filter(([name, title]) => title && name !== "alice"), []);
}

async function worker(world) {
  const made = await stage(world);
  const { page } = await open(world, made, {
    "main.jsx": `
      import { connect } from "quinto";
      import { unlock } from "quinto/crypto";
      Object.assign(window, { q: connect(location.origin), unlock, heard: {} });
      window.start = (name) => {
        const worker = new Worker(name, { type: "module" });
        worker.onmessage = ({ data }) => (heard[name] = data);
        worker.onerror = ({ message }) => console.error(message);
      };`,
    "secret.js": `
      import { connect } from "quinto";
      import { unlock } from "quinto/crypto";
      const q = connect(location.origin);
      q.ready.then(async () => {
        const keysOf = await unlock(q, "a passphrase");
        await q.list("diary", { keys: await keysOf("diary") }).create({ text: "From a worker" });
        postMessage("written");
      }).catch((error) => postMessage(error.message));`,
  });
  await page.evaluate("start('/worker.js')");
  await page.evaluate((token) => q.signInWithToken(token), made.token);
  await made.api("PUT", `${tasks}/a`, {});
  await holds(page, "heard['/worker.js'] === 1");
  await page.evaluate("q.list('tasks').create({})");
  await holds(page, "heard['/worker.js'] === 2");

  await page.evaluate("start('/secret.js')");
  assert.equal(await until("the worker answers", () => page.evaluate("heard['/secret.js']")), "written");
  await page.evaluate(async () => {
    const keysOf = await unlock(q, "a passphrase");
    (window.diary = q.list("diary", { keys: await keysOf("diary") })).subscribe(() => {});
  });
  await holds(page, "diary.records[0]?.text === 'From a worker' && !diary.pending");
}

async function next(world) {
  const { folder, cluster, token, api } = await stage(world);
  await api("PUT", `${tasks}/a`, { data: { title: "Milk" } });
  await api("PUT", "/buckets/shop", {});
  await api("PUT", "/buckets/shop/collections/news", { permissions: { read: ["system.Everyone"] } });
  await api("POST", "/buckets/shop/collections/news/records", { data: { title: "Open on Sunday" } });

  // Turbopack follows no link that leaves the project.
  const tools = (await exec(join(root, "scripts/tools/tools.sh"), ["next"])).stdout.trim();
  await exec("cp", ["-R", join(tools, "node_modules"), join(tools, "package.json"), folder]);
  project(folder, "app/platforms.md", cluster.url);
  writeFiles(folder, {
    "app/layout.jsx": `
      import { Provider } from "./provider";
      import { Account } from "./account";
      export default ({ children }) => <html><body><Provider><Account />{children}</Provider></body></html>;`,
    "app/account.jsx": `"use client";
      import { useEffect } from "react";
      import { useQuinto, useRecord, useUser } from "quinto/react";
      export function Account() {
        const q = useQuinto();
        useEffect(() => void (window.q = q), [q]);
        const { record } = useRecord("tasks", "a");
        return <h1>{useUser()?.name ?? "Nobody"} needs {record?.title ?? "nothing"}</h1>;
      }`,
  });
  const env = { ...process.env, NEXT_TELEMETRY_DISABLED: "1" };
  await exec("node_modules/.bin/next", ["build"], { cwd: folder, env });
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  terminal(world, `node_modules/.bin/next start --hostname 127.0.0.1 --port ${port}`, folder, env);
  const html = async (path) => (await (await fetch(url + path)).text()).replaceAll("<!-- -->", "");
  assert.match(await until("Next.js answers", () => html("/")), /<h1>Nobody needs nothing<\/h1>.*<p>loading: <\/p>/);
  assert.match(await html("/news"), /<h2>Open on Sunday<\/h2>/);

  const alice = await Person.at(world, url, (device) => failOnErrors(world, device));
  await holds(alice.page, "!!window.q");
  await alice.page.evaluate((token) => q.signInWithToken(token), token);
  await alice.sees("live: Milk");
  // Now the browser has a user and records that the HTML lacks.
  await alice.page.reload();
  await api("PATCH", `${tasks}/a`, { data: { title: "Oat milk" } });
  await alice.sees("live: Oat milk");
  await alice.page.goto(`${url}/news`);
  await alice.sees("alice needs Oat milk");
}

export default [
  { name: "the hooks of React, in strict mode", small: true, run: hooks, notFirefox: "tests cannot read the messages of a WebSocket there" },
  { name: "a Web Worker is a tab, and can unlock", small: true, run: worker },
  { name: "Next.js renders on a server, and hydrates", small: sampled(0, 5), run: next },
];

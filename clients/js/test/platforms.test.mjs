// The package in programs: how it is installed, when a process ends, and a storage of one's own.
// The programs are those of the documentation, and run in Node as it is, without flags.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { project, writeFiles } from "../../../scripts/harness/blocks.mjs";
import { Line } from "../../../scripts/harness/line.mjs";
import { patience } from "../../../scripts/harness/until.mjs";
import { becomes, device, start, until, user } from "./harness.mjs";

const exec = promisify(execFile);
const home = fs.mkdtempSync(join(tmpdir(), "quinto-programs-"));
const tasks = "/buckets/shop/collections/tasks";
let alice, line, token;

before(async () => {
  line = await Line.to((await start()).url);
  alice = await user("alice");
  await alice.api("PUT", "/buckets/shop", {});
  await alice.api("PUT", tasks, {});
  token = await (await device(alice)).q.apiKey("program", [{ path: "shop/tasks", right: "write" }]);
  project(home, "app/platforms.md", line.url);
  for (const name of ["react", "react-dom"]) {
    fs.symlinkSync(join(process.env.CLIENT_TOOLS, name), join(home, "node_modules", name));
  }
});
after(() => {
  line.close();
  fs.rmSync(home, { recursive: true });
});

/**
 * Starts a program. The promise has the process as `child`, and rejects if it does not end well.
 */
function node(...args) {
  const env = { PATH: process.env.PATH, QUINTO_TOKEN: token };
  return exec(process.execPath, args, { cwd: home, env, timeout: patience.ms });
}

/** The same for some lines, which have a connection `q`. */
const script = (code) =>
  node(
    "--input-type=module",
    "-e",
    `import { connect } from "quinto";
    const q = connect("${line.url}");
    ${code}`,
  );

const signIn = "await q.signInWithToken(process.env.QUINTO_TOKEN);";
const titled = (title) => async () =>
  (await alice.api("GET", `${tasks}/records?title=${title}`)).data.length;

test("a connection keeps no process alive", async () => {
  const quiet = { stdout: "", stderr: "" };
  const programs = [
    "",
    "await q.ready; q.subscribe(() => {});",
    `${signIn} q.list("shop/tasks").records;`,
  ];
  for (const ended of await Promise.all(programs.map(script)))
    assert.deepEqual({ ...ended }, quiet);
});

test("a program ends when its edits are sent, and not before", async () => {
  let down = true;
  let tries = 0;
  line.onRequest = ({ url }) => (down && url.endsWith("/batch") ? (tries++, "drop") : undefined);
  const program = node("add.mjs", "milk");
  await until("it has tried again", () => tries >= 3 || program.child.exitCode !== null);
  assert.equal(program.child.exitCode, null);
  down = false;
  await program;
  assert.equal(await titled("milk")(), 1);
});

test("a program with a refused edit ends", () =>
  script(`${signIn} await q.list("shop/other").create({});`));

test("a subscriber keeps a program alive, also while no node answers", async () => {
  const program = script(`${signIn}
    const list = q.list("shop/tasks", { where: { title: "stop" } });
    const stop = list.subscribe(() => {
      console.log(list.state);
      if (list.records.length) stop();
    });`);
  let output = "";
  program.child.stdout.on("data", (text) => (output += text));
  await until("it is live", () => output.endsWith("live\n"));
  line.up = false;
  line.cut();
  await until("it is offline", () => output.endsWith("offline\n"));
  await sleep(300);
  line.up = true;
  assert.equal(program.child.exitCode, null);
  await alice.api("POST", `${tasks}/records`, { data: { title: "stop" } });
  await program;
});

test("close ends a program whose edits wait", async () => {
  line.onRequest = ({ url }) => (url.endsWith("/batch") ? "hang" : undefined);
  const { stdout } = await script(`${signIn}
    q.list("shop/tasks").subscribe(() => {});
    await q.list("shop/tasks").create({});
    await new Promise((resolve) => setTimeout(resolve, 200));
    q.close();
    const closed = Date.now();
    process.on("exit", () => console.log(Date.now() - closed));`);
  line.onRequest = undefined;
  assert.ok(stdout < 5000, `it ended after ${stdout} ms`);
});

test("a storage of one's own keeps the session and the edits of a program that is killed", async () => {
  await node("keep.mjs", "first");
  line.up = false;
  const killed = node("keep.mjs", "second");
  killed.child.stdout.on("data", () => killed.child.kill("SIGKILL"));
  await assert.rejects(killed, { signal: "SIGKILL", stdout: "stored\n" });
  line.up = true;
  await node("keep.mjs", "third");
  for (const title of ["first", "second", "third"]) await becomes(titled(title), 1);
});

test("on a server the hooks load nothing, also if the connection has a user", async () => {
  const { stdout, stderr } = await script(`
    import { createElement as h } from "react";
    import { renderToString } from "react-dom/server";
    import { QuintoProvider, useCollection, useRecord, useUser } from "quinto/react";
    ${signIn}
    await q.list("shop/tasks").create({}, "secret");
    function Page() {
      const { records, state, pending, unsent } = useCollection("shop/tasks");
      const { record } = useRecord("shop/tasks", "secret");
      return JSON.stringify([useUser(), records, state, pending, unsent, record]).replaceAll('"', "");
    }
    console.log(renderToString(h(QuintoProvider, { value: q }, h(Page))));`);
  assert.deepEqual([stdout, stderr], ["[null,[],loading,0,[],null]\n", ""]);
});

test("the README's install command survives the next npm install, and the types work", async () => {
  const source = fileURLToPath(new URL("..", import.meta.url));
  const [command] = /npm install .*path\/to\/quinto\/clients\/js[^`\n]*/.exec(
    fs.readFileSync(join(source, "README.md"), "utf8"),
  );
  const cwd = fs.mkdtempSync(join(tmpdir(), "quinto-install-"));
  after(() => fs.rmSync(cwd, { recursive: true }));
  writeFiles(cwd, {
    "package.json": '{ "type": "module" }',
    "other/package.json": '{ "name": "other", "version": "1.0.0" }',
    "types.ts": fs.readFileSync(new URL("types.ts", import.meta.url)),
  });
  const env = { ...process.env, npm_config_offline: "true", npm_config_audit: "false" };
  const run = (commands) => exec("bash", ["-ec", commands], { cwd, env });
  await run(`${command.replace("path/to/quinto/clients/js", source)}; npm install ./other`);
  // As a link, it would look for React in the repository.
  assert.ok(!fs.lstatSync(join(cwd, "node_modules/quinto")).isSymbolicLink());
  await run(`ln -s "$CLIENT_TOOLS"/{react,@types} node_modules
    node --input-type=module -e 'import "quinto"; import "quinto/react"'
    "$CLIENT_TOOLS/.bin/tsc" --strict --noEmit --module nodenext --target es2022 types.ts`);
});

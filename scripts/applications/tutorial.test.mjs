// Follows docs/tutorials/first-application.md. CI takes its files, but does not run npm and Vite.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { freePort } from "../harness/cluster.mjs";
import { blocksOf, bundle, exec, Person, root, sampled, scratch, terminal } from "./stage.mjs";
import { until } from "../harness/until.mjs";

const answers = (url) => until(`${url} answers`, async () => (await fetch(url)).ok);

async function tutorial(world) {
  const home = scratch(world);
  const [clone, project, site] = ["quinto", "todo", "site"].map((name) => join(home, name));
  const [http, vite] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const blocks = blocksOf("tutorials/first-application.md").map(({ name, code }) => ({
    name,
    code: code.replace("127.0.0.1:8888", http).replace("5173", vite),
  }));
  const [start, create, develop, deploy, ...more] = blocks.filter((b) => !b.name).map((b) => b.code);
  assert.deepEqual(more, []);

  // A clone in which the program is built already.
  fs.mkdirSync(join(clone, "bin"), { recursive: true });
  fs.symlinkSync(join(root, "clients"), join(clone, "clients"));
  fs.symlinkSync(world.quinto, join(clone, "bin/quinto"));
  const makefile = fs.readFileSync(join(root, "Makefile"), "utf8");
  fs.writeFileSync(join(clone, "Makefile"), makefile.replace(/^run: build/m, "run:"));
  async function server(commands, folder) {
    const env = { HTTP: http, MAKEFLAGS: "", ...(world.small && { QUINTO_APP_DIR: site }) };
    const stop = terminal(world, commands, folder, env);
    await answers(`http://${http}/v1/__heartbeat__`);
    return stop;
  }

  await exec("bash", ["-ec", world.small ? create.replace(/^npm .*/gm, "") : create], { cwd: clone });
  for (const { name, code } of blocks) if (name) fs.writeFileSync(join(project, name), code);
  if (world.small) await bundle(project, site);
  let stop = await server(start, clone);
  const url = world.small ? `http://${http}` : `http://localhost:${vite}`;
  if (!world.small) terminal(world, develop, project);
  await answers(`${url}/icon.svg`);

  const [alice, bob] = [await Person.at(world, url), await Person.at(world, url)];
  await Promise.all([alice.join("alice"), bob.join("bob")]);
  await alice.enter("New task", "Milk");
  await alice.enter("Share with", "bob");
  await alice.sees("Shared.");
  await bob.page.reload();
  await bob.field("Milk").press("Space");
  await until("Alice sees the tick", () => alice.field("Milk").isChecked());
  await bob.inspect("tutorial");
  if (world.small) await alice.installed();
  await alice.state("live");
  await stop();
  await alice.state("offline");
  await alice.enter("New task", "Bread");
  await alice.stored(1);
  await alice.page.reload();
  await alice.sees("Bread");
  stop = await server(start, clone);
  await bob.sees("Bread");
  if (world.small) return;

  await stop();
  stop = await server(deploy, project);
  await alice.page.goto(`http://${http}`);
  await alice.join("alice", "Sign in");
  await alice.sees("Bread");
  await alice.installed();
  await stop();
  await alice.page.reload();
  await alice.sees("Bread");
}

export default [{ name: "your first application, step by step", small: sampled(4, 5), run: tutorial }];

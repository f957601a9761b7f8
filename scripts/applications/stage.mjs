// What the tests of the examples and of the documentation share.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { violations } from "../harness/axe.mjs";
import { isFirefox } from "../harness/browsers.mjs";
import { password } from "../harness/cluster.mjs";
import { until } from "../harness/until.mjs";

export { blocksOf } from "../harness/blocks.mjs";

export const root = fileURLToPath(new URL("../..", import.meta.url));
export const exec = promisify(execFile);
export const tool = createRequire(`${process.env.CLIENT_TOOLS}/`);

/** Why some tests cannot run in Firefox. */
export const NO_AUTHENTICATOR = "tests have no passkeys there";
export const NO_PUSH = "tests cannot deliver a push message there";

/** Whether it is the turn of one among `count` tests to run in CI. */
export const sampled = (index, count) => (seed) => seed % count === index;

/** Returns a folder that is deleted after the test. */
export function scratch(world) {
  const folder = fs.mkdtempSync(join(tmpdir(), "quinto-example-"));
  world.after(() => fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** Runs commands that do not end by themselves. Returns a function that is like Ctrl-C. */
export function terminal(world, commands, cwd, env) {
  const child = spawn("bash", ["-ec", commands], {
    cwd,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  let output = "";
  let stopped = false;
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  const closed = once(child, "close").then(() => {
    if (!stopped) world.errors.push(new Error(`${commands} has ended: ${output}`));
    stopped = true;
  });
  function stop() {
    if (!stopped) process.kill(-child.pid, "SIGINT");
    stopped = true;
    return closed;
  }
  process.on("exit", stop);
  world.after(stop);
  return stop;
}

/** Builds a Vite project with esbuild, so that CI has nothing more to install. */
export async function bundle(source, site) {
  const page = fs.readFileSync(join(source, "index.html"), "utf8");
  const [script, entry] = page.match(/<script type="module" src="(.*?)">/);
  const own = join(source, "public");
  fs.cpSync(fs.existsSync(own) ? own : join(root, "clients/js/starter"), site, { recursive: true });
  const manifest = join(source, "manifest.json");
  if (fs.existsSync(manifest)) fs.copyFileSync(manifest, join(site, "manifest.json"));
  const modules = join(site, "../modules");
  fs.mkdirSync(modules);
  fs.symlinkSync(join(root, "clients/js"), join(modules, "quinto"));
  await tool("esbuild").build({
    entryPoints: [join(source, entry)],
    outdir: site,
    bundle: true,
    format: "esm",
    jsx: "automatic",
    preserveSymlinks: true,
    nodePaths: [modules, process.env.CLIENT_TOOLS],
    external: ["/icon.svg"],
    define: { "import.meta.env.PROD": "true" },
  });
  fs.appendFileSync(join(site, "main.css"), "");
  const tags = '<link rel="stylesheet" href="/main.css"><script type="module" src="/main.js">';
  fs.writeFileSync(join(site, "index.html"), page.replace(script, tags));
}

/** Bundles JSX that imports React and the package, and returns it as one script. */
export async function script(contents) {
  const { outputFiles } = await tool("esbuild").build({
    stdin: { contents, loader: "jsx", resolveDir: join(root, "clients/js") },
    nodePaths: [process.env.CLIENT_TOOLS],
    bundle: true,
    jsx: "automatic",
    write: false,
  });
  return outputFiles[0].text;
}

/** Starts nodes that serve a folder. `settings` is a function of the first node's address. */
export const serve = (world, site, settings = () => ({}), size = 3) =>
  world.cluster(([url]) => ({
    "kinto.includes":
      "kinto.plugins.accounts kinto.plugins.default_bucket kinto.plugins.history " +
      "kinto.plugins.quotas kinto_attachment quinto.people quinto.plugins.push",
    "quinto.app_dir": site,
    "quinto.attachments_access": "record",
    "quinto.push_subject": "mailto:ops@example.com",
    "quinto.push_allow": "127.0.0.1/32",
    ...settings(url),
  }), size);

/** Builds an example, and starts three nodes that serve it. */
export async function example(world, name, settings) {
  const source = join(root, "examples", name);
  const DATA = scratch(world);
  const site = join(DATA, "site");
  if (world.small && fs.existsSync(join(source, "package.json"))) await bundle(source, site);
  else await exec(join(root, "examples/run"), [name, "build"], { env: { ...process.env, DATA } });
  const cluster = await serve(world, site, settings);
  const known = async () => (await cluster.api("GET", "/__nodes__")).data.length === 3;
  await until("the first node knows the others", known);
  return cluster;
}

/** Somebody with a device of their own, who finds things by their labels. */
export class Person {
  /** `prepare` gets the device before its first page opens. */
  static async at(world, url, prepare) {
    const device = await world.device({ viewport: { width: 1100, height: 760 } });
    await prepare?.(device);
    const page = await device.newPage();
    await page.goto(url);
    return Object.assign(new Person(), { world, device, page });
  }

  field = (name, within = this.page) => within.getByLabel(name, { exact: true });
  button = (name, within = this.page) => within.getByRole("button", { name, exact: true });
  press = (name, within) => this.activate(this.button(name, within));
  sees = (text) => this.page.getByText(text).filter({ visible: true }).first().waitFor();
  state = (text) => this.sees(new RegExp(`^${text}$`));

  /**
   * Uses the keyboard, because changes of others can move a button from under the mouse. Firefox
   * heeds Enter on a button only in the window that is in front.
   */
  async activate(button) {
    if (!isFirefox(this.world.browser)) return button.press("Enter");
    await button.waitFor();
    await button.evaluate((element) => (element.focus(), element.click()));
  }

  /** Follows a link, and waits until it is marked as the present page. */
  async open(name) {
    await this.page.goto(await this.page.getByRole("link", { name }).evaluate((link) => link.href));
    await this.page.locator("[aria-current=page]", { hasText: name }).waitFor();
  }

  /** The windows of Firefox share one focus, so people take turns there. */
  #typing(work) {
    if (!isFirefox(this.world.browser)) return work();
    const { world } = this;
    return (world.typing = Promise.resolve(world.typing).then(work));
  }

  /** Fills a field and presses Enter. */
  async enter(label, text, within) {
    const field = this.field(label, within);
    // In Firefox, React does not notice what `fill` does.
    await this.#typing(async () => {
      if (!isFirefox(this.world.browser)) await field.fill(text);
      else await field.clear().then(() => field.pressSequentially(text));
      await field.press("Enter");
    });
  }

  /** Signs up, or with another button in. */
  async join(name, button = "Create account") {
    await this.#typing(async () => {
      await this.field("Name").fill(name);
      await this.field("Password").fill(password);
    });
    await this.press(button);
    await this.button("Sign out").waitFor();
  }

  /** Presses a button, and returns the new link that it shows. */
  async invite(button) {
    const shown = () => this.page.locator("output", { hasText: "#quinto=" }).allTextContents();
    await this.button(button).waitFor();
    const [old] = await shown();
    await this.press(button);
    return until("there is a link", async () => (await shown()).find((link) => link !== old));
  }

  /** Waits until the elements have exactly these texts, in any order. */
  lists = (selector, texts) =>
    until(`the page lists ${texts}`, async () => {
      assert.deepEqual((await this.page.locator(selector).allTextContents()).sort(), texts.toSorted());
      return true;
    });

  /** Waits until the service worker has the page. */
  installed = () => this.page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));

  /** Waits until the edits that the page shows are on the disk: the queue has `count` edits. */
  stored = (count) =>
    until(`${count} edits are stored`, async () => count === (await this.page.evaluate(async () => {
      const result = (request) => new Promise((done) => (request.onsuccess = () => done(request.result)));
      const database = await result(indexedDB.open((await indexedDB.databases())[0].name));
      const values = database.transaction("values").objectStore("values");
      const [keys, pages] = await Promise.all([values.getAllKeys(), values.getAll()].map(result));
      database.close();
      return pages.flatMap((page, i) => (keys[i].includes("/edits/") ? JSON.parse(page)[1] : [])).length;
    })));

  /** Checks the screen with axe-core, dark on a phone and light. SCREENSHOTS names a folder. */
  async inspect(name) {
    const { page } = this;
    for (const [colorScheme, width] of [["dark", 320], ["light", 1100]].slice(this.world.small ? 1 : 0)) {
      // Firefox ESR cannot be told the colour scheme.
      if (!isFirefox(this.world.browser)) await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 760 });
      const folder = process.env.SCREENSHOTS;
      if (folder) await page.screenshot({ path: `${folder}/${name}-${colorScheme}.png`, fullPage: true });
      assert.deepEqual(await violations(page), []);
      const wide = await page.evaluate(() => document.documentElement.scrollWidth);
      assert.ok(wide <= width, `${name} scrolls sideways at ${width} px`);
    }
  }

  /** Returns a PNG. */
  async picture() {
    const url = await this.page.evaluate(() => {
      const canvas = Object.assign(document.createElement("canvas"), { width: 640, height: 360 });
      const pen = canvas.getContext("2d");
      for (const [colour, shape] of [
        ["#cfe8ef", "M0 0H640V360H0"],
        ["#f6c667", "M500 40a40 40 0 1 0 1 0"],
        ["#6a9a8b", "M0 260 170 90 300 220 400 150 640 260"],
        ["#3f7f9c", "M0 260H640V360H0"],
      ]) {
        pen.fillStyle = colour;
        pen.fill(new Path2D(shape));
      }
      return canvas.toDataURL();
    });
    return Buffer.from(url.split(",")[1], "base64");
  }
}

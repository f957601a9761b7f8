// What a test gets: nodes, devices and tabs. All that it starts is stopped after it.
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Cluster } from "../harness/cluster.mjs";
import { patience, until } from "../harness/until.mjs";

/** The folder of the built package. */
export const dist = fileURLToPath(new URL("../../clients/js/dist", import.meta.url));

const server = createServer(async ({ url }, answer) => {
  const script = await readFile(join(dist, basename(url))).catch(() => null);
  answer.setHeader("Content-Type", script ? "text/javascript" : "text/html");
  answer.end(script ?? "<!doctype html><title>Test</title>");
}).listen(0, "127.0.0.1");
await once(server, "listening");

/** The address of an empty page, with the files of the package beside it. */
export const site = `http://localhost:${server.address().port}`;

/** Firefox reports a connection that fails as an error of the page, even if a script handles it. */
const NO_NETWORK = /connection to (the server at )?ws:|CORS request did not succeed/;

/** How many requests the report of a failure shows. */
const LAST_REQUESTS = 40;

/** Runs in a page: its global `follow` is then `q.list` with a subscriber. */
export function defineFollow() {
  window.follow = (...args) => {
    const list = q.list(...args);
    list.subscribe(() => {});
    return list;
  };
}

const clock = () => new Date().toISOString().slice(11, -1);

let shared;

/** It also has `browser`, the programs `chromium`, `firefox` and `quinto`, `small` and `seed`. */
export class World {
  /** Uncaught errors of pages. One is enough to fail the test. */
  errors = [];
  notes = [];
  until = until;
  /** The requests of all devices, for the report of a failure. */
  #requests = new Map();
  #cleanups = [];
  #watchdog;
  #pending = new Set();

  constructor(options) {
    Object.assign(this, options);
  }

  /** Returns the three nodes that tests share, all running. With settings, it starts others. */
  async cluster(settings, size) {
    if (settings) {
      const own = await Cluster.start(this.quinto, settings, size);
      this.after(own.stop);
      return own;
    }
    shared ??= await Cluster.start(this.quinto);
    await shared.heal();
    return shared;
  }

  /** Returns a new browser profile: a BrowserContext of Playwright. */
  async device(options) {
    const device = await this.browser.newContext(options);
    device.setDefaultTimeout(patience.ms);
    device.on("weberror", (event) => {
      if (!NO_NETWORK.test(event.error().stack)) this.errors.push(event.error());
    });
    const note = (request, text) =>
      this.#requests.set(request, `${this.#requests.get(request) ?? ""}${text} at ${clock()}`);
    device.on("request", (request) => note(request, `${request.method()} ${request.url()}`));
    device.on("response", (answer) => note(answer.request(), `, ${answer.status()}`));
    device.on("requestfailed", (request) => note(request, `, ${request.failure()?.errorText}`));
    this.after(() => device.close());
    return device;
  }

  /** Opens the empty page, in which the global `q` is connected to `nodes`. */
  async tab(device, nodes) {
    const page = await device.newPage();
    await page.addInitScript(defineFollow);
    await page.goto(site);
    await page.evaluate(async (nodes) => {
      window.q = (await import("/quinto.min.js")).connect(nodes);
      await q.ready;
    }, nodes);
    return page;
  }

  /** Returns what the open pages show, for the report of a failure. */
  texts() {
    const pages = this.browser.contexts().flatMap((device) => device.pages());
    const text = (page) => page.locator("body").innerText({ timeout: 2000 }).catch(() => "");
    return Promise.all(pages.map(text)).then((texts) => texts.filter(Boolean));
  }

  /** Rejects when the test has not ended, or called `progress`, for ten times the patience. */
  hangs = () =>
    new Promise((_, reject) => {
      const fail = () => reject(new Error(["the test hangs", ...this.#pending].join("\n  in: ")));
      this.#watchdog = setTimeout(fail, 10 * patience.ms);
      this.after(() => clearTimeout(this.#watchdog));
    });

  /** Waits for a promise. If the test hangs meanwhile, the error has the name. */
  step(name, promise) {
    this.#pending.add(name);
    return promise.finally(() => this.#pending.delete(name));
  }

  /** Says that one of a bounded number of steps is done. */
  progress = () => this.#watchdog.refresh();

  /** Returns the last requests of the devices, with their answers. */
  requests = () => [...this.#requests.values()].slice(-LAST_REQUESTS);

  /** Adds a sentence with measured numbers to the results. */
  note = (text) => this.notes.push(text);

  /** Calls a function when the test is over. */
  after = (cleanup) => this.#cleanups.unshift(cleanup);

  async close() {
    for (const cleanup of this.#cleanups) await cleanup();
  }
}

// Runs the tests of the admin page; scripts/admin-page/run says how. Each test gets a page of a new browser
// profile. It fails if the page has an error, or breaks its own Content-Security-Policy.
import { mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import { startChromium, startFirefox } from "../harness/browsers.mjs";
import { withoutMouse } from "./keyboard.mjs";
import { Server } from "../harness/server.mjs";
import { User } from "./user.mjs";
import access from "./access.mjs";
import all from "./accessibility.mjs";
import attachments from "./attachments.mjs";
import bulk from "./bulk.mjs";
import cluster from "./cluster.mjs";
import columns from "./columns.mjs";
import requests from "./console.mjs";
import create from "./create.mjs";
import edit from "./edit.mjs";
import factors from "./factors.mjs";
import foreign from "./foreign.mjs";
import history from "./history.mjs";
import hooks from "./hooks.mjs";
import hostile from "./hostile.mjs";
import imports from "./import.mjs";
import indexes from "./indexes.mjs";
import reviews from "./reviews.mjs";
import rules from "./rules.mjs";
import list from "./list.mjs";
import login from "./login.mjs";
import operate from "./operate.mjs";
import schema from "./schema.mjs";
import search from "./search.mjs";
import sizes from "./sizes.mjs";
import undo from "./undo.mjs";
import users from "./users.mjs";

const { values: options } = parseArgs({
  options: {
    quinto: { type: "string" },
    browser: { type: "string" },
    firefox: { type: "string" },
    with: { type: "string", multiple: true },
    patience: { type: "string", default: "60" },
    only: { type: "string", default: "" },
    small: { type: "boolean", default: false },
    keep: { type: "boolean", default: false },
  },
});
// How long to wait for something, in ms. It is long because machines can be slow.
const patience = options.patience * 1000;

/**
 * @typedef {object} Test
 * @property {string} name what it proves
 * @property {boolean} [small] CI runs it
 * @property {(user: User, server: Server, browser: any) => Promise<void>} run
 */

/** @type {Test[]} */
const tests = [sizes, login, create, edit, attachments, list, bulk, imports, columns, history, undo, access, schema, rules, reviews, indexes, search, cluster, operate, hooks, users, factors, requests, hostile, foreign, all]
  .flat()
  .filter(({ name, small }) => (small || !options.small) && new RegExp(options.only).test(name));

/** The ways in which the tests are run. Each has a node of its own. */
const ways = {
  chromium: { tests, start: () => startChromium(options.browser) },
  keyboard: { tests: tests.filter(({ name }) => !name.includes("accessible")), start: () => startChromium(options.browser), prepare: withoutMouse },
  firefox: { tests, start: () => startFirefox(options.firefox) },
};

/** Runs a test, and returns whether it has passed. */
async function passes(way, { name, run }, server, browser) {
  const begun = Date.now();
  const user = await User.open(browser, server, patience);
  const restore = ways[way].prepare?.(user.page);
  try {
    await run(user, server, browser);
    user.mustBeQuiet();
    console.log(`ok ${way}: ${name} (${Date.now() - begun} ms)`);
    return true;
  } catch (error) {
    console.log(`FAILED ${way}: ${name}\n${error.stack}`);
    if (options.keep) {
      mkdirSync(".cache/admin", { recursive: true });
      await user.page.screenshot({ path: `.cache/admin/${way}-${name.replaceAll(/\W+/g, "-")}.png` }).catch(() => {});
    }
    return false;
  } finally {
    restore?.();
    await user.close();
  }
}

const results = [];
for (const way of options.with ?? (options.small ? ["chromium"] : Object.keys(ways))) {
  if (!ways[way]) throw new Error(`--with ${way}: not one of ${Object.keys(ways).join(", ")}`);
  const server = await Server.start(options.quinto);
  const browser = await ways[way].start();
  for (const test of ways[way].tests) results.push(await passes(way, test, server, browser));
  await browser.close();
  server.stop();
}
const failed = results.filter((passed) => !passed).length;
console.log(`admin: ${results.length - failed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);

// Measures the admin page against its budgets: see scripts/admin-page/bench.
import { writeFileSync } from "node:fs";
import { availableParallelism, loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { startChromium } from "../harness/browsers.mjs";
import { accounts, Server } from "../harness/server.mjs";
import { most, mostFirst, sizeOfAll, sizeOfFirst } from "./sizes.mjs";
import { User } from "./user.mjs";

const { values: options } = parseArgs({
  options: { quinto: { type: "string" }, browser: { type: "string" }, out: { type: "string" }, small: { type: "boolean" } },
});
const count = options.small ? 30_000 : 1_000_000;
const rounds = 7;
const batch = 500;
const settle = 500; // ms that a person needs between two steps
const load = loadavg()[0];

const server = await Server.start(options.quinto, { ini: `${accounts.replace(" kinto.plugins.history", "")}kinto.batch_max_requests = ${batch}\n` });
const browser = await startChromium(options.browser);

/** Calls run with a user who has a new profile, so that no file is cached. */
async function asNewUser(run) {
  const user = await User.open(browser, server, 60_000);
  await user.page.addInitScript(stopwatch);
  await sleep(settle);
  const result = await run(user);
  user.mustBeQuiet();
  await user.close();
  return result;
}

/** Runs in the page. painted returns the time after the first frame in which an element has a text. */
function stopwatch() {
  globalThis.painted = async (selector, text = "") => {
    const there = () => [...document.querySelectorAll(selector)].some((one) => (one.value ?? one.textContent).includes(text));
    for (let frames = 0; frames < 10_000; frames++) {
      await new Promise(requestAnimationFrame);
      if (there()) return new Promise((resolve) => setTimeout(() => resolve(performance.now())));
    }
    throw new Error(`${selector} does not show ${text}`);
  };
  globalThis.usable = painted(".login input");
}

async function timeOfClick(locator, selector) {
  await locator.waitFor();
  await sleep(settle);
  return locator.evaluate(async (element, wanted) => {
    const begun = performance.now();
    element.click();
    return (await painted(wanted, "SO-")) - begun;
  }, selector);
}

/** Opens the page, the list and a record, and sees a change. Returns ms. */
async function visit(user, records, round) {
  const { page } = user;
  await page.goto(`${server.url}/v1/admin/`);
  await sleep(settle);
  const login = await page.evaluate(() => globalThis.usable);
  const paint = await page.evaluate(
    () => new Promise((resolve) => new PerformanceObserver((all) => all.getEntriesByName("first-contentful-paint").map((one) => resolve(one.startTime))).observe({ type: "paint", buffered: true })),
  );
  await user.signIn("alice");
  const rows = await timeOfClick(page.locator('a[href="#/data/shop/orders"]').first(), ".table td");
  const record = await timeOfClick(page.locator(".table tbody a").nth(3), ".record input");
  await page.locator(".dot.live").waitFor();
  const number = `SO-changed-${round}`;
  const seen = page.evaluate((text) => painted(".table td", text).then(() => Date.now()), number);
  await sleep(settle);
  const begun = Date.now();
  await server.api("PATCH", `${records}/o${count - 1}`, { data: { number } });
  return { paint, login, rows, record, change: (await seen) - begun };
}

/** Runs in the page: holds the scroll bar at its lower end until a row is drawn. */
async function scrollTo(row) {
  const box = document.querySelector(".table");
  const frames = [];
  let drawn = 0;
  await new Promise(requestAnimationFrame);
  for (let last = performance.now(); frames.length < 50_000; ) {
    box.scrollTop = box.scrollHeight;
    await new Promise(requestAnimationFrame);
    frames.push(performance.now() - last);
    last = performance.now();
    drawn = Math.max(drawn, box.querySelectorAll("tr").length);
    if ([...box.querySelectorAll("tr[aria-rowindex]:not(.absent)")].at(-1).ariaRowIndex > row) return { frames, drawn };
  }
  throw new Error(`row ${row} was not reached`);
}

/** Scrolls through all records, and looks at the memory after each tenth. */
async function scroll(user) {
  const page = await user.visit("#/data/shop/orders");
  await user.sees(`${count.toLocaleString("en")} records`);
  const tools = await user.context.newCDPSession(page);
  const parts = [];
  for (let tenth = 1; tenth <= 10; tenth++) {
    const part = await page.evaluate(scrollTo, (count * tenth) / 10);
    await tools.send("HeapProfiler.collectGarbage");
    parts.push({ ...part, heap: (await tools.send("Runtime.getHeapUsage")).usedSize / 1e6 });
  }
  await page.getByText("SO-0", { exact: true }).waitFor();
  return parts;
}

const sorted = (numbers) => numbers.toSorted((a, b) => a - b);
const whole = (n) => Math.round(n).toLocaleString("en");

const first = await asNewUser(sizeOfFirst);
const records = await server.orders("shop", count, batch);
const visits = [];
for (let round = 0; round < rounds; round++) visits.push(await asNewUser((user) => visit(user, records, round)));
const parts = await asNewUser(scroll);
const frames = sorted(parts.flatMap((part) => part.frames));

function time(what, key, budget) {
  const all = sorted(visits.map((one) => one[key]));
  return [what, all[rounds >> 1], budget, "ms", `${whole(all[0])} to ${whole(all.at(-1))}`];
}

// What, measured, budget, unit, remark.
const metrics = [
  ["all files, gzip", (await sizeOfAll(server)) / 1000, most / 1000, "KB", ""],
  ["the first page, gzip", first / 1000, mostFirst / 1000, "KB", "login and overview"],
  time("first paint with content", "paint", 200),
  time("the login form is there", "login", 300),
  time("first rows after a click", "rows", 300),
  time("a record after a click", "record", 150),
  time("another client's change is in the table", "change", 300),
  ["scrolling: most rows in the page", Math.max(...parts.map(({ drawn }) => drawn)), 60, "rows", ""],
  ["scrolling: longest frame", frames.at(-1), 100, "ms", `of ${whole(frames.length)}; median ${whole(frames[frames.length >> 1])}, p99 ${whole(frames[Math.floor(frames.length * 0.99)])}`],
  ["scrolling: most memory of scripts", Math.max(...parts.map(({ heap }) => heap)), 32, "MB", `after each tenth: ${parts.map(({ heap }) => heap.toFixed(1)).join(", ")}`],
];
const held = metrics.filter(([, value, budget]) => value <= budget).length;
const report = `# The admin page

Made by \`make bench-admin\` with Chromium ${browser.version()} on ${availableParallelism()} processors, which the browser shares with one
node. Load average at the start: ${load.toFixed(2)}. ${held} of ${metrics.length} budgets held.

The collection has ${whole(count)} records. Times are the median of ${rounds} visits over loopback, each with a new
profile and so without cached files. A change counts from before its request is sent. Scrolling
loads every record, from the first to the last, and took ${whole(frames.reduce((sum, ms) => sum + ms) / 1000)} s.

| | measured | budget | | remark |
| --- | --- | --- | --- | --- |
${metrics.map(([what, value, budget, unit, remark]) => `| ${what} | ${whole(value)} ${unit} | ${budget} ${unit} | ${value <= budget ? "held" : "**missed**"} | ${remark} |`).join("\n")}
`;
console.log(report);
if (options.out) writeFileSync(options.out, report);
await browser.close();
process.exit(held === metrics.length ? 0 : 1);

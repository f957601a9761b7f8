// Runs the tests of applications; scripts/app-test says how. Each file *.test.mjs in this folder
// exports a list of {name, small, run(world)}. CI runs those that are `small`, which can be a
// function of the seed.
import fs from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { startChromium } from "../admin/browsers.mjs";
import { patience } from "./until.mjs";
import { dist, World } from "./world.mjs";

const { values: options } = parseArgs({
  options: {
    quinto: { type: "string" },
    browser: { type: "string" },
    small: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    seed: { type: "string", default: "1" },
    patience: { type: "string", default: "90" },
    out: { type: "string" },
  },
});
patience.ms = options.patience * 1000;
// Nodes are stopped on "exit", which a signal alone would skip.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const tests = [];
for (const file of fs.readdirSync(new URL(".", import.meta.url)).sort()) {
  if (!file.endsWith(".test.mjs")) continue;
  for (const test of (await import(`./${file}`)).default) {
    const name = `${file.split(".")[0]}: ${test.name}`;
    const small = typeof test.small === "function" ? test.small(Number(options.seed)) : test.small;
    if ((small || !options.small) && name.match(options.only)) tests.push({ ...test, name });
  }
}

const browser = await startChromium(options.browser);

async function attempt({ name, run }) {
  const begun = Date.now();
  const { quinto, small, seed, browser: chromium } = options;
  const world = new World({ browser, chromium, quinto: resolve(quinto), small, seed: +seed });
  let passed = false;
  try {
    const hangs = sleep(10 * patience.ms).then(() => Promise.reject(new Error("the test hangs")));
    await Promise.race([run(world), hangs]);
    if (world.errors.length) throw new Error("a page had an error");
    console.log(`ok ${name} (${Date.now() - begun} ms)`, ...world.notes);
    passed = true;
  } catch (error) {
    console.log(`FAILED ${name} (seed ${seed})\n`, error, ...world.errors);
  }
  await world.close();
  return { name, passed, notes: world.notes.join(" ") };
}

function report(results) {
  const size = (file) => gzipSync(fs.readFileSync(resolve(dist, file)), { level: 9 }).length;
  const files = fs.readdirSync(dist).filter((file) => file.endsWith(".js"));
  return [
    "# The client and the example applications\n",
    `Written by \`make soak ONLY=app-test\`, with seed ${options.seed} and Chromium ${browser.version()}.\n`,
    "| test | result | measured |\n| --- | --- | --- |",
    ...results.map((r) => `| ${r.name} | ${r.passed ? "passed" : "**failed**"} | ${r.notes} |`),
    "\n| file in `clients/js/dist` | bytes after gzip |\n| --- | --- |",
    ...files.map((file) => `| \`${file}\` | ${size(file)} |`),
    "",
  ].join("\n");
}

const results = [];
for (const test of tests) results.push(await attempt(test));
if (options.out) fs.writeFileSync(options.out, report(results));
await browser.close();
const failed = results.filter(({ passed }) => !passed).length;
console.log(`app: ${results.length - failed} passed, ${failed} failed`);
process.exit(failed || !results.length ? 1 : 0);

// Runs the tests of applications; scripts/applications/run says how. Each file *.test.mjs in this folder
// exports a list of {name, small, run(world)}. CI runs those that are `small`, which can be a
// function of the seed; in Firefox, only those of browser.test.mjs. A test that has `notFirefox` gives
// there the reason why it cannot run in Firefox.
import fs from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { startChromium, startFirefox } from "../harness/browsers.mjs";
import { patience } from "../harness/until.mjs";
import { dist, World } from "./world.mjs";

const { values: options } = parseArgs({
  options: {
    quinto: { type: "string" },
    chromium: { type: "string" },
    firefox: { type: "string" },
    with: { type: "string", multiple: true, default: ["chromium", "firefox"] },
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
  for (const test of (await import(`././${file}`)).default) {
    const name = `${file.split(".")[0]}: ${test.name}`;
    const small = typeof test.small === "function" ? test.small(Number(options.seed)) : test.small;
    if ((small || !options.small) && name.match(options.only)) tests.push({ ...test, name });
  }
}

const browsers = {
  chromium: { start: startChromium, runs: () => true },
  firefox: {
    start: startFirefox,
    runs: ({ name, notFirefox }) => !notFirefox && (!options.small || name.startsWith("browser:")),
  },
};

async function attempt({ name, run }, browser, brand) {
  const begun = Date.now();
  const { quinto, small, seed, chromium, firefox } = options;
  const programs = { chromium, firefox, quinto: resolve(quinto) };
  const world = new World({ browser, ...programs, small, seed: +seed });
  let passed = false;
  try {
    await Promise.race([run(world), world.hangs()]);
    if (world.errors.length) throw new Error("a page had an error");
    console.log(`ok ${brand} ${name} (${Date.now() - begun} ms)`, ...world.notes);
    passed = true;
  } catch (error) {
    console.log(`FAILED ${brand} ${name} (seed ${seed})\n`, error, ...world.errors);
    console.log(await world.texts(), world.requests());
  }
  await world.close();
  return { name, brand, passed, notes: world.notes.join(" ") };
}

function row({ name, notFirefox }) {
  const [first, second] = Object.keys(browsers).map((brand) =>
    results.find((result) => result.name === name && result.brand === brand));
  const word = (result) => result && (result.passed ? "passed" : "**failed**");
  const cells = [name, word(first), word(second) ?? notFirefox, (first ?? second)?.notes];
  return `| ${cells.join(" | ")} |`;
}

function report() {
  const size = (file) => gzipSync(fs.readFileSync(resolve(dist, file)), { level: 9 }).length;
  const files = fs.readdirSync(dist).filter((file) => file.endsWith(".js"));
  return [
    "# The client and the example applications\n",
    `Written by \`make soak ONLY=applications\`, with seed ${options.seed}, in ${versions.join(" and ")}.\n`,
    "| test | Chromium | Firefox | measured |\n| --- | --- | --- | --- |",
    ...tests.map(row),
    "\n| file in `clients/js/dist` | bytes after gzip |\n| --- | --- |",
    ...files.map((file) => `| \`${file}\` | ${size(file)} |`),
    "",
  ].join("\n");
}

const [results, versions] = [[], []];
for (const brand of options.with) {
  if (!browsers[brand]) throw new Error(`--with takes chromium or firefox, not ${brand}`);
  const chosen = tests.filter(browsers[brand].runs);
  if (!chosen.length) continue;
  const browser = await browsers[brand].start(options[brand]);
  versions.push(`${brand} ${browser.version()}`);
  for (const test of chosen) results.push(await attempt(test, browser, brand));
  await browser.close();
}
if (options.out) fs.writeFileSync(options.out, report());
const failed = results.filter(({ passed }) => !passed).length;
console.log(`app: ${results.length - failed} passed, ${failed} failed`);
process.exit(failed || !results.length ? 1 : 0);

// The test against the model, as scripts/model/run describes it. README.md is the way in.
import { execFileSync, fork } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROUGH_EVERY } from "./explore.mjs";
import { pageOf, plantedPageOf } from "./pages.mjs";
import { buildClient, buildServer, PLANTED, planted } from "./planted.mjs";

/** A planted fault must be found within this many steps. */
const PLANTED_STEPS = 20_000;
/** How long fast-check may look for fewer steps, in seconds. */
const SHRINK = 180;

const text = (value) => ({ type: "string", default: value });
const { values: flags } = parseArgs({
  options: {
    steps: text("600"),
    seed: text("1"),
    minutes: text(),
    jobs: text("1"),
    patience: text("60"),
    shrink: text(),
    run: text(),
    replay: text(),
    out: text(),
    "keep-going": { type: "boolean" },
    planted: { type: "boolean" },
    only: text(""),
  },
});
const usual = {
  program: process.env.QUINTO_BIN,
  seed: (flags.seed % 2 ** 24) * ROUGH_EVERY,
  end: flags.minutes && Date.now() + flags.minutes * 60_000,
  patience: flags.patience * 1000,
  shrink: (flags.shrink ?? (flags.planted ? 0 : SHRINK)) * 1000,
};
const commit = () => `${execFileSync("git", ["describe", "--always", "--dirty"])}`.trim();

/** Runs job.mjs. Resolves to its last `tally`, and its `failures`. */
function job(options, env, progress) {
  const args = [JSON.stringify({ ...usual, ...options })];
  env = { ...process.env, ...env, TMPDIR: process.env.NODE_DATA ?? tmpdir() };
  const child = fork(new URL("job.mjs", import.meta.url), args, { env });
  const result = { failures: [] };
  child.on("message", ({ failure, ...message }) => {
    Object.assign(result, message);
    if (failure) result.failures.push(failure);
    progress?.(result.tally, failure);
  });
  return new Promise((resolve, reject) => {
    child.on("close", () =>
      result.done ? resolve(result) : reject(new Error("a job has failed")),
    );
  });
}

function tell({ error, steps, seed }) {
  const lines = steps.map((step) => JSON.stringify(step));
  console.log(`\nAfter these ${steps.length} steps:\n[${lines.join(",\n")}]\n\n${error}\n`);
  if (seed !== undefined) console.log(`--run ${seed} draws that run again.`);
  console.log("--replay FILE takes these steps again.");
}

async function compare() {
  const begun = Date.now();
  const from = flags.out && commit();
  const done = [];
  let told = 0;
  const progress = (i) => (tally, failure) => {
    if (failure) tell(failure);
    if (failure) process.exitCode = 1;
    done[i] = tally.steps;
    const steps = done.reduce((sum, steps) => sum + steps);
    if (steps >= told + 1000) console.log(`${(told = steps)} steps`);
  };
  const steps = Math.ceil(flags.steps / flags.jobs);
  let jobs = Array.from({ length: flags.jobs }, (_, i) => ({
    steps,
    seed: usual.seed + i * 2 ** 20,
  }));
  if (flags.run) jobs = [{ seed: +flags.run, once: true }];
  if (flags.replay) jobs = [{ given: JSON.parse(fs.readFileSync(flags.replay)) }];
  const keepGoing = flags["keep-going"];
  const results = await Promise.all(
    jobs.map((options, i) => job({ ...options, keepGoing }, {}, progress(i))),
  );
  const page = pageOf(results, { commit: from, seed: flags.seed, ms: Date.now() - begun });
  console.log(page.summary);
  if (flags.out) fs.writeFileSync(flags.out, page.text);
}

async function hunt() {
  const from = commit();
  const folder = fs.mkdtempSync(join(tmpdir(), "quinto-planted-"));
  process.on("exit", () => fs.rmSync(folder, { recursive: true }));
  const rows = [];
  let server;
  for (const fault of PLANTED.filter(({ what }) => new RegExp(flags.only).test(what))) {
    const built = fault.server
      ? { program: (server ??= buildServer(folder)) }
      : { dist: buildClient(folder, fault) };
    // Rough runs are slow, so they come last unless the fault needs them.
    const rough = /restore/.test(fault.what);
    const seed = usual.seed + (rough ? 0 : 1);
    const options = { ...built, seed, rough, steps: PLANTED_STEPS, often: fault.often };
    const { failures, tally } = await job(options, { PLANTED: fault.what });
    const [failure] = failures;
    // It only counts if the same steps pass without the fault.
    const control = failure?.differs && (await job({ given: failure.steps }));
    const found = control && !control.failures[0];
    const how = found ? failure.error.split("\n")[0] : undefined;
    console.log(
      `${found ? "found" : "NOT FOUND"} in ${tally.steps + 1} steps: ${fault.what}\n  ${how}`,
    );
    if (!found) process.exitCode = 1;
    if (failure && (!found || usual.shrink)) tell(control?.failures?.[0] ?? failure);
    rows.push({ ...fault, steps: tally.steps + 1, how });
  }
  if (flags.out)
    fs.writeFileSync(flags.out, plantedPageOf(rows, { commit: from, seed: flags.seed }));
}

// Also in a short run, so that a change after which a fault cannot be planted is noticed at once.
for (const fault of PLANTED) planted(fault);
await (flags.planted ? hunt() : compare());

// Measures clients/js beside kinto.js; scripts/js-client-bench/run says how.
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { availableParallelism, loadavg } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { Cluster, password } from "../harness/cluster.mjs";
import { openPage } from "./chromium.mjs";

const text = { type: "string" };
const { values: options } = parseArgs({
  options: {
    ...{ quinto: text, browser: text, kinto: text, only: text, profile: text, out: text },
    records: { ...text, default: "50000" },
    rounds: { ...text, default: "3" },
  },
});
const EDITS = 1000;
const LONGEST_FRAME = 100;
const NAMES = ["quinto", "kinto.js"];
const [size, rounds, names] = [Number(options.records), Number(options.rounds), options.only ? [options.only] : NAMES];
if (!Number.isInteger(size) || size < EDITS || !(rounds >= 1) || !NAMES.includes(names[0])) {
  console.error("js-client-bench: an option has a wrong value; see --help");
  process.exit(2);
}
// Nodes and browsers are stopped on "exit", which a signal alone would skip.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
const load = loadavg()[0];

const scripts = {
  "/quinto.min.js": new URL("../../clients/js/dist/quinto.min.js", import.meta.url),
  "/kinto.js": join(options.kinto, "dist/kinto.min.js"),
  "/page.js": new URL("page.mjs", import.meta.url),
};
const site = createServer(({ url }, answer) => {
  answer.setHeader("Content-Type", scripts[url] ? "text/javascript" : "text/html");
  answer.end(scripts[url] ? fs.readFileSync(scripts[url]) : '<!doctype html><script src="/kinto.js"></script><script type="module" src="/page.js"></script>');
}).listen(0, "127.0.0.1");
await once(site, "listening");

const cluster = await Cluster.start(resolve(options.quinto), {}, 1);
const [user, bucket] = ["alice", "bench"];
const records = `/buckets/${bucket}/collections/tasks/records`;
const api = (method, path, body) => cluster.api(method, path, body, user);

async function fill() {
  await cluster.api("PUT", `/accounts/${user}`, { data: { password } });
  await api("PUT", `/buckets/${bucket}`);
  await api("PUT", `/buckets/${bucket}/collections/tasks`);
  // The server chooses random ids, so their order is not the order in which the records come.
  const all = Array.from({ length: size }, (_, i) => ({ body: { data: { title: `Task ${i} `.repeat(10), done: false, i } } }));
  const writer = async () => {
    while (all[0]) await api("POST", "/batch", { defaults: { method: "POST", path: records }, requests: all.splice(-25) });
  };
  await Promise.all(Array.from({ length: 8 }, writer));
}

function expect(what, got, want) {
  if (got !== want) throw new Error(`${what}: ${got} instead of ${want}`);
}

let chromium;

/** Measures one client with a new profile. Returns `{time, frame}` by phase, and `heap`. */
async function round(name) {
  const profile = fs.mkdtempSync(join(cluster.folder, "profile-"));
  const setup = { url: cluster.url, user, password, bucket, size, edits: EDITS, mark: crypto.randomUUID() };
  const result = {};
  let page;
  async function start() {
    page = await openPage(options.browser, profile, `http://localhost:${site.address().port}`);
    chromium = page.version;
    await page.call("begin", name, setup);
  }
  /** `phases` has what the page calls each, by its key in the result. */
  async function measure(phases) {
    const keys = Object.keys(phases);
    if (options.profile) await Promise.all([page.send("Profiler.enable"), page.send("Profiler.start")]);
    for (const [i, metrics] of (await page.call("measure", ...Object.values(phases))).entries()) result[keys[i]] = metrics;
    if (!options.profile) return;
    fs.mkdirSync(options.profile, { recursive: true });
    fs.writeFileSync(join(options.profile, `${name}-${keys[0]}.cpuprofile`), JSON.stringify((await page.send("Profiler.stop")).profile));
  }

  await start();
  await measure({ sync: "sync" });
  const { heap, count } = await page.call("contents");
  expect(`records of ${name}`, count, size);
  await page.close();

  await start();
  await measure({ open: "open", catchUp: "catchUp" });
  expect(`records in the local copy of ${name}`, (await page.call("contents")).count, size);
  await measure({ update: "update", sendUpdates: "send" });
  await measure({ create: "create", sendCreates: "send" });
  await page.close();

  expect(`updates of ${name}`, (await api("GET", `${records}?mark="${setup.mark}"&_fields=id`)).data.length, EDITS);
  expect(`creates of ${name}`, (await api("DELETE", `${records}?added=true`)).data.length, EDITS);
  fs.rmSync(profile, { recursive: true, maxRetries: 5 });
  return { ...result, heap: { bytes: heap } };
}

const whole = (n) => Math.round(n).toLocaleString("en");
const median = (all) => all.toSorted((a, b) => a - b)[all.length >> 1];

// Key, name, and how many times as fast as kinto.js it must be.
const phases = [
  ["sync", "first sync", 3],
  ["open", "open the local copy"],
  ["catchUp", "then catch up, with nothing new"],
  ["update", `${whole(EDITS)} updates in one turn`, 1],
  ["sendUpdates", "send them"],
  ["create", `${whole(EDITS)} creates in one turn`, 1],
  ["sendCreates", "send them"],
];

function report(results) {
  const verdicts = [];
  const verdict = (held) => (verdicts.push(held), held ? "held" : "**missed**");
  const both = (key, metric, sum = median) => NAMES.map((name) => sum(results[name].map((r) => r[key][metric])));
  const times = phases.map(([key, what, target]) => {
    const [ours, theirs] = both(key, "time");
    const ratio = ours < 1 ? "" : (theirs / ours).toFixed(1);
    return `| ${what} | ${whole(ours)} | ${whole(theirs)} | ${ratio} | ${target ?? ""} | ${target ? verdict(theirs >= target * ours) : ""} |`;
  });
  const frames = phases.map(([key, what]) => {
    const [ours, theirs] = both(key, "frame", (all) => Math.max(...all));
    return `| ${what} | ${whole(ours)} | ${whole(theirs)} | ${verdict(ours <= LONGEST_FRAME)} |`;
  });
  const [ours, theirs] = both("heap", "bytes").map((bytes) => whole(bytes / 1e6));
  const { version } = JSON.parse(fs.readFileSync(join(options.kinto, "package.json")));
  const page = `# The client beside kinto.js

Made by \`make bench-client\` with kinto.js ${version} and Chromium ${chromium} on ${availableParallelism()} processors, which
the browser shares with one node. Load average at the start: ${load.toFixed(2)}. ${verdicts.filter(Boolean).length} of ${verdicts.length} targets held.

The list has ${whole(size)} records. The clients take turns, each with a new profile on the disk. The
browser is started again before the local copy is opened. An edit counts until it is stored on the
device. quinto has a subscriber that reads \`records\` after each change. kinto.js keeps no list up to
date: it reads one, unsorted, only in the first two phases.

| ms, median of ${rounds} | quinto | kinto.js | times as fast | target | |
| --- | --- | --- | --- | --- | --- |
${times.join("\n")}

| longest frame of all rounds, ms | quinto | kinto.js | at most ${LONGEST_FRAME} |
| --- | --- | --- | --- |
${frames.join("\n")}

After the first sync, the heap has ${ours} MB with quinto, and ${theirs} MB with kinto.js.
`;
  return { page, held: verdicts.every(Boolean) };
}

await fill();
const results = Object.fromEntries(names.map((name) => [name, []]));
for (let i = 0; i < rounds; i++) {
  for (const name of names) {
    const result = await round(name);
    results[name].push(result);
    console.error(`${name}:`, phases.map(([key]) => `${key} ${whole(result[key].time)} (${whole(result[key].frame)})`).join(", "));
  }
}
if (options.only) process.exit(0);
const { page, held } = report(results);
console.log(page);
if (options.out) fs.writeFileSync(options.out, page);
process.exit(held ? 0 : 1);

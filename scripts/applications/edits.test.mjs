// No edit is lost, however tabs, nodes and the network come and go.
//
// Each counted edit leaves a trace that no other edit overwrites: a field of its own, a record of
// its own, or the removal of one. So the loss of any single edit changes what is there in the end.
// The seed fixes the edits and the faults, but not the timing.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { byID, family, freeze, shows } from "./family.mjs";
import { until } from "../harness/until.mjs";

/** How many records of each list all devices edit. */
const SHARED = 20;

/** Returns a function that draws numbers below n. */
function dice(seed) {
  let draws = 0;
  return (n) => createHash("sha256").update(`${seed} ${draws++}`).digest().readUInt32BE() % n;
}

/** Draws the next edits of a device, and enters them into `expected`. */
function drawEdits(run, device) {
  const { draw, expected } = run;
  const edits = [];
  const update = (list, id, fields) => {
    Object.assign(expected[list][id], fields);
    edits.push([list, "update", id, fields]);
  };
  for (let i = 0; i < run.burst && run.made < run.total; i++) {
    const n = ++run.made;
    const list = draw(5) ? "list" : "sealed";
    const kind = draw(20);
    if (kind === 0 && run.doomed.length) {
      const id = run.doomed.pop();
      delete expected.list[id];
      edits.push(["list", "remove", id]);
    } else if (kind < 3) {
      expected[list][`new${n}`] = { n };
      edits.push([list, "create", { n }, `new${n}`]);
      device.newest = [list, `new${n}`];
    } else if (kind < 5 && device.newest) {
      update(...device.newest, { [`e${n}`]: n });
    } else {
      // The field with the device's name shows whether its edits stay in order.
      update(list, `shared${draw(SHARED)}`, { [`e${n}`]: n, [device.name]: n });
    }
  }
  return edits;
}

const openSealed = (tab) =>
  tab.evaluate(() => void (window.sealed = follow(`${path}-sealed`, { keys })));

async function replaceTabs(run, device, count) {
  const { world } = run;
  await device.typing;
  for (const tab of device.tabs.splice(0, count)) await world.step("closing a tab", tab.close());
  await device.context.setOffline((device.offline = false)); // the page itself has to load
  while (device.tabs.length < 2) {
    device.tabs.push(await world.step("opening a tab", run.open(device.context)));
    await openSealed(device.tabs.at(-1));
  }
}

const faults = {
  "leader killed": (run) => run.cluster.killLeader(),
  "oldest tab closed": (run, device) => replaceTabs(run, device, 1),
  "all tabs closed": (run, device) => replaceTabs(run, device, 2),
  "network off or on": (run, device) =>
    device.context.setOffline((device.offline = !device.offline)),
  async "tab frozen"(run, device) {
    const ms = run.draw(5) || run.small ? 300 : 7000; // long enough to lose the lead
    const wake = await freeze(device.tabs[0], ms);
    await sleep(ms);
    await wake();
  },
  async "answers lost"(run, device) {
    for (const tab of device.tabs) {
      await tab.evaluate(
        (left) => {
          window.beforeAnswer = () => left-- > 0 && Promise.reject(new TypeError("lost"));
        },
        1 + run.draw(3),
      );
    }
  },
};

async function prepare(world) {
  const home = await family(world);
  const { small } = world;
  // In each round there is one fault, and each device makes a burst of edits.
  const [total, burst] = small ? [270, 15] : [10_000, 50];
  const draw = dice(world.seed);
  const run = { ...home, world, small, total, burst, made: 0, draw, devices: [] };
  run.expected = { list: {}, sealed: {} };
  run.doomed = Array.from({ length: total / 25 }, (_, i) => `old${i}`);
  await home.api("PUT", "-sealed", { permissions: { write: ["account:bob"] } });
  for (const [i, user] of ["alice", "alice", "bob"].entries()) {
    const tab = await home.join(user);
    const device = { name: `device${i}`, context: tab.context(), tabs: [tab] };
    await openSealed(tab);
    await replaceTabs(run, device, 0);
    run.devices.push(device);
  }
  const shared = Array.from({ length: SHARED }, (_, i) => `shared${i}`);
  for (const [list, ids] of [
    ["list", [...shared, ...run.doomed]],
    ["sealed", shared],
  ]) {
    const [tab] = run.devices[0].tabs;
    for (const id of ids) run.expected[list][id] = {};
    await type(
      tab,
      ids.map((id) => [list, "create", {}, id]),
    );
    await shows(tab, run.expected[list], list);
  }
  return run;
}

const type = (tab, edits) =>
  tab.evaluate(async (edits) => {
    for (const [list, method, ...args] of edits) await window[list][method](...args);
  }, edits);

async function check(world, { api, devices, expected, stored, total }) {
  const tabs = devices.flatMap((device) => device.tabs);
  // A long queue takes as long as the machine needs. But it must neither stand still nor go round.
  const ask = (question) => Promise.all(tabs.map((tab) => tab.evaluate(question)));
  const isDone = () => [list, sealed].every((l) => l.state === "live" && !l.pending);
  for (let sent, done; !done; await sleep(200)) {
    const before = sent;
    await until("the queues move on", async () => {
      const counts = await ask(() => new Set(batches.map(({ key }) => key)).size);
      sent = counts.reduce((sum, count) => sum + count);
      done = (await ask(isDone)).every(Boolean);
      return done || sent !== before;
    });
    assert.ok(sent < total, `${sent} batches for ${total} edits`);
    world.progress();
  }
  for (const tab of tabs) {
    // A creation that was done twice would be here, with a 412.
    const refused = () => [...list.unsent, ...sealed.unsent].map((u) => `${u.id} ${u.error}`);
    assert.deepEqual(await tab.evaluate(refused), []);
    for (const list in expected) await shows(tab, expected[list], list);
  }
  const { data } = await api("GET", "-sealed/records");
  const sealed = byID(data.map(({ id, sealed }) => ({ id, ...JSON.parse(sealed) })));
  assert.deepEqual({ list: await stored(), sealed }, expected);
}

async function marathon(world) {
  const run = await prepare(world);
  const { devices, draw } = run;
  const counts = {};
  const keys = new Set();
  for (const { context } of devices) {
    context.on("request", (request) => keys.add(request.headers()["idempotency-key"]));
  }
  for (let left = []; run.made < run.total;) {
    if (!left.length) left = Object.keys(faults);
    const [fault] = left.splice(draw(left.length), 1);
    counts[fault] = (counts[fault] ?? 0) + 1;
    for (const device of devices) {
      const typing = type(device.tabs[draw(2)], drawEdits(run, device));
      device.typing = world.step(`edits of ${device.name}, up to number ${run.made}`, typing);
    }
    const victim = devices[draw(3)];
    const faulting = world.step(`"${fault}" on ${victim.name}`, faults[fault](run, victim));
    await Promise.all([faulting, ...devices.map(({ typing }) => typing)]);
    world.progress();
  }
  for (const { context } of devices) await context.setOffline(false);
  await check(world, run);
  const done = Object.keys(faults).map((fault) => `${fault} ${counts[fault]}`);
  keys.delete(undefined);
  world.note(`0 of ${run.made} edits lost, from 6 tabs on 3 devices, in ${keys.size} batches.`);
  world.note(`Faults: ${done.join(", ")}.`);
}

export default [
  {
    name: "none is lost while tabs, nodes and the network come and go",
    small: true,
    run: marathon,
  },
];

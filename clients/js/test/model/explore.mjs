// Lets fast-check draw runs of steps, and shrink one that ends in a difference.
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Difference } from "./compare.mjs";
import { Service } from "./service.mjs";
import { openTab, unlock } from "./steps-devices.mjs";
import { STEPS } from "./steps.mjs";
import { fc } from "./tools.mjs";
import { World } from "./world.mjs";

/** The most steps that are drawn for a run. Some of them are not possible, and are left out. */
const MAX_STEPS = 500;
/** How long a try of shrinking waits for a difference to pass, in ms. */
const SHRINK_PATIENCE = 2000;
/**
 * Only each run whose seed is a multiple of this has failovers and restores, which take seconds.
 */
export const ROUGH_EVERY = 8;

/** Starts three nodes of `program`. `dist` is the folder of the client that is to be tested. */
export async function start(program, dist = new URL("../../dist", import.meta.url).pathname) {
  const load = (name) => import(pathToFileURL(join(dist, name)));
  const entries = await Promise.all(["quinto.min.js", "crypto.js", "files.js"].map(load));
  return Service.start(program, Object.assign({}, ...entries));
}

/** Returns the model and the real thing of the device and the tab that a step names. */
function placeOf(world, { device: index = 0, tab: number = 0 }, counts = {}) {
  const { model } = world;
  const [device, real] = [model.devices[index], world.devices[index]];
  const tab = number % device.tabs.length;
  const count = (...names) =>
    names.forEach((name) => name && (counts[name] = (counts[name] ?? 0) + 1));
  return { world, model, device, real, tab: device.tabs[tab], realTab: real.tabs[tab], count };
}

/** A command of fast-check. `step` is plain data, so that a test can keep it. */
class Command {
  constructor(step, tally) {
    Object.assign(this, { step, tally });
  }

  check(world) {
    const { possible = () => true } = STEPS[this.step.kind];
    return !!possible(placeOf(world, this.step), this.step);
  }

  async run(world) {
    const { step, tally } = this;
    tally.taken.push(step);
    const { run, settles } = STEPS[step.kind];
    await run(placeOf(world, step, tally.details), step);
    if (!settles) await world.settle();
    tally.steps++;
    tally.kinds[step.kind] = (tally.kinds[step.kind] ?? 0) + 1;
  }

  toString() {
    return JSON.stringify(this.step);
  }
}

/** Counts the `steps` without a difference, by `kinds`, and the `details` of what they did. */
export const newTally = () => ({ steps: 0, runs: 0, kinds: {}, details: {}, taken: [] });

/** Takes steps in a new world, in which each device shows the tasks and the diary. */
async function run(service, commands, { patience, tally }) {
  await service.begin();
  const world = new World(service, patience);
  tally.taken = [];
  try {
    for (const device of [0, 1, 2]) await openTab(placeOf(world, { device }), ["tasks all"]);
    for (const device of [0, 1, 2]) {
      await world.signIn(device);
      await unlock(placeOf(world, { device }));
    }
    await world.settle();
    await fc.asyncModelRun(() => ({ model: world, real: world }), commands);
    tally.runs++;
  } catch (error) {
    throw error instanceof Difference
      ? Object.assign(new Error(`${error}\n\n${await world.describe()}`), { differs: true })
      : error;
  } finally {
    world.close();
  }
}

/** Takes the steps that `explore` has found. It rejects at the first difference. */
export function replay(service, steps, options) {
  const commands = steps.map((step) => new Command(step, options.tally));
  return run(service, commands, options);
}

function commandsOf(seed, tally, often = []) {
  const kinds = Object.entries(STEPS)
    .filter(([, { rough }]) => !rough || seed % ROUGH_EVERY === 0)
    .map(([kind, { weight, draw }]) => {
      const place = { kind: fc.constant(kind), device: fc.nat(2), tab: fc.nat(1) };
      weight *= often.includes(kind) ? 8 : 1;
      return { weight, arbitrary: fc.record({ ...place, ...draw }) };
    });
  const command = fc.oneof(...kinds).map((step) => new Command(step, tally));
  return fc.noBias(fc.commands([command], { maxCommands: MAX_STEPS, size: "max" }));
}

/**
 * Draws one run from a seed. Returns nothing, or the `error` and the `steps` that lead to it.
 * `shrink` is the time in ms for finding fewer steps. The kinds in `often` are drawn more often.
 */
async function draw(service, seed, { tally, patience, shrink, often }) {
  let first;
  let failure;
  let giveUp = Infinity;
  let counted;
  const property = fc.asyncProperty(commandsOf(seed, tally, often), async (commands) => {
    if (Date.now() > giveUp) return;
    try {
      // Most tries of shrinking end in the difference, so they cannot wait for as long.
      await run(service, commands, { tally, patience: failure ? SHRINK_PATIENCE : patience });
    } catch (error) {
      giveUp = Math.min(giveUp, Date.now() + shrink);
      failure = { error, steps: tally.taken, seed };
      first ??= failure;
      counted ??= structuredClone({ ...tally, taken: [] });
      throw error;
    }
  });
  await fc.assert(property, { seed, numRuns: 1, endOnFailure: !shrink }).catch((error) => {
    if (!failure) throw error;
  });
  Object.assign(tally, counted);
  if (failure === first) return failure;
  // With so little patience, a slow machine can look like a difference.
  const confirmed = await replay(service, failure.steps, { tally: newTally(), patience }).then(
    () => false,
    ({ differs }) => differs,
  );
  return confirmed ? failure : first;
}

/**
 * Draws runs, each from the next seed, until `tally` has so many `steps` and each kind of them, or
 * until the time `end`, or only `once`. It calls `report` after each run, with its failure if it
 * has one. That ends it, unless it is a difference and `keepGoing` is set. With `rough`, it draws
 * only runs with failovers and restores.
 */
export async function explore(service, { seed, steps, once, end, keepGoing, report, ...options }) {
  const { tally } = options;
  const lacksKind = () => Object.keys(STEPS).some((kind) => !tally.kinds[kind]);
  do {
    const failure = await draw(service, seed, options);
    report?.(failure);
    if (failure && !(keepGoing && failure.error.differs)) return failure;
    // Only a rough run can have all kinds.
    seed += tally.steps < steps && !options.rough ? 1 : ROUGH_EVERY - (seed % ROUGH_EVERY);
  } while (!once && !(Date.now() > end) && (tally.steps < steps || lacksKind()));
}

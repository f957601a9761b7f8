// One process with its own three nodes. main.mjs starts it, and hears of each run.
import { explore, newTally, replay, start } from "./explore.mjs";

const { program, dist, given, ...options } = JSON.parse(process.argv[2]);
process.on("disconnect", () => process.exit());

const service = await start(program, dist);
const tally = newTally();

function report(failure) {
  const { differs, message, stack = message } = failure?.error ?? {};
  failure &&= { ...failure, differs, error: differs ? message : stack };
  process.send({ tally: { ...tally, taken: undefined }, failure });
}

if (given) {
  const failed = (error) => ({ error, steps: given });
  report(await replay(service, given, { ...options, tally }).catch(failed));
} else {
  await explore(service, { ...options, tally, report });
}
process.send({ done: true }, () => process.exit());

// One process with its own three nodes. main.mjs starts it, and hears of each run.
import { explore, newTally, replay, start } from "./explore.mjs";

const { program, dist, given, ...options } = JSON.parse(process.argv[2]);
process.on("disconnect", () => process.exit());

const service = await start(program, dist);
const tally = newTally();
const progress = () => process.send({ tally: { ...tally, taken: undefined } });
const failure = given
  ? await replay(service, given, { ...options, tally }).catch((error) => ({ error, steps: given }))
  : await explore(service, { ...options, tally, progress });
progress();
const { differs, message, stack = message } = failure?.error ?? {};
const result = failure && { ...failure, differs, error: differs ? message : stack };
process.send({ done: true, failure: result }, () => process.exit());

// The reports of the long runs.

const number = (n) => n.toLocaleString("en");
const table = (head, rows) =>
  [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");

/** Returns a line for the terminal, and the page, for the results of jobs. */
export function pageOf(results, { commit, seed, ms }) {
  const sum = (of) => results.reduce((sum, result) => sum + (of(result) ?? 0), 0);
  const counts = (field) => {
    const names = new Set(results.flatMap(({ tally }) => Object.keys(tally[field])));
    const rows = [...names].map((name) => [name, sum(({ tally }) => tally[field][name])]);
    return rows.sort((a, b) => b[1] - a[1]).map(([name, count]) => [name, number(count)]);
  };
  const summary =
    `${number(sum(({ tally }) => tally.steps))} steps in ${sum(({ tally }) => tally.runs)} runs, ` +
    `${Math.round(ms / 1000)} s: ${sum(({ failures }) => failures.length)} differences`;
  const text = `# The client beside a model

Made by \`make soak ONLY=model\`, at commit ${commit}, with seed ${seed}.
Three devices of two users work on three nodes. After each step, the server and all devices are compared with a model.
[The test's README](../clients/js/test/model/README.md) says how, and what it does not cover.

**${summary}.**

${table(["step", "times"], counts("kinds"))}

Within these steps:

${table(["what", "times"], counts("details"))}
`;
  return { summary, text };
}

/** Returns the page of the planted faults. */
export function plantedPageOf(faults, { commit, seed }) {
  const rows = faults.map(({ what, server, steps, how, often }) => [
    often ? `${what} (with more steps of the kinds that bring it out)` : what,
    server ? "server" : "client",
    how ? number(steps) : "NOT FOUND",
    how ?? "",
  ]);
  return `# The model finds planted faults

Made by \`make soak ONLY=model-mutants\`, at commit ${commit}, with seed ${seed}.
Each fault is planted in a client or a server that is built aside, and then meets [the test against the model](model.md). It
counts as found if there is a difference, and the same steps have none without the fault.

${table(["planted", "in", "found in step", "by a difference in"], rows)}
`;
}

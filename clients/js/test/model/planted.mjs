// Faults that the test against the model must find. The product contains none of them: they are
// built from changed copies of its files, as in internal/mutants.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { tool } from "./tools.mjs";

const root = fileURLToPath(new URL("../../../..", import.meta.url));

/** A fault that only rare steps bring out names them in `often`, which saves time. */
const client = (what, name, old, by, often) => {
  return { what, file: `clients/js/src/${name}`, old, by, often };
};

/** In `by`, BUG is true if this fault is on. So one build of the server is enough for all. */
const server = (what, old, by, often) => {
  return { what, file: "api/live/catchup.go", old, by, often, server: true };
};

/** Each replaces the text `old` of a `file` by another. */
export const PLANTED = [
  client(
    "a list replaces a nested object instead of merging it",
    "edits.ts",
    "fields.set(name, merge(fields.get(name), value))",
    "fields.set(name, merge({}, value))",
  ),
  client(
    "the server is asked to merge only the top fields",
    "requests.ts",
    '"application/merge-patch+json"',
    '"application/json"',
  ),
  client(
    "the edits of a batch are sent last first",
    "packing.ts",
    "parts.push(part)",
    "parts.splice(records.has(recordOf(edit)) ? parts.length : 0, 0, part)",
  ),
  client(
    "an edit that joins a refused one drops its condition",
    "edits.ts",
    "oldest([...expects, ...hidden])",
    "edit.expects",
  ),
  client(
    "a device is in conflict with its own writes",
    "requests.ts",
    "expects <= to! ? to : expects",
    "expects <= to! ? expects : expects",
  ),
  client(
    "a record that leaves a filter counts as deleted",
    "subscription.ts",
    'action === "delete"',
    "true",
    ["filter changed"],
  ),
  client(
    "a list is live as soon as its stream starts",
    "follower.ts",
    'if (event === "ready" && current) subscription.syncState',
    "if (/start|ready/.test(event) && current) subscription.syncState",
  ),
  client(
    "what a restore has lost is not offered",
    "replica.ts",
    "{ revision: 0, lost }",
    "{ revision: 0 }",
  ),
  client(
    "an edit that has waited is sent with the old key",
    "outbox.ts",
    "sealedWith !== batch.sealedWith &&",
    "false &&",
    ["edit whose request is lost with the network", "new key"],
  ),
  client(
    "an edit whose answer was lost is done twice",
    "outbox.ts",
    'fields: HeaderFields = { "Idempotency-Key": key }',
    'fields: HeaderFields = { "Idempotency-Key": crypto.randomUUID() }',
  ),
  client(
    "a list keeps the records of the last user",
    "list.ts",
    "ownerOf(known.head) === ownerOf(head)",
    "(!head.user || ownerOf(known.head) === ownerOf(head))",
  ),
  client(
    "a removal does not decline the offer after a restore",
    "queue.ts",
    'lost && (made.kind === "create" || made.kind === "remove")',
    'lost && made.kind === "create"',
    ["network cut"],
  ),
  client(
    "after a restore, a list misses new versions beneath a creation",
    "cursor.ts",
    "old?.row !== source.row",
    '(old?.row !== source.row && !source.edits?.some(({ kind }) => kind === "create"))',
  ),
  server(
    "a resumed stream ignores rights that have changed",
    'case reason != "":\n\t\treturn nil, &resetError{reason}',
    'case reason != "" && !BUG:\n\t\treturn nil, &resetError{reason}',
  ),
  server(
    "a resumed stream is ready before its replay",
    "\t\treturn from.Revision, err\n",
    `if BUG { w.add(st.event(eventReady, from.String(), []byte("{}"))) }
    return from.Revision, err\n`,
  ),
  server(
    "a resumed snapshot leaves out the rest",
    "if from.Cursor != nil {",
    "if from.Cursor != nil && !BUG {",
    ["filter changed"],
  ),
];

/**
 * Returns the text of a fault's file with the fault. It throws if `old` is not there exactly once.
 */
export function planted({ what, file, old, by }, text = fs.readFileSync(join(root, file), "utf8")) {
  const parts = text.split(old);
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times: ${old}`);
  return parts.join(by.replaceAll("BUG", `(os.Getenv("PLANTED") == ${JSON.stringify(what)})`));
}

/** Builds a server with all of its faults in `folder`, and returns the program. */
export function buildServer(folder) {
  const faults = PLANTED.filter(({ server }) => server);
  const [copy, overlay, program] = ["planted.go", "overlay.json", "quinto"].map((name) =>
    join(folder, name),
  );
  const text = faults.reduce((text, fault) => planted(fault, text), undefined);
  fs.writeFileSync(copy, text.replace("import (", 'import ("os";'));
  fs.writeFileSync(overlay, JSON.stringify({ Replace: { [join(root, faults[0].file)]: copy } }));
  const options = { cwd: root, stdio: "inherit" };
  execFileSync("go", ["build", "-overlay", overlay, "-o", program, "./cmd/quinto"], options);
  return program;
}

/** Builds a client with one fault in `folder`, and returns its `dist`. */
export function buildClient(folder, fault) {
  fs.cpSync(join(root, "clients/js"), join(folder, "clients/js"), { recursive: true });
  fs.writeFileSync(join(folder, fault.file), planted(fault));
  const dist = join(folder, "clients/js/dist");
  tool("esbuild").buildSync({
    entryPoints: [join(folder, "clients/js/src/index.ts")],
    outfile: join(dist, "quinto.min.js"),
    bundle: true,
    format: "esm",
    target: "es2022",
    nodePaths: [process.env.CLIENT_TOOLS],
  });
  return dist;
}

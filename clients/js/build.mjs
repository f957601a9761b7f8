// Builds clients/js/dist, which is committed, and checks the types and the sizes.
//
//   node clients/js/build.mjs TOOLS [--check]
//
// TOOLS is what `scripts/tools/tools.sh client` prints. With --check nothing is written, and it fails
// if dist is out of date.
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

/** The entries of the package, and how many bytes each may have after gzip. */
const budgets = {
  index: 25_700, // the aim is 20 KB: decision 27 says why it is missed
  react: 1024,
  kinto: 1536,
  files: 1536,
  account: 1024,
  passkeys: 1024,
  providers: 1536,
  totp: 1024,
  crypto: 15360,
  push: 1024,
  published: 2048,
};
/** Sources that are not entries, but have public types. */
const publicTypes = ["types", "refused", "where", "platform", "browser", "memory"];

/**
 * Members of the core's own classes that get short names. None may be stored, sent to another tab,
 * used by another entry or as a string, or name a member of the platform that the core uses.
 */
const internal = `abandon addDraft announce beginSnapshot committed copy cursor dropDrafts editor
  enter entry erase evict failure failures fallback flush follows hasDrafts heard http inherit
  insist isEncrypted isRewritten items keysOf learn outbox readers renew resume save sender silence
  sources speak special store subscribers sweep syncState table tables tick touch unlogged
  unreadable view written wrote alive answer barred clashes drafts findNearest gated hear inbox
  leads others partial started step stored subscriptions sync undone waits want broken draft ended
  lead led member plan shape texts uriOf used notBefore replaced replaces offer failed edit due
  batch outdated unavailable refused group change changed record leave raw saw changes job got grant
  asks head complete version streamFor index closed bytes load matches addKeys states`.split(/\s+/);

const modules = resolve(process.argv[2], "node_modules");
const [esbuild, terser] = ["esbuild", "terser"].map(createRequire(`${modules}/`));
const home = fileURLToPath(new URL(".", import.meta.url));

function fail(message) {
  console.error(`clients/js: ${message}`);
  process.exitCode = 1;
}

// The work is done on a copy, so that the package needs no node_modules of its own.
const work = fs.mkdtempSync(join(tmpdir(), "quinto-client-"));
process.on("exit", () => fs.rmSync(work, { recursive: true }));
for (const name of ["src", "package.json", "tsconfig.json"]) {
  fs.cpSync(join(home, name), join(work, name), { recursive: true });
}
fs.symlinkSync(modules, join(work, "node_modules"));
const run = (program, ...args) => spawnSync(program, args, { cwd: work, stdio: "inherit" }).status;
if (run(join(modules, ".bin/tsc")) !== 0) fail("the types are wrong");

/** Other entries import the core from its file, so that there is one class Refused. */
const oneCore = {
  name: "one core",
  setup(build) {
    const core = { path: "./quinto.min.js", external: true };
    build.onResolve({ filter: /^\.\/(index|refused)\.js$/ }, () => core);
  },
};

/** The libraries that are bundled. Their licences go into dist/licenses.txt. */
const libraries = new Set();

for (const [entry, budget] of Object.entries(budgets)) {
  const name = entry === "index" ? "quinto.min.js" : `${entry}.js`;
  const outfile = join(work, "dist", name);
  const { metafile } = await esbuild.build({
    entryPoints: [join(work, "src", `${entry}.ts`)],
    outfile,
    bundle: true,
    minify: true,
    format: "esm",
    target: ["es2022", "safari16"],
    supported: { "regexp-unicode-property-escapes": true }, // Safari 16 has those that we use
    external: ["react", "./providers.js"],
    plugins: entry === "index" ? [] : [oneCore],
    mangleProps: entry === "index" ? RegExp(`^(${internal.join("|")})$`) : undefined,
    metafile: true,
  });
  // A second pass saves another 5 %.
  const compress = { passes: 2, hoist_funs: true, directives: false, lhs_constants: false };
  const options = { module: true, ecma: 2022, compress };
  fs.writeFileSync(outfile, (await terser.minify(fs.readFileSync(outfile, "utf8"), options)).code);
  for (const input of Object.keys(metafile.inputs)) {
    const library = /.*node_modules\/((@[^/]+\/)?[^/]+)/.exec(input)?.[1];
    if (library) libraries.add(library);
  }
  const size = gzipSync(fs.readFileSync(outfile), { level: 9 }).length;
  console.log(`${name}: ${size} of ${budget} bytes after gzip`);
  if (size > budget) fail(`${name} is too large`);
}
const licenses = [...libraries].sort().map((library) => {
  const file = fs.readdirSync(join(modules, library)).find((name) => /^licen[cs]e/i.test(name));
  return `${library}\n\n${fs.readFileSync(join(modules, library, file), "utf8").trim()}\n`;
});
fs.writeFileSync(join(work, "dist", "licenses.txt"), licenses.join("\n"));
for (const name of [...Object.keys(budgets), ...publicTypes]) {
  fs.copyFileSync(join(work, "types", `${name}.d.ts`), join(work, "dist", `${name}.d.ts`));
}

const dist = join(home, "dist");
if (!process.argv.includes("--check")) {
  fs.rmSync(dist, { recursive: true, force: true });
  fs.cpSync(join(work, "dist"), dist, { recursive: true });
} else if (run("diff", "-rq", "dist", dist) !== 0) {
  fail("dist is out of date: run `make client`");
}

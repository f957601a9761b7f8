// The properties that the build gives short names in the core. That saves about 500 bytes.
import fs from "node:fs";
import { join } from "node:path";

/**
 * These names exist only in the memory of one tab. Never add one that the platform or the server
 * knows. `checkNames` looks for the other ways in which a name can leave the bundle.
 */
const names = `
  abandon addDraft announce answer asks batch beginSnapshot changed changes committed cursor draft
  drafts dropDrafts due edit editor ended enter entry erase evict failed failures flush follows
  got grant group hasDrafts head hear heard http inbox isEncrypted isRewritten job keysOf lead
  leads learn leave led notBefore offer others outbox plan readers record refused renew
  replaced replaces resume save saw sender shape silence sources speak special standing started
  step store stored subscribers subscriptions sweep sync table tables tick touch undone unreadable
  uriOf used view waits want written wrote
`.trim().split(/\s+/);

/** For the option `mangleProps` of esbuild. */
export const mangled = new RegExp(`^(${names.join("|")})$`);

/** The interfaces of what is stored or told to other tabs. Another build must be able to read it. */
const formats = "Head Entry Lost Stream Collection Intent Edit Batch Part Status".split(" ");

/**
 * Returns what is wrong: the names that are also in a format or in a public type. `types` is the
 * folder with the declarations of all sources, and `published` names those of the package.
 */
export function checkNames(types, published) {
  const read = (file) => fs.readFileSync(join(types, file), "utf8").replace(/\/\*[^]*?\*\//g, "");
  const all = fs.readdirSync(types).map(read).join("");
  const problems = [];
  const texts = published.map((name) => [`${name}.ts`, read(`${name}.d.ts`)]);
  for (const format of formats) {
    const [text] = new RegExp(`interface ${format}\\b[^]*?^}`, "m").exec(all) ?? [];
    if (text) texts.push([format, text]);
    else problems.push(`mangle.mjs names the interface ${format}, which does not exist`);
  }
  for (const [place, text] of texts) {
    for (const [, name] of text.matchAll(/(?:^ +|[{;] )(?:readonly )?(\w+)\??[:(<]/gm)) {
      if (mangled.test(name)) problems.push(`${place} has "${name}": remove it from mangle.mjs`);
    }
  }
  return problems;
}

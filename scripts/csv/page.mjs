// Prints the records that the admin page makes of a file, as JSON lines.
//
//   node scripts/csv/page.mjs FILE [ENCODING]
import { readFileSync } from "node:fs";
import { stringify } from "../../plugins/admin/web/src/api/json.js";
import { decode } from "../../plugins/admin/web/src/objects/formats/decode.js";
import { decimalIn, matchFields, recordsOf } from "../../plugins/admin/web/src/objects/formats/match.js";
import { readRecords } from "../../plugins/admin/web/src/objects/formats/read.js";

const [name, encoding] = process.argv.slice(2);
const source = readRecords(decode(readFileSync(name), encoding), { name });
for (const { line, id, data, problem } of recordsOf(source, { fields: matchFields(source), decimal: decimalIn(source) })) {
  if (problem) throw new Error(`line ${line}: ${problem}`);
  console.log(stringify({ id, ...data }));
}

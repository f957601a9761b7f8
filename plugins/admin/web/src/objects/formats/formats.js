// The formats of an export. An import makes the same records of each.
import { isNumber, same, stringify } from '../../api/json.js';
import { exporting as text } from '../../text.js';
import { convert, escaped, guarded, guess, shows, swapped } from './cells.js';
import { matchFields, pathOf, typesAt } from './match.js';

const unwritable = /[\0-\x08\v\f\x0e-\x1f\p{Cs}]/u;
const keptDigits = 15; // of a number, in a spreadsheet
const mostCells = 25e6; // records with names of their own make a table grow with the square of their number
const decimals = ['.', ','];

/** Returns the name of a field, in quotes if an import would change it. */
function nameOf(field, schema) {
  const stays = (known) =>
    matchFields({ separator: ',', columns: [escaped(field)] }, known)[0] === field &&
    same(pathOf(field, [], known), [field]);
  return stays(schema) && stays() && !unwritable.test(field) ? field : stringify(field);
}

/**
 * Returns the head and the cells of a column. The head names a type if an import would choose a wrong one,
 * or has to take apostrophes out of them.
 */
function column(field, values, { schema, separator, decimal, nested }) {
  const name = nested ? field : nameOf(field, schema);
  const write = (value, bare) => {
    if (value === undefined) return '';
    if (typeof value === 'string' && bare) return escaped(value);
    const cell = isNumber(value) ? swapped(String(value), decimal) : stringify(value);
    return cell.length > keptDigits ? escaped(cell) : cell;
  };
  const returns = (value, as) =>
    !(typeof value === 'string' && unwritable.test(value)) && same(convert(write(value, true), as), value);
  const all = (as) => values.every((value) => returns(value, { decimal, ...as }));
  const cells = values.map((value) => write(value, true));
  const type = guess(cells, decimal);
  const declared = typesAt(schema, pathOf(name, [], schema));
  const misleads = shows(cells, swapped(decimal, ',')) || [name, ...cells].some((cell) => guarded(cell, separator) !== cell);
  if (field === 'id' || (!misleads && all({ type }) && (!declared.type || all(declared)))) return [escaped(name), ...cells];
  if (all({ type: 'string' })) return [escaped(`${name}:string`), ...cells];
  const bare = (value) => decimals.every((mark) => returns(value, { type: 'json', decimal: mark }));
  return [escaped(`${name}:json`), ...values.map((value) => write(value, bare(value)))];
}

const quoted = (cell) => (/["\t;,|\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
const member = (record, field) => (Object.hasOwn(record, field) ? record[field] : undefined);

/** Returns all fields of the records. */
export const fieldsOf = (records) => [...new Set(['id', ...records.flatMap(Object.keys)])];

const csv = (separator, decimal) => ({
  end: 'csv',
  type: 'text/csv',
  write(records, { fields = fieldsOf(records), schema, at = member } = {}) {
    if (fields.length * records.length > mostCells) throw new Error(text.tooWide);
    const columns = fields.map((field) => {
      const nested = !records.some((record) => Object.hasOwn(record, field));
      const values = records.map((record) => (nested ? at : member)(record, field));
      return column(field, values, { schema, separator, decimal, nested }).map((cell) => guarded(cell, separator));
    });
    const lines = columns[0].map((_, i) => columns.map((cells) => quoted(cells[i])).join(separator) + '\r\n');
    return ['\uFEFF', ...lines]; // without this mark, Excel reads the file in the system's code page
  },
});

/**
 * @typedef {object} Format
 * @property {string} end of the file's name
 * @property {string} type
 * @property {(records: any[], options?: {fields?: string[], schema?: any, at?: Function}) => string[]} write returns
 *   the parts of the file. The options are for CSV: `at` returns a member such as 'address.city'.
 */

/** @type {Record<string, Format>} */
export const formats = {
  jsonl: {
    end: 'jsonl',
    type: 'application/x-ndjson',
    write: (records) => records.map((record) => stringify(record) + '\n'),
  },
  json: {
    end: 'json',
    type: 'application/json',
    write: (records) => ['[\n', records.map((record) => stringify(record)).join(',\n'), '\n]\n'],
  },
  csv: csv(',', '.'),
  semicolons: csv(';', ','),
};

/** Downloads a file. */
export function download(name, type, parts) {
  const url = URL.createObjectURL(new Blob(parts, { type }));
  const link = document.createElement('a');
  link.href = url;
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

// Reads JSON lines, JSON or CSV, and remembers the line of each record.
import Papa from 'papaparse';
import { isObject } from '../../api/json.js';
import { importing as text } from '../../text.js';
import { parseWhole } from './cells.js';

/**
 * @typedef {object} Line
 * @property {number} line where the record begins, from 1
 * @property {Record<string, any>} [record] of JSON
 * @property {string[]} [cells] of CSV
 * @property {string} [problem] why there is neither
 */

/**
 * @typedef {object} Source
 * @property {string} [separator] only CSV has one
 * @property {string[]} columns the first row of CSV, or all names in JSON
 * @property {Line[]} lines
 */

/** Reads one object. */
function read(json, line) {
  try {
    const record = parseWhole(json);
    return isObject(record) ? { line, record } : { line, problem: text.noObject };
  } catch (error) {
    return { line, problem: error.message };
  }
}

const tokens = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|[{}[\]\n"]|[^\s,{}[\]"]+/g;

/** Reads the values in a JSON array, or one after another, over any number of lines. */
function values(json) {
  const found = [];
  let open = /^\s*\[/.test(json);
  const inner = open ? json.replace('[', ' ') : json;
  let [line, depth, start, begun] = [1, 0, 0, 1];
  for (const { 0: token, index } of inner.matchAll(tokens)) {
    if (token === '\n') line++;
    else if (token === ']' && open && !depth) open = false;
    else {
      if (!depth) [start, begun] = [index, line];
      if (token === '{' || token === '[') depth++;
      else if (depth && (token === '}' || token === ']')) depth--;
      if (!depth) found.push(read(inner.slice(start, index + token.length), begun));
    }
  }
  if (depth || open) found.push({ line: depth ? begun : line, problem: text.unclosed(line) });
  return found;
}

/** Refuses a tombstone. Only an answer of the API has them: in an export, this is a record. */
const living = (one) =>
  one.record?.deleted === true && Object.keys(one.record).sort().join() === 'deleted,id,last_modified'
    ? { line: one.line, problem: text.tombstone }
    : one;

function readJSON(json) {
  const answer = /^\s*\{\s*"data"\s*:\s*(?=\[)/;
  if (answer.test(json) && Object.keys(read(json).record ?? {}).length === 1)
    return values(json.replace(answer, (head) => head.replace(/\S/g, '')).trimEnd().slice(0, -1)).map(living);
  const all = json.split('\n');
  const filled = all.filter((one) => one.trim());
  const whole = (one) => one[0] === '{' && read(one).record;
  if (/^\s*\[/.test(json) || !(whole(filled[0]) || whole(filled.at(-1)))) return values(json);
  return all.flatMap((one, i) => (one.trim() ? read(one.replace(/,\s*$/, ''), i + 1) : []));
}

/** In the order in which they are preferred: a comma is also part of numbers and sentences. */
export const separators = ['\t', ';', ',', '|'];

const sampled = 50; // rows in which to look for the separator

/** Returns the rows that are not empty. Quotes can contain line ends. */
function rows(csv, separator, line = 1, preview = 0) {
  // Papa Parse knows only one kind of line end in a file.
  const ends = new RegExp(`(?<=^|[${separator}\r\n])("[^"]*(?:""[^"]*)*")|\r\n?`, 'g');
  const even = csv.replace(ends, (_, quoted) => quoted ?? '\n');
  const found = [];
  let at = 0;
  const step = ({ data: cells, errors, meta: { cursor } }) => {
    const taken = even.slice(at, cursor);
    if (errors.length) found.push({ line, problem: text.unclosed(line + taken.trimEnd().split('\n').length - 1) });
    else if (cells.some((cell) => cell.trim())) found.push({ line, cells });
    line += taken.split('\n').length - 1;
    at = cursor;
  };
  Papa.parse(even, { delimiter: separator, newline: '\n', preview, step });
  return found;
}

/**
 * Of the separators in the first row, returns the one that leaves fewest rows with another length. If that row
 * has none, it may be a title: then those count that most other rows have, outside numbers and sentences.
 */
function separatorOf(csv) {
  const begin = csv.slice(0, 1 << 20);
  const [head = '', ...rest] = begin.replace(/"[^"]*"/g, '_').match(/[^\r\n]+/g) ?? [];
  const others = rest.slice(0, sampled).map((line) => line.replace(/^-?[\d.]+,\d+\W*$|[,;] /g, ''));
  let seen = separators.filter((one) => head.includes(one));
  if (!seen.length) seen = separators.filter((one) => 2 * others.filter((line) => line.includes(one)).length > others.length);
  const uneven = (one) => {
    const lengths = rows(begin, one, 1, sampled).map(({ cells }) => cells?.length);
    return lengths.filter((length) => !length || length !== lengths[0]).length;
  };
  return (seen.length ? seen : separators).reduce((best, one) => (uneven(one) < uneven(best) ? one : best));
}

/**
 * Reads a file in any of the formats of an export, or an answer of the API.
 * @param {string} file its content
 * @param {{name?: string, separator?: string}} [known] the name of the file, and the separator that the user chose
 * @returns {Source}
 */
export function readRecords(file, { name = '', separator } = {}) {
  const plain = file.replace(/^\uFEFF+/, '');
  if (/^\s*[[{]/.test(plain) && !/\.[ct]sv$/i.test(name)) {
    const lines = readJSON(plain.replace(/\r\n?/g, '\n'));
    return { lines, columns: [...new Set(lines.flatMap(({ record = {} }) => Object.keys(record)))] };
  }
  const [hint = '', hinted] = /^"?sep=([\t;,|])"?(?:\r\n?|\n)/i.exec(plain) ?? []; // as Excel reads it
  const csv = plain.slice(hint.length);
  separator ||= hinted ?? separatorOf(csv);
  const [head, ...lines] = rows(csv, separator, hint ? 2 : 1);
  const columns = head?.cells ?? [];
  const fitted = ({ line, cells = [] }, i) =>
    cells.slice(columns.length).join('').trim() ? { line, problem: text.cells(cells.length, columns.length) } : lines[i];
  return { separator, columns, lines: head?.problem ? [head] : lines.map(fitted) };
}

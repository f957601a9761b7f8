// What the cells of a CSV file mean. docs/reference/csv.md has the rules.
import { Exact, isObject, number, parse } from '../../api/json.js';
import { importing as text } from '../../text.js';

// A spreadsheet would run these as a formula, or drop digits of them.
const risky = /^'*(?:[\t\r\n]| *[=+\-@＝＋－＠]|(?:0\d+|\d{12,}|\d+[eE][+-]?\d+|\d+[.,]\d+0)$)/;
const negative = /^-\d{1,15}([.,]\d+)?([eE][+-]?\d+)?$/;

/** Puts an apostrophe before a text that a spreadsheet must leave alone. */
export const escaped = (cell) => (risky.test(cell) && !negative.test(cell) ? `'${cell}` : cell);

/** Takes that apostrophe away again. */
export const unescaped = (cell) => (cell[0] === "'" && risky.test(cell) ? cell.slice(1) : cell);

const riskyPart = /([\t\r\n;,])('?)('*[ "]*[=+\-@＝＋－＠])/g;

/**
 * Puts an apostrophe where a formula would begin inside a cell. A spreadsheet that splits a file at the
 * separator of its own locale finds no quotes there, so it also splits at line ends.
 */
export const guarded = (cell, separator) =>
  cell.replace(riskyPart, (part, before, there, rest) => (before === separator && !there ? part : `${before}'${there}${rest}`));

/** Takes these away again. */
export const unguarded = (cell) => cell.replace(riskyPart, '$1$3');

/** With a decimal comma, exchanges commas and points. */
export const swapped = (cell, decimal) =>
  decimal === ',' ? cell.replace(/[.,]/g, (mark) => (mark === ',' ? '.' : ',')) : cell;

const strings = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

/** Like parse, but throws if the server would store less than the text says. */
export function parseWhole(json) {
  JSON.parse(json); // regular expressions take very long over a string that is not closed
  const parsed = parse(json);
  let members = json.replace(strings, '').split(':').length - 1;
  const visit = (value) => {
    if (value instanceof Exact) {
      const whole = /^-?\d+$/.test(value) && BigInt(value.source);
      if (whole >= 2n ** 64n || whole < -(2n ** 63n) || !isFinite(value)) throw new Error(text.tooLong(value));
    } else if (value && typeof value === 'object') {
      if (isObject(value)) members -= Object.keys(value).length;
      Object.values(value).forEach(visit);
    } else if (Math.abs(value) >= 2 ** 63 && typeof value === 'number') visit(new Exact(String(value)));
  };
  visit(parsed);
  if (members) throw new Error(text.sameName);
  return parsed;
}

function jsonIn(cell) {
  try {
    return parseWhole(cell);
  } catch {
    return undefined;
  }
}

/** Reads a number without the zeros that spreadsheets add, as the server also stores it: 7.50 is 7.5. */
function numberIn(cell, decimal) {
  const found = number(swapped(cell, decimal).replace(/(\.\d+?)0+$/, '$1'));
  return found === undefined ? found : jsonIn(String(found));
}

/**
 * Converts a cell. What does not fit the type stays a text, which the schema then refuses.
 * @param {string} raw
 * @param {{type?: string, items?: string, decimal?: string}} column the type is one of JSON Schema, or 'json'
 */
export function convert(raw, { type, items, decimal }) {
  if (raw === '') return undefined;
  const cell = unescaped(raw);
  if (type === 'number' || type === 'integer') return numberIn(cell, decimal) ?? cell;
  if (type === 'boolean') return /^ *(true|yes) *$/i.test(cell) || (/^ *(false|no) *$/i.test(cell) ? false : cell);
  if (!['json', 'object', 'array'].includes(type)) return cell;
  const value = type === 'json' ? (numberIn(cell, decimal) ?? jsonIn(cell)) : jsonIn(cell);
  if (type === 'array' && !Array.isArray(value))
    return cell.split(',').map((item) => convert(item.trim(), { type: items }) ?? '');
  return value === undefined ? cell : value;
}

const digits = (written) => written.replace(/e.*|\D/g, '').replace(/^0+|0+$/g, '');

/** Whether every program reads the same digits from this as a number. */
const lossless = (written) =>
  /^(?!-0$)-?(0|[1-9]\d*)(\.\d+)?$/.test(written) &&
  Math.abs(written) <= Number.MAX_SAFE_INTEGER &&
  digits(Number(written).toExponential()) === digits(written);

/** Guesses the type of a column from all its cells. It is 'string' unless nothing is lost. */
export function guess(cells, decimal) {
  const there = [...new Set(cells)].filter(Boolean);
  if (!there.length) return 'string';
  if (there.every((cell) => lossless(swapped(cell, decimal)))) {
    const different = new Set(there.map((cell) => String(numberIn(cell, decimal))));
    return different.size === there.length ? 'number' : 'string'; // versions 1.1 and 1.10
  }
  if (there.every((cell) => /^(true|false)$/i.test(cell))) return 'boolean';
  return there.every((cell) => /^[[{]/.test(cell) && jsonIn(cell)) ? 'json' : 'string';
}

const grouped = /^-?[1-9]\d{0,2}[.,]\d{3}$/;
const marked = (cells, mark) => cells.filter((cell) => cell?.includes(mark));
const fractions = (cells, mark) => marked(cells, mark).filter((cell) => !grouped.test(cell));

/** Whether cells have a mark, but only as in 1.234 and 12.500. */
export const mayBeThousands = (cells, mark) => marked(cells, mark).length && !fractions(cells, mark).length;

/** Whether the cells of a column speak for a decimal mark. */
export function shows(cells, mark) {
  const some = fractions(cells, mark);
  const both = (cell) => /^-?\d{1,3}(,\d{3})+\.\d+$/.test(swapped(cell, mark));
  return some.some(both) || (some.length > 0 && guess(cells, mark) === 'number');
}

/**
 * Returns the decimal mark that these columns show, or else the one that is usual with the separator, and
 * whether it is sure: one of them speaks for it, and none against it, or no column may have thousands.
 */
export function decimalOf(columns, separator) {
  const [points, commas] = ['.', ','].map((mark) => columns.some((cells) => shows(cells, mark)));
  const mark = (points === commas ? separator === ';' : commas) ? ',' : '.';
  const agreed = (commas || separator === ';') !== (points || separator === ',');
  return [mark, agreed || !columns.some((cells) => mayBeThousands(cells, mark))];
}

// Matches the columns of a file to the fields of a collection, and makes records of its lines.
import { isNumber, isObject, own, put } from '../../api/json.js';
import { importing as text } from '../../text.js';
import { putAt } from '../edit/merge.js';
import { mainType, resolve } from '../form/schema.js';
import { convert, decimalOf, guess, mayBeThousands, unescaped, unguarded } from './cells.js';

const like = (name) => String(name).toLowerCase();

/** Returns the name and the type in the head of a column, such as "zip:string". */
function headOf(column) {
  const [, name, type] = /^[ \t]*(.*?)(?::(string|json))?[ \t]*$/s.exec(unescaped(column));
  return { name: type ? unguarded(name) : name, type };
}

/**
 * Proposes a field for each column. JSON keeps its names. CSV gets the field with this name or this title.
 * @param {{separator?: string, columns: string[]}} source
 * @param {any} schema of the collection
 * @returns {string[]}
 */
export function matchFields({ separator, columns }, schema) {
  if (!separator) return columns;
  const known = [['id'], ...Object.entries(resolve(schema, schema).properties ?? {})];
  const names = columns.map((column, i) => headOf(column).name || `column_${i + 1}`);
  return names.map((name) => {
    if (known.some(([field]) => field === name)) return name;
    const fits = ([field, property]) => [field, property?.title ?? field].some((one) => like(one) === like(name));
    return known.find((one) => !names.includes(one[0]) && fits(one))?.[0] ?? name;
  });
}

/** Returns the schema of the member at a path. */
const schemaAt = (schema, path) =>
  path.reduce((outer, name) => resolve(own(outer.properties, name), schema), resolve(schema, schema));

/** Returns where a field of CSV goes: 'address.city' nests, 'No.' and '"example.com"' do not. */
export function pathOf(field, fields, schema) {
  try {
    if (field[0] === '"') return [JSON.parse(field)];
  } catch {
    // The quote is part of the name.
  }
  const parts = field.split('.');
  const nests =
    !own(schemaAt(schema, []).properties, field) &&
    !fields.some((other) => field.startsWith(`${other}.`)) &&
    (parts.every((part) => /^[\p{L}_][\p{L}\p{M}\p{N}_-]*$/u.test(part)) || schemaAt(schema, [parts[0]]).properties);
  return nests ? parts : [field];
}

/** Returns the types that the schema gives to the cells for a path. */
export function typesAt(schema, path) {
  const property = schemaAt(schema, path);
  const { enum: values = [], anyOf = [] } = property;
  const choices = [...[values].flat().map((value) => typeof (value ?? '')), ...[anyOf].flat().map((one) => one?.type)];
  const texts = choices.length && choices.every((type) => type === 'string' || type === 'null');
  return { type: mainType(property) ?? (texts ? 'string' : undefined), items: mainType(resolve(property.items, schema)) };
}

const cellsOf = ({ lines }, i) => lines.map(({ cells }) => cells?.[i]);

// A date such as 20240101, or a time in seconds, is the user's own.
const isTime = (value) => isNumber(value) && (value < 1e7 || value >= 1e11);
const serverFields = (stamped) => (stamped ? ['last_modified', 'schema'] : ['last_modified']);

const markIn = (source) =>
  decimalOf(
    source.columns.flatMap((column, i) => (headOf(column).type ? [] : [cellsOf(source, i)])),
    source.separator,
  );

/** Returns the decimal mark of a CSV file, or '' if it has to be asked for. */
export function decimalIn(source) {
  const [mark, sure] = markIn(source);
  return sure ? mark : '';
}

/** Returns a function that gives the paths and values of a row. */
function cellReader(source, { fields, schema, stamped, newest = [], decimal: chosen }) {
  const decimal = chosen || markIn(source)[0];
  const columns = fields.map((field, i) => {
    const known = newest.filter((record) => Object.hasOwn(record, field));
    const path = known.length && field[0] !== '"' ? [field] : pathOf(field, fields, schema);
    const texts = known.length && known.every((record) => typeof record[field] === 'string');
    const cells = cellsOf(source, i);
    const unclear = !chosen && mayBeThousands(cells, decimal);
    const { type, items } = field === 'id' || unclear ? { type: 'string' } : typesAt(schema, path);
    const typed = headOf(source.columns[i]).type;
    const time = serverFields(stamped).includes(field) ? 'number' : undefined; // Excel saves it as 1.79833E+12
    return { path, items, decimal, typed, type: typed ?? time ?? type ?? (texts ? 'string' : guess(cells, decimal)) };
  });
  const read = (cell, column) => [column.path, convert(column.typed ? unguarded(cell) : cell, column)];
  return ({ cells }) => columns.flatMap((column, i) => (fields[i] && cells[i] ? [read(cells[i], column)] : []));
}

/** The same for an object of JSON. Only a name that the user has changed is changed. */
function memberReader({ columns }, { fields }) {
  const names = new Map(columns.map((column, i) => [column, fields[i]]));
  return ({ record }) =>
    Object.entries(record).flatMap(([name, value]) => (names.get(name) || !name ? [[[names.get(name)], value]] : []));
}

/** Puts a value where there is none yet. */
function placed(data, [path, value]) {
  let there = data;
  for (const name of path) {
    there = isObject(there) ? own(there, name) : there;
    if (there === undefined) return putAt(data, path, value);
  }
  throw new Error(text.taken(path.join('.')));
}

/**
 * Makes the records of a file.
 * @param {import('./read.js').Source} source
 * @param {object} choices
 * @param {string[]} choices.fields one for each column; '' leaves it out
 * @param {any} [choices.schema]
 * @param {string} [choices.decimal]
 * @param {any[]} [choices.newest] stored records: their names do not nest, and their texts stay texts
 * @param {boolean} [choices.stamped] the server writes the time of the schema into the field "schema"
 * @returns {{line: number, id?: string, data?: any, problem?: string}[]}
 */
export function recordsOf(source, choices) {
  const members = (source.separator ? cellReader : memberReader)(source, choices);
  return source.lines.map((one) => {
    if (one.problem) return one;
    try {
      let { id, ...data } = members(one).reduce(placed, {});
      const modified = data.last_modified;
      for (const name of serverFields(choices.stamped)) {
        if (data[name] !== undefined && !isTime(data[name])) throw new Error(text.reserved(name));
        data = put(data, name, undefined);
      }
      if (id != null && typeof id !== 'string' && !isNumber(id)) throw new Error(text.wrongId);
      return { line: one.line, id: id?.toString(), data, modified };
    } catch (error) {
      return { line: one.line, problem: error.message };
    }
  });
}

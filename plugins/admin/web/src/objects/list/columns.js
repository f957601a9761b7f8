// The columns of the table of records.
import { isNumber, isObject } from '../../api/json.js';
import { records as text } from '../../text.js';
import { kept } from '../../ui/kept.js';
import { at, brief } from './value.jsx';

const most = 5; // default number of columns

/** The fields that the server sets. */
export const plain = ['id', 'last_modified', 'schema'];

/**
 * @typedef {object} Chosen the user's choices in this browser
 * @property {string[]} [fields]
 * @property {Record<string, number>} [widths] px
 */

/** @returns {import('@preact/signals').Signal<Chosen>} */
export const chosenColumns = (bucket, collection) => kept(`columns.${bucket}/${collection}`, {});

/** Returns the fields to show according to the metadata; [] if it has none. */
export function ownFields(meta) {
  if (Array.isArray(meta?.displayFields) && meta.displayFields.length) return meta.displayFields;
  const fields = Object.keys(schemaOf(meta)).slice(0, most);
  return fields.length && meta.attachment?.enabled ? [...new Set([...fields, 'attachment'])] : fields;
}

/** Returns the fields by which people may know a record, the best first. */
export const titleFields = (meta) => [...new Set([...ownFields(meta).slice(0, 1), 'title', 'name'].map(String))];

/** Returns the first text in these fields of a record, or undefined. */
export const titleIn = (record, fields) =>
  fields
    .map((field) => at(record ?? {}, field))
    .filter((value) => value && typeof value === 'string')
    .map(brief)[0];

const schemaOf = (meta) => (isObject(meta?.schema?.properties) ? meta.schema.properties : {});

/** Returns the fields of some records, the most frequent ones first. */
export function fieldsOf(records) {
  const seen = new Map();
  for (const record of records) {
    for (const field of Object.keys(record)) seen.set(field, (seen.get(field) ?? 0) + 1);
  }
  return [...seen.keys()].filter((field) => !plain.includes(field)).sort((a, b) => seen.get(b) - seen.get(a));
}

/** Returns the fields to show for a collection without a schema. */
export const guessedFields = (records) => ['id', ...fieldsOf(records).slice(0, most - 1)];

/** Returns all known fields. */
export function allFields(meta, records) {
  return [...new Set(['id', ...Object.keys(schemaOf(meta)), ...ownFields(meta), ...fieldsOf(records)])];
}

/** Returns the title of a column. */
export const titleOf = (meta, field) =>
  field === 'last_modified' ? text.changed : schemaOf(meta)[field]?.title || field;

/** Returns the type of a field, from the schema or else from the records. */
export function typeOf(meta, field, records = []) {
  const type = schemaOf(meta)[field]?.type;
  const one = Array.isArray(type) ? type.find((name) => name !== 'null') : type;
  if (one) return one;
  const value = records.find((record) => record[field] !== undefined && record[field] !== null)?.[field];
  if (isNumber(value)) return 'number';
  return Array.isArray(value) ? 'array' : typeof value;
}

const character = 7.6; // px, about
const [least, widest] = [80, 280];
const idWidth = 150; // ids made by the server are long, and their beginning is enough

/** Returns the widths of the columns in px, so that most values fit. */
export function widthsOf(meta, fields, rows) {
  const width = (field) => {
    const lengths = rows.map((row) => brief(at(row, field)).length).sort((a, b) => a - b);
    const most = lengths[Math.floor(lengths.length * 0.9)] ?? 16;
    return Math.round(
      Math.min(
        field === 'id' ? idWidth : widest,
        Math.max(least, 24 + character * Math.max(most, titleOf(meta, field).length + 1)),
      ),
    );
  };
  return Object.fromEntries(fields.map((field) => [field, width(field)]));
}

/** Returns the bucket and the collection that each reference of a collection leads to, by its field. */
export const refsOf = (meta, bucket) =>
  new Map(Object.entries(meta?.quinto?.refs ?? {}).map(([field, ref]) => [field, [bucket, String(ref?.to)]]));

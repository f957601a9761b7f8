// Changes the fields of a schema for the table. It keeps everything that the table does not show.
import { isObject, put } from '../../api/json.js';
import { typeOf } from '../../objects/form/schema.js';

/** The types in the table, with their schema. None has a `format`, because the server does not check that. */
export const types = {
  text: { type: 'string' },
  long: { type: 'string' }, // uiSchema says that it needs a large input
  number: { type: 'number' },
  integer: { type: 'integer' },
  boolean: { type: 'boolean' },
  list: { type: 'array', items: { type: 'string' } },
  object: { type: 'object' },
};

/** Returns the type of a field, or 'other' if the table does not have it. */
export function typeName(property, ui) {
  if (!isObject(property) || property.$ref || property.oneOf || property.anyOf || property.allOf) return 'other';
  const { type, format, items } = property;
  if (type === 'array') return items?.type === 'string' && !items.enum ? 'list' : 'other';
  if (type === 'string' && !format) return ui?.['ui:widget'] === 'textarea' ? 'long' : 'text';
  const found = Object.keys(types).find((name) => types[name].type === type && !format);
  return found ?? 'other';
}

/** Changes the type of a field, and keeps its title, help and choices if possible. */
export function withType(property, name) {
  const { type, format, items, ...rest } = property;
  const { enum: choices, ...others } = rest;
  return { ...(['text', 'long'].includes(name) ? rest : others), ...types[name] };
}

/** Changes, renames or removes a field. */
export function changeField(schema, name, next, property) {
  const entries = Object.entries(schema.properties ?? {}).flatMap(([key, value]) => {
    if (key !== name) return [[key, value]];
    return next === undefined ? [] : [[next, property ?? value]];
  });
  const required = (schema.required ?? []).flatMap((key) => (key !== name ? [key] : next === undefined ? [] : [next]));
  return withRequired({ ...schema, properties: Object.fromEntries(entries) }, required);
}

export const withRequired = (schema, required) => put(schema, 'required', required.length ? required : undefined);

/** Moves a field. */
export function moveField(schema, name, by) {
  const entries = Object.entries(schema.properties);
  const from = entries.findIndex(([key]) => key === name);
  const [entry] = entries.splice(from, 1);
  entries.splice(Math.max(0, from + by), 0, entry);
  return { ...schema, properties: Object.fromEntries(entries) };
}

const mostChoices = 8; // a field with more different texts is not a choice
const enough = 20; // fewer records are not enough to propose a choice
const noChoice = /@|^https?:|^\d{4}-\d\d-\d\d/; // addresses and dates

/** Proposes a schema for these records. Unless they are `complete`, others can have other texts, or lack a field. */
export function propose(records, complete = true) {
  const fields = new Map();
  for (const record of records) {
    for (const [key, value] of Object.entries(record)) {
      if (['id', 'last_modified', 'schema'].includes(key)) continue;
      if (!fields.has(key)) fields.set(key, []);
      fields.get(key).push(value);
    }
  }
  const properties = Object.fromEntries(
    [...fields].map(([key, values]) => [key, proposeField(values, complete ? records.length : 0)]),
  );
  const required = [...fields].filter(([, values]) => values.length === records.length).map(([key]) => key);
  return withRequired({ type: 'object', properties }, complete ? required : []);
}

function proposeField(values, all) {
  const found = [...new Set(values.map(typeOf))];
  const some = found.filter((type) => type !== 'null');
  if (some.length !== 1) return some.length ? { type: found } : {};
  const [type] = some;
  const there = values.filter((value) => value !== null);
  let property = { type };
  if (type === 'number' && there.every((value) => /^-?\d+$/.test(String(value)))) property = { type: 'integer' };
  if (type === 'object') property = { type, properties: propose(there, all > 0).properties };
  if (type === 'array') property = { type, items: there.flat().length ? proposeField(there.flat(), 0) : {} };
  if (type === 'string') property = proposeText(there, all);
  return found.includes('null') ? { ...property, type: [property.type, 'null'] } : property;
}

function proposeText(values, all) {
  const different = [...new Set(values)];
  const choice =
    all >= enough &&
    different.length > 1 &&
    different.length <= mostChoices &&
    different.every((value) => value.length <= 30 && !noChoice.test(value));
  return choice ? { type: 'string', enum: different.sort() } : { type: 'string' };
}

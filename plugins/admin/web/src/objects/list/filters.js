// Converts between query strings of the API and conditions.
import { stringify } from '../../api/json.js';

/** The comparisons by their prefix in the API. '' means equal. */
export const comparisons = [
  '',
  'not_',
  'like_',
  'min_',
  'max_',
  'gt_',
  'lt_',
  'in_',
  'exclude_',
  'contains_',
  'contains_any_',
  'has_',
];

// Longer prefixes first: contains_any_ before contains_.
const prefixes = comparisons.filter(Boolean).toSorted((a, b) => b.length - a.length);

/** The comparisons whose value is a list. */
export const listed = ['in_', 'exclude_', 'contains_any_'];

/**
 * @typedef {object} Filter
 * @property {string} field
 * @property {string} comparison one of comparisons
 * @property {string} value as in the query string, decoded
 * @property {string} [name] of the parameter as it was written, which can be no field: a search, or `any`
 */

/** Returns the name of a field for a query. As a JSON string it can have any character. */
export const quoted = (field) => (/^(?!any_)[\w.]+$/.test(field) ? field : JSON.stringify(field));

/** Returns the field that a name in a query stands for. */
export function unquoted(name) {
  try {
    return name.startsWith('"') ? JSON.parse(name) : name;
  } catch {
    return name;
  }
}

/** Returns a field for an <input>, which drops line breaks. Headings of spreadsheets often have one. */
export const toInput = (field) => field.replaceAll('\n', '↵');

/** The reverse of toInput. */
export const fromInput = (typed) => typed.replaceAll('↵', '\n');

/** Splits a list of names at the commas that are not in quotes. */
export const splitNames = (text) =>
  (text.match(/\s*[-+]?"(?:[^"\\]|\\.)*"\s*(?=,|$)|[^,]+/g) ?? []).map((name) => name.trim()).filter(Boolean);

const prefixOf = (name) => prefixes.find((prefix) => name.startsWith(prefix)) ?? '';

/**
 * Returns the conditions of a query string.
 * @param {string} query
 * @returns {Filter[]}
 */
export function parseFilters(query) {
  return [...new URLSearchParams(query)].map(([name, value]) => {
    const prefix = name.startsWith('eq_') ? 'eq_' : prefixOf(name);
    return { field: unquoted(name.slice(prefix.length)), comparison: prefix === 'eq_' ? '' : prefix, value, name };
  });
}

/** Returns the parameter for a condition. A field called min_age or _id needs eq_ to be compared. */
function parameter({ field, comparison }) {
  const taken = prefixOf(field) || /^(_|eq_|(any|all|none|search)$)/.test(field);
  return (comparison || (taken ? 'eq_' : '')) + quoted(field);
}

/** @param {Filter[]} filters */
export function formatFilters(filters) {
  return filters
    .map((one) => `${encodeURIComponent(one.name ?? parameter(one))}=${encodeURIComponent(one.value)}`)
    .join('&');
}

/**
 * Returns a value for the query string. The API reads 100 as a number, and "100" as a text.
 * @param {string} typed
 * @param {string} type of the field, as in a schema
 */
export function encodeValue(typed, type, comparison = '') {
  if (comparison === 'has_') return typed;
  if (comparison === 'like_') return one(typed, 'string');
  if (listed.includes(comparison)) {
    const items = typed
      .split(',')
      .map((item) => item.trim())
      .filter(Boolean);
    return comparison === 'contains_any_' ? list(items, type) : items.map((item) => one(item, type)).join(',');
  }
  if (comparison === 'contains_') return list([typed], type);
  return one(typed, type);
}

const list = (items, type) => `[${items.map((item) => (type === 'number' ? item : stringify(item))).join(',')}]`;

function one(typed, type) {
  const looksOther = /^(-?\d|true$|false$|null$|["[{])/.test(typed.trim());
  return type === 'string' && looksOther ? stringify(typed) : typed;
}

/** Returns a value of a query string as users type it. */
export function decodeValue(value, comparison) {
  if (!listed.includes(comparison) && comparison !== 'contains_') return unquoted(value);
  return splitNames(value.replace(/^\[(.*)\]$/s, '$1')).map(unquoted).join(', ');
}

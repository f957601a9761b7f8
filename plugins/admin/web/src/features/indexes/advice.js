// Which indexes a collection declares, and which one a list lacks.
import { parseFilters, quoted, splitNames, unquoted } from '../../objects/list/filters.js';

const mostFields = 3;
const notFields = /^(_|(last_modified|any|all|none)?$)/;

/** Returns the declarations in the metadata of a collection, by name. */
export const declaredIn = (meta) => meta.quinto?.indexes ?? {};

/** Returns the metadata with an index, or without it if there is no declaration. */
export function withIndex(meta, name, declaration) {
  const indexes = { ...declaredIn(meta), [name]: declaration };
  if (!declaration) delete indexes[name];
  return { ...meta, quinto: { ...meta.quinto, indexes } };
}

/** Returns the name of the text index, if there is one, and what a filter searches for in it. */
export function searchIn(meta, filter) {
  const [name] = Object.entries(declaredIn(meta)).find(([, index]) => index?.text) ?? [];
  return { name, words: (name && new URLSearchParams(filter).get(name)) ?? '' };
}

/** Returns a name for an index on some fields that is not among those taken. */
export function nameFor(fields, taken) {
  const base = ['by', ...fields].join('_').replace(/\W/g, '_').slice(0, 60);
  return [base, ...taken.map((_, i) => `${base}_${i + 2}`)].find((name) => !taken.includes(name));
}

/**
 * Returns the declaration that helps a list most: the fields that must be equal, and then that of
 * the order or of a range. null: none helps, or it exists already.
 */
export function advise(meta, filter, sort) {
  if (searchIn(meta, filter).words) return null;
  const filters = parseFilters(filter);
  const usable = (fields) => fields.filter((field) => !notFields.test(field));
  const having = (...comparisons) =>
    usable(filters.filter(({ comparison }) => comparisons.includes(comparison)).map(({ field }) => field));
  const array = having('contains_', 'contains_any_').slice(0, 1);
  const order = unquoted((splitNames(sort)[0] ?? '').replace(/^-/, ''));
  const last = usable([order, ...having('min_', 'max_', 'gt_', 'lt_')]).slice(0, 1);
  const fields = [...new Set([...array, ...having('', 'in_'), ...last])]
    .slice(0, mostFields)
    .map((field) => (/^[-"]/.test(field) ? quoted(field) : field));
  const each = array.length > 0;
  const covers = (index) => Boolean(index?.each) === each && fields.every((field, i) => index?.fields?.[i] === field);
  if (!fields.length || Object.values(declaredIn(meta)).some(covers)) return null;
  return each ? { fields, each } : { fields };
}

// Shows values in one line.
import { Exact, isNumber, stringify } from '../../api/json.js';
import { isFile } from '../attachment/file.js';

const longest = 200; // characters

/** Returns a value as a short text. */
export function brief(value) {
  if (value === undefined) return '';
  if (typeof value === 'string') return value.length > longest ? value.slice(0, longest) + '…' : value;
  if (value === null || typeof value === 'boolean' || isNumber(value)) return String(value);
  const json = stringify(value);
  return json.length > longest ? json.slice(0, longest) + '…' : json;
}

/** A value in a cell. */
export function Value({ value }) {
  if (isFile(value)) return <bdi>{brief(value.filename)}</bdi>;
  if (value === null || typeof value === 'boolean') return <span class="dim">{String(value)}</span>;
  if (Array.isArray(value) && value.length && value.every((item) => typeof item === 'string'))
    return <bdi>{brief(value.join(', '))}</bdi>;
  if (value !== undefined && typeof value === 'object' && !(value instanceof Exact))
    return <code class="dim">{brief(value)}</code>;
  return <bdi>{brief(value)}</bdi>;
}

/** Returns the member at a path such as 'address.city'. */
export function at(record, field) {
  if (Object.hasOwn(record, field)) return record[field];
  let value = record;
  for (const part of field.split('.')) {
    if (value === null || typeof value !== 'object' || !Object.hasOwn(value, part)) return undefined;
    value = value[part];
  }
  return value;
}

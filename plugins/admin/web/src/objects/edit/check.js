// Checks a record against the schema of its collection, in the browser. The server's answer decides.
import { Validator } from '@cfworker/json-schema';
import { Exact, isObject } from '../../api/json.js';
import { check as text } from '../../text.js';

const drafts = { 'draft-04': '4', 'draft-06': '7', 'draft-07': '7', '2019-09': '2019-09' };
const own = ['id', 'last_modified', 'schema'];

// The validator only supports plain numbers.
function plain(value) {
  if (value instanceof Exact) return Number(value);
  if (Array.isArray(value)) return value.map(plain);
  return isObject(value) ? Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, plain(inner)])) : value;
}

function draftOf(schema) {
  const found = Object.keys(drafts).find((draft) => String(schema.$schema).includes(draft));
  return drafts[found] ?? '2020-12'; // as on the server
}

/**
 * Returns a function that finds the errors in a record.
 * @returns {(value: any) => Record<string, string>} by path: {'address.city': 'is needed'}
 */
export function checker(schema) {
  const { $schema, ...rules } = plain(schema); // the library refuses a draft that it does not know
  // The server does not ask for its own fields either.
  if (Array.isArray(rules.required)) rules.required = rules.required.filter((name) => !own.includes(name));
  // The server checks no format, and the page must not refuse a record that the server takes.
  const validator = new Validator(rules, { defaultDraft: draftOf(schema), shortCircuit: false, formatAssertions: false });
  return (value) => {
    const { errors } = validator.validate(plain(value));
    const found = Object.create(null); // a field can be called "constructor"
    for (const error of errors) {
      if (error.keyword === 'properties' || error.keyword === 'items' || error.keyword === '$ref') continue; // the next error has the cause
      const at = error.instanceLocation.slice(2).split('/').filter(Boolean).map(decode);
      const name = error.keyword === 'required' ? error.error.match(/"(.+)"/)?.[1] : undefined;
      const path = (name === undefined ? at : [...at, name]).join('.');
      found[path] ??= text.wrong(error.keyword, error.error);
    }
    return found;
  };
}

/** Returns the errors in a record, or none if the schema itself is invalid. */
export function check(schema, value) {
  try {
    return checker(schema)(value);
  } catch {
    return {};
  }
}

const decode = (part) => decodeURIComponent(part).replaceAll('~1', '/').replaceAll('~0', '~');

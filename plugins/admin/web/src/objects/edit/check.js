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

// The server reads a pattern as Python does, where a word can be in any script. What has no simple
// translation becomes a lone "\_", which is a syntax error, so the page says that it cannot check it.
const word = '\\p{L}\\p{N}_';
const space = '\\p{White_Space}\\x1c-\\x1f';
const inClass = { '\\w': word, '\\s': space, '\\d': '\\p{Nd}', '\\D': '\\P{Nd}', '\\W': '\\_', '\\S': '\\_' };
const outside = {
  '\\w': `[${word}]`,
  '\\W': `[^${word}]`,
  '\\s': `[${space}]`,
  '\\S': `[^${space}]`,
  '.': '[^\\n]',
  $: '(?=\\n?$)',
};
// Word boundaries, back references, a class that begins with "]", and flags of a group.
const untranslated = /^(\\[bB1-9]|\[\^?\]$|\(\?[-a-z])/;

function translate(part) {
  if (untranslated.test(part)) return '\\_';
  return outside[part] ?? part.replace(/\\./g, (escape) => inClass[escape] ?? escape);
}

function regExp(pattern) {
  const rest = pattern.replace(/^\(\?i\)/, '');
  return new RegExp(rest.replace(/\[(\\.|[^\]\\])*\]|\(\?[-a-z]|\\?./g, translate), rest === pattern ? 'u' : 'ui');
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
  const options = { defaultDraft: draftOf(schema), shortCircuit: false, formatAssertions: false, regExp };
  const validator = new Validator(rules, options);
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

/** Like checker, but finds no errors where it cannot check, because only the server can tell then. */
export function lenient(schema) {
  let errors;
  return (value) => {
    try {
      return (errors ??= checker(schema))(value);
    } catch {
      return {};
    }
  };
}

/** Returns the errors in one record, as lenient does. */
export const check = (schema, value) => lenient(schema)(value);

const decode = (part) => decodeURIComponent(part).replaceAll('~1', '/').replaceAll('~0', '~');

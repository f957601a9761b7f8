// JSON whose numbers come back exactly as they were sent. JSON.parse alone turns
// 12345678901234567890 into 12345678901234567000, and 1.0 into 1.

/** A number that JavaScript would change. It keeps the digits as they were written, and is immutable. */
export class Exact {
  /** @param {string} source the digits */
  constructor(source) {
    this.source = source;
    Object.freeze(this);
  }

  toString() {
    return this.source;
  }

  valueOf() {
    return Number(this.source);
  }

  toJSON() {
    return mark + this.source;
  }
}

/** A random text. */
export function randomText(bytes = 12) {
  return Array.from(crypto.getRandomValues(new Uint8Array(bytes)), (b) => b.toString(16).padStart(2, '0')).join('');
}

const mark = `exact-${randomText()}:`;
const marked = new RegExp(`"${mark}([^"]*)"`, 'g');
const form = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Like JSON.parse, but returns an Exact for each number that JSON.parse would change. */
export function parse(text) {
  let found = false;
  const safe = text.replace(tokens, (token) => {
    // Invalid numbers stay, so that JSON.parse reports them.
    if (token[0] === '"' || String(Number(token)) === token || !form.test(token)) return token;
    found = true;
    return `"${mark}${token}"`;
  });
  if (!found) return JSON.parse(text);
  return JSON.parse(safe, (_, value) =>
    typeof value === 'string' && value.startsWith(mark) ? new Exact(value.slice(mark.length)) : value,
  );
}

/** Like JSON.stringify, but also writes Exact numbers. */
export function stringify(value, indent) {
  const text = JSON.stringify(value, null, indent);
  return text?.includes(mark) ? text.replace(marked, '$1') : text;
}

/** Returns the number that a user typed, or undefined if it is none. */
export function number(text) {
  const trimmed = text.trim().replace(/^\+/, '');
  if (!form.test(trimmed)) return undefined;
  return String(Number(trimmed)) === trimmed ? Number(trimmed) : new Exact(trimmed);
}

export const isNumber = (value) => typeof value === 'number' || value instanceof Exact;

export const isObject = (value) =>
  value !== null && typeof value === 'object' && !Array.isArray(value) && !(value instanceof Exact);

/** The member of an object whose name users choose: for "__proto__" or "constructor", `[]` finds what is inherited. */
export const own = (object, name) => (isObject(object) && Object.hasOwn(object, name) ? object[name] : undefined);

/** Whether two values are the same JSON. The order of members does not matter. */
export function same(a, b) {
  if (a === b) return true;
  if (a instanceof Exact || b instanceof Exact) return isNumber(a) && isNumber(b) && String(a) === String(b);
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, i) => same(item, b[i]));
  if (!isObject(a) || !isObject(b)) return false;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => Object.hasOwn(b, key) && same(a[key], b[key]));
}

/** Returns a copy of an object with one member changed, or removed if value is undefined. */
export function put(object, key, value) {
  const copy = { ...object, [key]: value };
  if (value === undefined) delete copy[key];
  return copy;
}

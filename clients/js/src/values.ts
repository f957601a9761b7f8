// Checks of what an application hands in. A value arrives as it is, or is refused.
import { Refused } from "./refused.js";

/** Returns the error for input that is not valid, with the numbers that the server would give. */
export const invalid = (message: string) => new Refused(400, { errno: 107, message });

/** A JSON object. */
export type Fields = Record<string, any>;

/** How deeply a value may be nested. This also ends a cycle. */
const MAX_DEPTH = 100;

export const isObject = (value: unknown): value is Fields =>
  !!value && typeof value === "object" && !Array.isArray(value);

/** Returns a member of an object. Arrays have none, and nothing is inherited. */
export const member = (value: unknown, name: string) =>
  isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;

/** Whether `JSON.parse` could have made it, in this realm or another. */
function isPlain(value: unknown): value is Fields {
  const prototype = isObject(value) && Object.getPrototypeOf(value);
  return prototype === null || (prototype && !Object.getPrototypeOf(prototype));
}

/**
 * Returns an id if it names exactly one object, by Kinto's rule. Anything else could make the URL
 * of a whole list, or a second name for a record. Throws `Refused` with status 400.
 */
export function checkID(id: unknown): string {
  if (typeof id === "string" && /^[a-zA-Z0-9][\w-]*$/.test(id)) return id;
  throw invalid(`The id ${String(id)} is not a text of letters, digits, "-" and "_"`);
}

/** Returns a name as exactly one segment of a URL. Throws `Refused` with status 400. */
export function segment(name: unknown) {
  if (typeof name === "string" && !/^\.{0,2}$|\//.test(name)) return encodeURIComponent(name);
  throw invalid(`"${String(name)}" is not a name`);
}

/**
 * Returns a copy of a value that JSON can hold. Otherwise it throws `Refused` with status 400, and
 * names the place. With `sparse`, a field that is `undefined` counts as missing.
 */
export function json(value: unknown, name: string, sparse = false, depth = 0): any {
  if (depth > MAX_DEPTH) throw invalid(`${name.slice(0, 80)} is nested too deeply`);
  if (value === null || typeof value === "boolean") return value;
  if (Number.isFinite(value)) return value || 0; // JSON has no -0
  if (typeof value === "string" && !/\p{Surrogate}/u.test(value)) return value;
  const inner = (part: unknown, key: unknown) =>
    json(part, `${name}.${json(key, name)}`, sparse, depth + 1);
  if (Array.isArray(value)) return Array.from(value, inner);
  if (!isPlain(value)) throw invalid(`${name} has a value that JSON cannot hold`);
  const fields = Object.entries(value).filter(([, part]) => !sparse || part !== undefined);
  return Object.fromEntries(fields.map(([key, part]) => [key, inner(part, key)]));
}

/** Returns a record without the fields that are not the application's. */
export const content = ({ id, last_modified, ...fields }: Fields): Fields => fields;

/**
 * Returns a checked copy of the fields for a write. A record from a list can be given as it is. In
 * a `whole` record `undefined` is a missing field; in a patch nobody knows what it means.
 */
export function fieldsOf(data: unknown, whole: boolean): Fields {
  if (!isPlain(data)) throw invalid("The data is not a plain object");
  const { pending, ...fields } = content(data);
  const ofList = "id" in data || "last_modified" in data;
  if (pending !== undefined && !(pending === true && ofList)) {
    throw invalid('The name "pending" is reserved');
  }
  // An old copy of this field would take the place of a newer file, or of its key.
  if (fields.attachment === null || fields.attachment?.location) {
    if (!ofList) throw invalid('Use attach and detach to change "attachment"');
    delete fields.attachment;
  }
  return json(fields, "data", whole);
}

/** Returns a `last_modified` that is given as a condition. Throws `Refused` with status 400. */
export function checkTime(time: unknown): number {
  if (Number.isSafeInteger(time) && (time as number) >= 0) return time as number;
  throw invalid("ifUnmodified is not a last_modified");
}

/** Freezes a JSON value with all that is in it, as it is shared with the local copy. */
export function freeze<T>(value: T): T {
  if (!Object.isFrozen(value)) Object.values(Object.freeze(value)).forEach(freeze);
  return value;
}

/** Whether two JSON values are equal, in any order of their fields. */
export function same(a: any, b: any): boolean {
  if (a === b) return true;
  if (!a || !b || typeof a !== "object" || typeof b !== "object") return false;
  const keys = Object.keys(a);
  return (
    Array.isArray(a) === Array.isArray(b) &&
    keys.length === Object.keys(b).length &&
    keys.every((key) => Object.hasOwn(b, key) && same(a[key], b[key]))
  );
}

/** Returns random bytes as hexadecimal digits. */
export const randomHex = (bytes = 16) =>
  Array.from(crypto.getRandomValues(new Uint8Array(bytes)), (byte) =>
    byte.toString(16).padStart(2, "0"),
  ).join("");

let lastTime = 0;

/** Returns an id that sorts after the earlier ones: the time, and 48 random bits. */
export function newID() {
  lastTime = Math.max(Date.now(), lastTime + 1);
  return `${lastTime.toString(36).padStart(9, "0")}-${randomHex(6)}`;
}

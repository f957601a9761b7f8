// Filters, with the same meaning on the device as on the server. The server's side of this file is
// in api/query and internal/canon; test/where.test.mjs compares the two.
import { Refused } from "./refused.js";

/** What a field must be. All given operators must hold. */
export interface Operators<V> {
  /** It is equal to one of these. With none, no record matches. */
  in?: readonly V[];
  /** It is not equal to this, or is missing. */
  not?: V;
  /** It is at least this, or is missing. The order is: null, strings, numbers, booleans, missing. */
  min?: V;
  /** It is at most this. `null` is less than all other values. */
  max?: V;
  /** It is an array with this element, or with all of these. Of an object, some fields are enough. */
  contains?: unknown extends V ? unknown : V extends readonly (infer E)[] ? Elements<E> : never;
}

type Elements<E> = Partial<E> | readonly Partial<E>[];

/** A value to be equal to, or operators. An object is never a value here. */
type Condition<V> = unknown extends V
  ? unknown
  : Extract<V, null | string | number | boolean | readonly unknown[]> | Operators<V>;

/** Each dotted name in `T` with the type of its value. `Depth` ends recursive types. */
type Fields<T, Prefix extends string = "", Depth extends 0[] = []> = Depth["length"] extends 5
  ? never
  : T extends readonly unknown[]
    ? never
    : T extends object
      ? {
          [K in keyof T & string]:
            | [`${Prefix}${K}`, Exclude<T[K], undefined>]
            | (unknown extends T[K]
                ? [`${Prefix}${K}.${string}`, unknown]
                : Fields<T[K], `${Prefix}${K}.`, [...Depth, 0]>);
        }[keyof T & string]
      : never;

/**
 * Which records a list or a query has: those for which all members hold. A member is a value that
 * the field must be equal to, or `Operators`. A name with dots, such as "labels.bug", names a field
 * in an object. `undefined` is an error.
 */
export type Where<T> = {
  [F in Fields<T> | ["id", string] | ["last_modified", number] as F[0]]?: Condition<F[1]>;
};

/** A `where` that has been checked. */
export interface Filter {
  /** For the URL of a list, without "?". Equal filters have equal texts; "" is the whole list. */
  query: string;
  /** Whether the server would choose this record. */
  matches(record: Record<string, any>): boolean;
}

/** The server's limits: of conditions, of the values of `in`, and of all that is in `contains`. */
const MAX_CONDITIONS = 50;
const MAX_IN = 1000;
const MAX_CONTAINS = 100;
/** A URL can have 8 KiB. The rest is for the path, and for the place at which a stream resumes. */
const MAX_QUERY_BYTES = 7500;

type Test = (found: unknown) => boolean;

/** For each operator, by its prefix on the server: a function that makes the test of a field. */
const operators = {
  eq: (value) => (found) => !compare(found, value),
  not: (value) => (found) => !!compare(found, value),
  min: (value) => (found) => compare(found, value) >= 0,
  max: (value) => (found) => compare(found, value) <= 0,
  contains: (values) => (found) => contains(found, values),
  in(values: unknown[]) {
    const scalars = new Set(values);
    return (found) =>
      isNested(found) ? values.some((value) => !compare(found, value)) : scalars.has(found);
  },
} satisfies Record<string, (value: any) => Test>;

type Operator = keyof typeof operators;

const isOperator = (name: string): name is Operator =>
  name !== "eq" && Object.hasOwn(operators, name);

const isNested = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null;

/** It also works for the objects of another frame, which has its own `Object`. */
const isPlain = (value: unknown): value is Record<string, unknown> =>
  isNested(value) && !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype);

function refuse(name: string, why: string): never {
  throw new Refused(400, { errno: 107, message: `${name} ${why}` });
}

/** Checks a `where`. Throws `Refused` with status 400. */
export function filterOf(where: object = {}): Filter {
  if (!isPlain(where)) refuse("where", "must be an object");
  const members: string[] = [];
  const tests: [path: string[], test: Test][] = [];
  for (const field of Object.keys(where).sort()) {
    for (const [operator, value] of conditions(field, where[field])) {
      const text = operand(field, operator, value);
      members.push(`${JSON.stringify(`${operator}_${quoted(field)}`)}:${text}`);
      tests.push([field.split("."), operators[operator](JSON.parse(text))]);
    }
  }
  if (tests.length > MAX_CONDITIONS) refuse("where", `has more than ${MAX_CONDITIONS} conditions`);
  // Only inside `all` are values always JSON, and is `last_modified` a field like any other.
  const query = tests.length ? `all=${encode(`[{${members}}]`)}` : "";
  if (query.length > MAX_QUERY_BYTES) refuse("where", "is too long for a URL");
  return {
    query,
    matches: (record) => tests.every(([path, test]) => test(find(record, path))),
  };
}

/** Escapes no less than the server does when it writes a query again, so that the length holds. */
const encode = (text: string) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16)}`);

/**
 * Returns the name of a field as the server needs it after an operator or in `_sort`. Throws
 * `Refused` with status 400.
 */
export function quoted(field: string): string {
  if (!field) refuse("A field", "needs a name");
  if (/^pending(\.|$)/.test(field)) refuse("pending", "is not stored on the server");
  // `contains_any_` is another operator, and commas separate the fields of `_sort`.
  if (/^[\w.]+$/.test(field) && !field.startsWith("any_")) return field;
  return canonical(field, "The name of a field").replaceAll(",", "\\u002c");
}

/** Returns the operators of one member of a `where`, with their values. */
function conditions(field: string, given: unknown): [Operator, unknown][] {
  if (!isPlain(given)) return [["eq", given]];
  const names = Object.keys(given).sort();
  if (!names.length) refuse(`where.${field}`, "has no operator");
  return names.map((name) => {
    if (isOperator(name)) return [name, given[name]];
    const help = `Use in, not, min, max or contains, or name a nested field "${field}.${name}"`;
    return refuse(`where.${field}.${name}`, `is no operator. ${help}`);
  });
}

/** Checks the value of an operator, and returns it as JSON. */
function operand(field: string, operator: Operator, value: unknown): string {
  const name = operator === "eq" ? `where.${field}` : `where.${field}.${operator}`;
  const text = canonical(value, name);
  if (field === "id") {
    const ids = operator === "in" && Array.isArray(value) ? value : [value];
    if (operator === "contains") refuse(name, "needs an array, and an id is none");
    if (ids.some((id) => typeof id !== "string")) refuse(name, "must be a string");
  }
  if (field === "last_modified") {
    if (operator === "in" || operator === "contains") refuse(name, "is not possible");
    if (typeof value !== "number" || value < 0) refuse(name, "must be a time in milliseconds");
  }
  if (operator === "in") {
    if (!Array.isArray(value) || value.length > MAX_IN) {
      refuse(name, `must be an array of at most ${MAX_IN} values`);
    }
    return `[${[...new Set(value.map((each) => canonical(each, name)))].sort()}]`;
  }
  if (operator === "contains") {
    const values = Array.isArray(value) ? value : [value];
    if (count(values) > MAX_CONTAINS) refuse(name, `has more than ${MAX_CONTAINS} values`);
    return canonical(values, name);
  }
  // `not: { in: [1, 2] }` would compare with that object, and so match every record.
  if (isPlain(value) && Object.keys(value).some(isOperator)) refuse(name, "takes no operators");
  return text;
}

/** Counts the elements and members of a value, on all levels. */
const count = (value: unknown): number =>
  isNested(value) ? Object.values(value).reduce((n: number, each) => n + 1 + count(each), 0) : 0;

/** Deeper values are refused, and so are those that contain themselves. */
const MAX_DEPTH = 20;

/** Returns JSON with sorted keys. It refuses what the server would not compare as the device does. */
function canonical(value: unknown, name: string, depth = 0): string {
  if (depth > MAX_DEPTH) refuse(name, "is nested too deeply");
  const inner = (each: unknown) => canonical(each, name, depth + 1);
  if (Array.isArray(value)) return `[${Array.from(value, inner)}]`;
  if (isPlain(value)) {
    const keys = Object.keys(value).sort();
    return `{${keys.map((key) => `${inner(key)}:${inner(value[key])}`)}}`;
  }
  if (typeof value === "string") {
    if (/[\0\p{Surrogate}]/u.test(value)) refuse(name, "has U+0000 or half of a surrogate pair");
  } else if (Number.isFinite(value)) {
    // The server keeps integers of 64 bits exactly, and JavaScript rounds them.
    const size = Math.abs(value as number);
    if (size > Number.MAX_SAFE_INTEGER && size <= 2 ** 64) refuse(name, "is not a safe integer");
  } else if (value !== null && typeof value !== "boolean") {
    const what = isNested(value) ? "an instance of a class" : String(value);
    refuse(name, `must be a JSON value, not ${what}`);
  }
  return JSON.stringify(value);
}

/** Returns a member of an object. Arrays have none, and nothing is inherited. */
const member = (value: unknown, key: string) =>
  isNested(value) && !Array.isArray(value) && Object.hasOwn(value, key) ? value[key] : undefined;

/** Returns the field at a path. If there is none, keys with dots count, the longest first. */
function find(value: unknown, path: string[]): unknown {
  const found = path.reduce(member, value);
  if (found !== undefined) return found;
  for (let steps = path.length; steps > 0; steps--) {
    const next = member(value, path.slice(0, steps).join("."));
    if (next !== undefined) return find(next, path.slice(steps));
  }
}

/** The order of types, as in PostgreSQL's jsonb. A missing field comes last. */
const kinds = ["null", "string", "number", "boolean", "array", "object", "undefined"];

const kindOf = (value: unknown) =>
  value === null ? "null" : Array.isArray(value) ? "array" : typeof value;

/** Returns a negative number if `a` comes before `b`, and 0 if they are equal. */
function compare(a: any, b: any): number {
  if (a === b) return 0;
  const kind = kindOf(a);
  if (kind !== kindOf(b)) return kinds.indexOf(kind) - kinds.indexOf(kindOf(b));
  if (kind === "string") return compareStrings(a, b);
  if (kind === "object") return compare(members(a), members(b));
  if (kind !== "array") return a - b;
  let order = a.length - b.length;
  for (let i = 0; !order && i < a.length; i++) order = compare(a[i], b[i]);
  return order;
}

/** Compares by code points. `<` compares UTF-16, in which emoji come before U+E000. */
function compareStrings(a: string, b: string) {
  let i = 0;
  while (i < a.length && a[i] === b[i]) i++;
  return (a.codePointAt(i) ?? -1) - (b.codePointAt(i) ?? -1);
}

/** Returns the members of an object in the order of jsonb: keys with fewer bytes come first. */
const members = (object: object) =>
  Object.entries(object)
    .map(([key, value]) => [new TextEncoder().encode(key).length, key, value])
    .sort(compare);

/** Whether `a` has all of `b`: objects by member, arrays as sets, other values by equality. */
function contains(a: any, b: any): boolean {
  if (!isNested(b) || kindOf(a) !== kindOf(b)) return a === b;
  if (Array.isArray(b)) return b.every((part) => a.some((each: unknown) => contains(each, part)));
  return Object.entries(b).every(([key, part]) => contains(member(a, key), part));
}

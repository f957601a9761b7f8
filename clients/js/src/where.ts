// Filters, with the same meaning on the device as on the server. The server's side of this file is
// in api/query and internal/canon; test/where.test.mjs compares the two.
import { invalid, isObject, json, member } from "./values.js";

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

/** A URL can have 8 KiB. The rest is for the path, and for the place at which a stream resumes. */
const MAX_QUERY_BYTES = 7500;

type Test = (found: unknown) => boolean;

/** For each operator, by its prefix on the server: a function that makes the test of a field. */
const operators: Record<string, (value: any) => Test> = {
  eq: (value) => (found) => !compare(found, value),
  not: (value) => (found) => !!compare(found, value),
  min: (value) => (found) => compare(found, value) >= 0,
  max: (value) => (found) => compare(found, value) <= 0,
  contains: (values) => (found) => contains(found, values),
  in(values: unknown[]) {
    const scalars = new Set(values);
    return (found) =>
      scalars.has(found) || (typeof found === "object" && values.some((v) => !compare(found, v)));
  },
};

const isOperator = (name: string) => name !== "eq" && Object.hasOwn(operators, name);

/**
 * Checks a `where`. Throws `Refused` with status 400 if the server would read it otherwise than the
 * device. What is beyond the server's limits is left to the server, which refuses it.
 */
export function filterOf(where: object = {}): Filter {
  if (!isObject(where)) throw invalid("where is not an object");
  const all: Record<string, unknown> = {};
  const tests: [path: string[], test: Test][] = [];
  for (const [field, given] of Object.entries(json(where, "where"))) {
    const conditions = isObject(given) ? Object.entries(given) : [["eq", given] as const];
    if (isObject(given) && !(conditions[0] && Object.keys(given).every(isOperator))) {
      const help = `needs in, not, min, max or contains. A nested field is "${field}.name"`;
      throw invalid(`where.${field} ${help}`);
    }
    for (const [operator, given] of conditions) {
      const value = operand(field, operator, given);
      all[`${operator}_${quoted(field)}`] = value;
      tests.push([field.split("."), operators[operator](value)]);
    }
  }
  // Only inside `all` are values always JSON, and is `last_modified` a field like any other.
  const query = tests[0] ? `${new URLSearchParams({ all: canonical([all]) })}` : "";
  // The server writes the query again, and then escapes stars too.
  if (query.replaceAll("*", "%2A").length > MAX_QUERY_BYTES) throw invalid("where is too long");
  return {
    query,
    matches: (record) => tests.every(([path, test]) => test(find(record, path))),
  };
}

/**
 * Returns the name of a field as the server needs it after an operator or in `_sort`. Throws
 * `Refused` with status 400.
 */
export function quoted(field: string): string {
  if (/^(pending(\.|$)|$)/.test(field)) throw invalid(`The server has no field "${field}"`);
  // `contains_any_` is another operator, and commas separate the fields of `_sort`.
  if (/^(?!any_)[\w.]+$/.test(field)) return field;
  return canonical(json(field, "field")).replaceAll(",", "\\u002c");
}

/** Checks the value of an operator, and returns it in the form that is sent. */
function operand(field: string, operator: string, value: unknown) {
  const values = operator === "in" ? value : [value];
  if (!Array.isArray(values)) throw invalid(`where.${field}.in is not an array`);
  // The server would convert other types.
  const type = member({ id: "string", last_modified: "number" }, field);
  if (type && values.some((each) => typeof each !== type)) {
    throw invalid(`where.${field} is not a ${type}`);
  }
  if (operator === "in") return values.sort(compare).filter((v, i) => compare(v, values[i - 1]));
  if (operator === "contains") return values.flat();
  // `not: { in: [1, 2] }` would compare with that object, and so match every record.
  if (isObject(value) && Object.keys(value).some(isOperator)) {
    throw invalid(`where.${field}.${operator} takes no operators`);
  }
  return value;
}

/** Returns JSON with sorted keys. It refuses values that the server cannot compare as we do. */
const canonical = (whole: unknown) =>
  JSON.stringify(whole, (key, value) => {
    if ([key, value].some((text) => typeof text === "string" && text.includes("\0"))) {
      throw invalid("A filter cannot have U+0000");
    }
    // The server keeps integers of 64 bits exactly, and JavaScript rounds them.
    const size = typeof value === "number" ? Math.abs(value) : 0;
    if (size >= 2 ** 53 && size <= 2 ** 64) throw invalid(`${value} is not a safe integer`);
    return isObject(value) ? Object.fromEntries(Object.entries(value).sort(compare)) : value;
  });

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
function contains(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) {
    return b.every((part) => a.some((each) => contains(each, part)));
  }
  if (!isObject(a) || !isObject(b)) return a === b;
  return Object.entries(b).every(([key, part]) => contains(member(a, key), part));
}

// Filters, with the same meaning on the device as on the server. The server's side of this file is
// in api/query and fsm/canon; test/where.test.mjs compares the two.
import { invalid, isObject, json, member, same } from "./values.js";

type Scalar = null | string | number | boolean;

/** The scalars among the values of a type. */
type Scalars<V> = unknown extends V ? Scalar : Extract<V, Scalar>;

/** What a field can be equal to. */
type Value<V> = unknown extends V ? unknown : Extract<V, Scalar | readonly Scalar[]>;

/** What a field must be. All given operators must hold. */
export interface Operators<V> {
  /** It is one of these. With none, no record matches. */
  in?: readonly Scalars<V>[];
  /** It is not equal to this, or is missing. */
  not?: Value<V>;
  /** It is at least this, or is missing. The order is: null, strings, numbers, booleans, others. */
  min?: Scalars<V>;
  /** It is at most this. `null` is less than all other values. */
  max?: Scalars<V>;
  /** It is an array with this element, or with all of these. */
  contains?: V extends readonly (infer E)[] ? Scalars<E> | readonly Scalars<E>[] : never;
}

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
 * in an object. Objects are no values here, and `undefined` is an error.
 */
export type Where<T> = {
  [F in Fields<T> | ["id", string] | ["last_modified", number] as F[0]]?:
    Value<F[1]> | Operators<F[1]>;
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
  eq: (value) => (found) => same(found, value),
  not: (value) => (found) => !same(found, value),
  min: (value) => (found) => compare(found, value) >= 0,
  max: (value) => (found) => compare(found, value) <= 0,
  in(values: unknown[]) {
    const set = new Set(values);
    return (found) => set.has(found);
  },
  contains: (values: unknown[]) => (found) =>
    Array.isArray(found) && values.every((value) => found.includes(value)),
};

const isOperator = (name: string) => name !== "eq" && member(operators, name);

/**
 * Checks a `where`. Throws `Refused` with status 400 if the server would read it otherwise than the
 * device. What the server refuses by itself is left to it. `search` is only for the server.
 */
export function filterOf(where: object = {}, search?: string): Filter {
  if (!isObject(where)) throw invalid("where is not an object");
  const all: [name: string, value: unknown][] = search ? [["search", search]] : [];
  const tests: Test[] = [];
  for (const [field, given] of Object.entries(json(where, "where"))) {
    const names = isObject(given) && Object.keys(given);
    if (names && !(names[0] && names.every(isOperator))) {
      const help = `needs in, not, min, max or contains. A nested field is "${field}.name"`;
      throw invalid(`where.${field} ${help}`);
    }
    for (const [operator, each] of Object.entries(names ? given : { eq: given })) {
      const value = operand(field, operator, each);
      const [path, test] = [field.split("."), operators[operator](value)];
      all.push([`${operator}_${quoted(field)}`, value]);
      tests.push((record) => test(find(record, path)));
    }
  }
  // Only inside `all` are values always JSON, and is `last_modified` a field like any other.
  const text = JSON.stringify([Object.fromEntries(all.sort())]);
  const query = all[0] ? `${new URLSearchParams({ all: text })}` : "";
  // The server writes the query again, and then escapes stars too.
  if (query.replaceAll("*", "%2A").length > MAX_QUERY_BYTES) throw invalid("where is too long");
  return { query, matches: (record) => tests.every((test) => test(record)) };
}

/**
 * Returns the name of a field as the server needs it after an operator or in `_sort`. Throws
 * `Refused` with status 400.
 */
export function quoted(field: string): string {
  if (/^(pending(\.|$)|$)/.test(field)) throw invalid(`The server has no field "${field}"`);
  // `contains_any_` is another operator, and commas separate the fields of `_sort`.
  if (/^(?!any_)[\w.]+$/.test(field)) return field;
  return JSON.stringify(json(field, "field")).replaceAll(",", "\\u002c");
}

/** Checks the value of an operator, and returns it in the form that is sent. */
function operand(field: string, operator: string, value: any) {
  const parts = operator === "min" || operator === "max" ? [value] : [value].flat();
  // For these two fields, the server would convert other types.
  const type = member({ id: "string", last_modified: "number" }, field);
  const fits = (part: any) =>
    (type ? typeof part === type : rank(part) < OTHERS) &&
    // The server keeps integers of 64 bits exactly, and JavaScript rounds them.
    !(typeof part === "number" && Math.abs(part) >= 2 ** 53 && Math.abs(part) <= 2 ** 64);
  if (!parts.every(fits) || (operator === "in" && !Array.isArray(value))) {
    throw invalid(`where.${field} cannot have ${operator} ${JSON.stringify(value)}`);
  }
  return operator === "in" || operator === "contains" ? [...new Set(parts)].sort(compare) : value;
}

/** Returns the field at a path. If there is none, keys with dots count, the longest first. */
function find(value: unknown, path: string[]): unknown {
  const found = path.reduce(member, value);
  if (found !== undefined) return found;
  for (let steps = path.length; steps > 0; steps--) {
    const next = member(value, path.slice(0, steps).join("."));
    if (next !== undefined) return find(next, path.slice(steps));
  }
}

/** The rank of arrays, objects and missing fields. */
const OTHERS = 4;

/** Orders the types as PostgreSQL's jsonb does. */
const rank = (value: unknown) =>
  value === null ? 0 : ["string", "number", "boolean"].indexOf(typeof value) + 1 || OTHERS;

/** Returns a negative number if `a` comes before the scalar `b`, and 0 if they are equal. */
function compare(a: any, b: any): number {
  if (typeof a !== "string" || typeof b !== "string") return rank(a) - rank(b) || a - b;
  // By code points: `<` compares UTF-16, in which emoji come before U+E000.
  let i = 0;
  while (i < a.length && a[i] === b[i]) i++;
  return (a.codePointAt(i) ?? -1) - (b.codePointAt(i) ?? -1);
}

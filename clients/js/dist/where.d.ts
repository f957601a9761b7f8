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
type Fields<T, Prefix extends string = "", Depth extends 0[] = []> = Depth["length"] extends 5 ? never : T extends readonly unknown[] ? never : T extends object ? {
    [K in keyof T & string]: [`${Prefix}${K}`, Exclude<T[K], undefined>] | (unknown extends T[K] ? [`${Prefix}${K}.${string}`, unknown] : Fields<T[K], `${Prefix}${K}.`, [...Depth, 0]>);
}[keyof T & string] : never;
/**
 * Which records a list or a query has: those for which all members hold. A member is a value that
 * the field must be equal to, or `Operators`. A name with dots, such as "labels.bug", names a field
 * in an object. Objects are no values here, and `undefined` is an error.
 */
export type Where<T> = {
    [F in Fields<T> | ["id", string] | ["last_modified", number] as F[0]]?: Value<F[1]> | Operators<F[1]>;
};
/** A `where` that has been checked. */
export interface Filter {
    /** For the URL of a list, without "?". Equal filters have equal texts; "" is the whole list. */
    query: string;
    /** Whether the server would choose this record. */
    matches(record: Record<string, any>): boolean;
}
/**
 * Checks a `where`. Throws `Refused` with status 400 if the server would read it otherwise than the
 * device. What the server refuses by itself is left to it. `search` is only for the server.
 */
export declare function filterOf(where?: object, search?: string): Filter;
/**
 * Returns the name of a field as the server needs it after an operator or in `_sort`. Throws
 * `Refused` with status 400.
 */
export declare function quoted(field: string): string;
export {};

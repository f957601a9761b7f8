// What an edit is, and what it does to a record.
import type { Cipher } from "./types.js";

export type Fields = Record<string, any>;

export interface Change {
  /** A whole record, a merge patch, or `null` for a removal. */
  data: Fields | null;
  whole?: boolean;
  /** The `last_modified` that the record must have; 0 if it must not exist. */
  expects?: number;
}

/** A change on the disk. In an encrypted list, its `data` is sealed. */
export interface Edit extends Change {
  /** The clock of the disk when it was stored. */
  at: number;
  /** A patch overwrites all that an earlier one of the same shape did. */
  shape: string;
}

export const isObject = (value: unknown): value is Fields =>
  !!value && typeof value === "object" && !Array.isArray(value);

/** Applies a merge patch (RFC 7396) to a copy. */
export function merge(target: unknown, patch: any): any {
  if (!isObject(patch)) return patch;
  const fields = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, merge(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

/** Returns a record after a change. A patch does not bring a deleted record back. */
export const apply = (record: Fields | null | undefined, { data, whole }: Change): Fields | null =>
  whole ? data : record && merge(record, data);

/** Returns the names of all fields in a change, without their values. */
export const shapeOf = (change: Change) =>
  JSON.stringify(change, (_, value) => (isObject(value) ? value : value !== undefined));

/** Returns one edit that does the same as the first few, as many as possible. */
export function combine([sum, ...later]: Edit[]): Edit {
  for (const { data, whole, expects, at } of later) {
    const before = sum.data;
    if (!before || !data || whole || (expects && expects !== sum.expects)) break;
    const nested = Object.keys(data).some((name) => name in before && isObject(data[name]));
    if (nested && !sum.whole) break;
    sum = { ...sum, at, data: sum.whole ? merge(before, data) : { ...before, ...data } };
  }
  return sum;
}

export const matches = (record: Fields, where: Fields) =>
  Object.entries(where).every(([name, value]) => record[name] === value);

/** Returns the server's version of a record and its edits, decrypted if there are keys. */
export async function unseal(uri: string, row: Fields | undefined, edits: Edit[], keys?: Cipher) {
  if (keys) {
    row &&= await keys.open(uri, row);
    edits = await Promise.all(
      edits.map(async (edit) => ({
        ...edit,
        data: edit.data && (await keys.open(uri, edit.data)),
      })),
    );
  }
  return [row, edits] as const;
}

// The model's idea of records: how fields merge, and what filters choose. It shares no code with
// the client, on purpose.

/** Few ids, so that devices often meet in one record. */
export const IDS = ["a", "b", "c"];

export const isObject = (value) => !!value && typeof value === "object" && !Array.isArray(value);

/** MergePatch of RFC 7396, on a copy. */
export function merge(target, patch) {
  if (!isObject(patch)) return patch;
  const result = isObject(target) ? { ...target } : {};
  for (const name in patch) {
    if (patch[name] === null) delete result[name];
    else result[name] = merge(result[name], patch[name]);
  }
  return result;
}

/** Whether two patches write the same field, or one writes a field inside one of the other. */
export const overlap = (a, b) =>
  !isObject(a) || !isObject(b) || Object.keys(a).some((key) => key in b && overlap(a[key], b[key]));

/** Whether a field, also a nested one, is in both records with different values. */
export const disagree = (a, b) =>
  isObject(a) && isObject(b)
    ? Object.keys(a).some((key) => key in b && disagree(a[key], b[key]))
    : JSON.stringify(a) !== JSON.stringify(b);

/** Each filter as the client gets it, and what it means. `min` also chooses missing fields. */
export const FILTERS = {
  all: [undefined, () => true],
  open: [{ done: false }, (r) => r.done === false],
  done: [{ done: true }, (r) => r.done === true],
  large: [{ size: { min: 2 } }, (r) => !(r.size < 2)],
  small: [{ size: { max: 1 }, done: { not: true } }, (r) => r.size <= 1 && r.done !== true],
  north: [{ "place.city": { in: ["Oslo", "Riga"] } }, (r) => /Oslo|Riga/.test(r.place?.city)],
  red: [{ tags: { contains: "red" } }, (r) => !!r.tags?.includes("red")],
  one: [{ id: "a" }, (_, id) => id === "a"],
  none: [{ id: "z" }, () => false],
};

export const matches = (filter, data, id) => !!data && FILTERS[filter][1](data, id);

/** The content of a file follows from its name. */
export const contentOf = (filename) => `the secret content of ${filename}`;

/** Returns the fields of a real record as the model has them. */
export function fieldsOf({ id, last_modified, pending, schema, attachment, ...fields }) {
  if (!attachment) return fields;
  return { ...fields, attachment: { filename: attachment.filename, size: attachment.size } };
}

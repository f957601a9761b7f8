// Compares versions of an object, and merges two changes of the same version.
import { isObject, own, put, same } from '../../api/json.js';

/**
 * @typedef {object} Difference
 * @property {string[]} path of the member: ['address', 'city']
 * @property {any} from undefined: it was not there
 * @property {any} to undefined: it is no longer there
 */

/**
 * Returns the members that differ, at any depth.
 * @returns {Difference[]}
 */
export function differences(from, to, path = []) {
  if (same(from, to)) return [];
  if (!isObject(from) || !isObject(to)) return [{ path, from, to }];
  const keys = [...new Set([...Object.keys(from), ...Object.keys(to)])];
  return keys.flatMap((key) => differences(own(from, key), own(to, key), [...path, key]));
}

/**
 * @typedef {object} Conflict
 * @property {string[]} path
 * @property {any} base
 * @property {any} mine
 * @property {any} theirs
 */

/**
 * Merges my changes and theirs. If both changed the same member in different ways, that is a conflict,
 * and merged has my value.
 * @returns {{merged: any, conflicts: Conflict[]}}
 */
export function merge(base, mine, theirs, path = []) {
  if (same(mine, theirs) || same(base, theirs)) return { merged: mine, conflicts: [] };
  if (same(base, mine)) return { merged: theirs, conflicts: [] };
  if (!isObject(mine) || !isObject(theirs)) return { merged: mine, conflicts: [{ path, base, mine, theirs }] };
  const before = isObject(base) ? base : {};
  let merged = theirs;
  const conflicts = [];
  for (const key of new Set([...Object.keys(before), ...Object.keys(mine), ...Object.keys(theirs)])) {
    const one = merge(own(before, key), own(mine, key), own(theirs, key), [...path, key]);
    merged = put(merged, key, one.merged);
    conflicts.push(...one.conflicts);
  }
  return { merged, conflicts };
}

/** Returns the object with another value at a path. */
export function putAt(object, [key, ...rest], value) {
  if (!rest.length) return put(object, key, value);
  const inner = isObject(own(object, key)) ? object[key] : {};
  return put(object, key, putAt(inner, rest, value));
}

/**
 * Compares two texts word by word.
 * @returns {{text: string, in: 'both' | 'from' | 'to'}[]}
 */
export function words(from, to) {
  const a = from.split(/(?<=\s)/);
  const b = to.split(/(?<=\s)/);
  let start = 0;
  while (start < a.length && start < b.length && a[start] === b[start]) start++;
  let end = 0;
  while (end < a.length - start && end < b.length - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  const middle = common(a.slice(start, a.length - end), b.slice(start, b.length - end));
  const parts = [{ text: a.slice(0, start).join(''), in: 'both' }, ...middle];
  return [...parts, { text: a.slice(a.length - end).join(''), in: 'both' }].filter(({ text }) => text);
}

const mostSteps = 1_000_000; // for longer texts, the whole middle counts as changed

// Finds the longest common subsequence.
function common(a, b) {
  if (a.length * b.length > mostSteps)
    return [
      { text: a.join(''), in: 'from' },
      { text: b.join(''), in: 'to' },
    ];
  const lengths = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      lengths[i][j] = a[i] === b[j] ? lengths[i + 1][j + 1] + 1 : Math.max(lengths[i + 1][j], lengths[i][j + 1]);
    }
  }
  const parts = [];
  const add = (text, where) => {
    const last = parts.at(-1);
    if (last?.in === where) last.text += text;
    else parts.push({ text, in: where });
  };
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      add(a[i++], 'both');
      j++;
    } else if (j === b.length || (i < a.length && lengths[i + 1][j] >= lengths[i][j + 1])) add(a[i++], 'from');
    else add(b[j++], 'to');
  }
  return parts;
}

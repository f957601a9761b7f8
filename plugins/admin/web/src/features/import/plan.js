// Compares the records of a file with those that are stored, and says what an import would write.
import { isObject, put, randomText, same } from '../../api/json.js';
import { importing as text } from '../../text.js';
import { create, replace } from '../bulk/writes.js';

/** What to do with records whose id exists already. */
export const ways = ['skip', 'replace', 'merge'];

/** Whether the server accepts this id. */
export const validId = (id) => /^[a-zA-Z0-9][a-zA-Z0-9_-]{0,511}$/.test(id);

/**
 * @typedef {object} Row
 * @property {number} line
 * @property {string} [id]
 * @property {any} data
 * @property {number} [modified] its last_modified in the file
 */

/** Gives an id to each row that has none, so that sending it twice creates one record. */
export const named = (rows) => rows.map((row) => (row.id ? row : { ...row, id: randomText(16) }));

/** Puts the members of one object into another, at any depth. */
const joined = (old, data) =>
  Object.entries(data).reduce((all, [key, value]) => {
    const before = Object.hasOwn(all, key) ? all[key] : undefined;
    return put(all, key, isObject(before) && isObject(value) ? joined(before, value) : value);
  }, old);

/**
 * What an import would do.
 * @typedef {object} Plan
 * @property {number} fresh new records
 * @property {number} different records that exist with other values
 * @property {number} same records that exist with the same values
 * @property {{line: number, id: string, message: string}[]} refused
 * @property {number[]} stale the lines that overwrite a record which is newer than they are
 * @property {import('../bulk/work.js').Write[]} writes
 */

/**
 * @param {Map<string, import('../bulk/writes.js').Stored>} stored the records that exist, by id
 * @param {object} options
 * @param {'skip' | 'replace' | 'merge'} options.way
 * @param {(data: any) => Record<string, string>} options.check returns the errors in a record
 * @param {(id: string) => string} options.path of a record
 * @returns {{plan: Plan, add: (row: Row) => void}}
 */
export function planner(stored, { way, check, path }) {
  const plan = { fresh: 0, different: 0, same: 0, refused: [], stale: [], writes: [] };
  const lines = new Map();
  const add = ({ line, id, data, modified }) => {
    const refuse = (message) => void plan.refused.push({ line, id, message });
    if (!validId(id)) return refuse(text.wrongId);
    if (lines.has(id)) return refuse(text.twice(lines.get(id)));
    lines.set(id, line);
    const old = stored.get(id);
    // Without this field the file would stay on the server, and nobody would see it.
    const whole = old?.data.attachment?.hash ? { attachment: old.data.attachment, ...data } : data;
    const next = old && way === 'merge' ? joined(old.data, data) : whole;
    if (old && same(old.data, next)) return void plan.same++;
    const kept = old && way === 'skip';
    const [error] = kept ? [] : Object.entries(check(next));
    if (error) return refuse(error.filter(Boolean).join(': '));
    plan[old ? 'different' : 'fresh']++;
    if (!kept && modified < old?.modified) plan.stale.push(line);
    if (!kept) plan.writes.push(old ? replace(old, next) : create(id, path(id), next));
  };
  return { plan, add };
}

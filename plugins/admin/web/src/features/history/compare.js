// Compares a collection at an earlier time with what it is now.
import { same } from '../../api/json.js';
import { create, remove, replace } from '../bulk/writes.js';

/**
 * @typedef {object} Row
 * @property {string} id
 * @property {'same' | 'changed' | 'deleted' | 'added'} state what has happened since
 * @property {any} record as it was, or as it is now if it was added since
 * @property {any} [now] if it is not the same
 */

/**
 * @param {any[]} then the records at that time
 * @param {any[]} since those that were written or deleted later, as they are now
 * @param {(record: any) => any} editable returns the data without what the server sets
 * @returns {Row[]}
 */
export function compare(then, since, editable) {
  const later = new Map(since.map((record) => [record.id, record]));
  const rows = then.map((record) => {
    const now = later.get(record.id);
    later.delete(record.id);
    if (now?.deleted) return { id: record.id, state: 'deleted', record };
    if (!now || same(editable(record), editable(now))) return { id: record.id, state: 'same', record };
    return { id: record.id, state: 'changed', record, now };
  });
  const added = [...later.values()].filter(({ deleted }) => !deleted);
  return [...rows, ...added.map((record) => ({ id: record.id, state: 'added', record, now: record }))];
}

/**
 * Makes the write that brings a record back to what it was. One that was added since is deleted.
 * @param {Row} row
 * @param {string} path
 * @param {(record: any) => any} editable
 * @param {Map<string, any>} permissions by path, as far as they are known when they are needed
 * @returns {import('./plan.js').Plan}
 */
export function planBack({ id, state, record, now }, path, editable, permissions) {
  const was = editable(record);
  const from = now && { data: editable(now) };
  const stored = now && { id, path, modified: now.last_modified, data: from.data };
  const plan = { id, from, to: { data: was }, reason: '', write: null };
  if (state === 'deleted') return { ...plan, write: create(id, path, was) };
  if (state === 'changed') return { ...plan, write: replace(stored, was) };
  if (state === 'added') return { ...plan, to: undefined, write: remove(stored, () => permissions.get(path)) };
  return plan;
}

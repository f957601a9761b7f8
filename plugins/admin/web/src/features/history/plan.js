// Makes the writes that undo the changes of one user.
import { same } from '../../api/json.js';
import { differences } from '../../objects/edit/merge.js';
import { history as text } from '../../text.js';
import { create, remove, replace } from '../bulk/writes.js';

/** @typedef {import('./without.js').State} State */

/**
 * What happens to one object.
 * @typedef {object} Plan
 * @property {string} id
 * @property {State} from as it is now
 * @property {State} to
 * @property {import('../bulk/work.js').Write | null} write null: nothing to do
 * @property {string} reason why some changes stay; empty if none do
 */

/** Returns permissions so that two people who share at once change different members. */
const accessOf = (permissions) => ({
  read: {},
  write: {},
  ...Object.fromEntries(
    Object.entries(permissions ?? {}).map(([name, who]) => [name, Object.fromEntries(who.map((one) => [one, true]))]),
  ),
});

/** The reverse of accessOf, with an empty list for each permission that only the other one has. */
export const permissionsOf = (access, other = {}) =>
  Object.fromEntries(Object.keys({ ...other, ...access }).map((name) => [name, Object.keys(access[name] ?? {})]));

/** @returns {State} */
export const stateOf = (data, permissions) => ({ data, access: accessOf(permissions) });

/** Whether the only difference is that the server has given the user the right to write, as after each write. */
const onlyOwnWrite = (from, to, user) =>
  same(from.data, to.data) &&
  differences(from.access, to.access).every(({ path }) => path.join('\n') === `write\n${user}`);

function keptReason(kept, now, nameOf) {
  if (!kept.size) return '';
  const all = [...kept.values()];
  const who = [...new Set(all.map((one) => nameOf(one.who)))].join(', ');
  if (!now) return text.deletedSince(who);
  if (kept.has('')) return text.changedSince(who, []); // the object as a whole
  const fields = all.map(({ path }) => (path[0] === 'data' ? path.slice(1).join('.') : text.access));
  return text.changedSince(who, [...new Set(fields)]);
}

/**
 * @param {{id: string, path: string, kind: string, modified: any}} object as it is now
 * @param {import('./without.js').Without} without has taken all versions
 * @param {string} user whose changes are undone
 * @param {(user: string) => string} nameOf
 * @returns {Plan}
 */
export function planOf({ id, path, kind, modified }, without, user, nameOf) {
  const from = without.now;
  const to = without.result;
  const plan = { id, from, to, write: null, reason: keptReason(without.kept, from, nameOf) };
  if (same(from, to) || (from && to && onlyOwnWrite(from, to, user))) return plan;
  if (!from) {
    const lists = Object.entries(permissionsOf(to.access)).filter(([, who]) => who.length);
    return { ...plan, write: create(id, path, to.data, Object.fromEntries(lists)) };
  }
  const record = { id, path, modified, data: from.data, permissions: permissionsOf(from.access, to?.access) };
  if (to) {
    const permissions = same(from.access, to.access) ? undefined : permissionsOf(to.access, from.access);
    return { ...plan, write: replace(record, to.data, permissions) };
  }
  if (kind === 'bucket' || kind === 'collection') return { ...plan, reason: text.holdsOthers };
  return { ...plan, write: remove(record) };
}

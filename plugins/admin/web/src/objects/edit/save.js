// Writes single objects. If somebody else has changed the object, the changes are merged. Every write
// can be undone.
import { ifMatch, ifNew, request } from '../../api/client.js';
import { same } from '../../api/json.js';
import { can } from '../../api/service.js';
import { differences, merge } from './merge.js';

/**
 * Returns the data without the members that the server sets.
 * @param {string} path of the object
 */
export function editable(path, object) {
  const { id, last_modified: changed, ...data } = object;
  if (path.includes('/records') && can('schema')) delete data.schema; // the server adds the time of the schema
  return data;
}

/** Somebody else has changed the same members, so the user has to choose. */
export class Conflicted extends Error {
  constructor(details) {
    super('');
    Object.assign(this, details);
  }
}

/** Somebody has deleted the object. */
export class Gone extends Error {}

/**
 * Replaces the data with a PUT. A merge patch cannot store null.
 * @param {string} path
 * @param {any} base the object as it was read
 * @param {any} value the data to store
 * @returns {Promise<{answer: {data: any, permissions: any}, kept: string[]}>} kept: members that
 *   somebody else has changed, and whose new value was kept
 */
export async function save(path, base, value) {
  let kept = [];
  for (;;) {
    try {
      const { json } = await request('PUT', path, { body: { data: value }, headers: ifMatch(base.last_modified) });
      return { answer: json, kept };
    } catch (problem) {
      if (problem.status !== 412) throw problem;
      const theirs = problem.details?.existing;
      if (!theirs) throw new Gone(problem.message);
      const before = editable(path, base);
      const now = editable(path, theirs);
      const { merged, conflicts } = merge(before, value, now);
      if (conflicts.length) throw new Conflicted({ base, mine: value, theirs, merged, conflicts });
      kept = [...kept, ...differences(before, now).map((one) => one.path.join('.'))];
      base = theirs;
      value = merged;
    }
  }
}

/**
 * Creates an object.
 * @param {string} path of the object, or of its list if the server should choose an id
 * @returns {Promise<{data: any, permissions: any}>}
 */
export async function create(path, value, permissions) {
  const isList = path.split('/').length % 2 === 0;
  const body = permissions && Object.keys(permissions).length ? { data: value, permissions } : { data: value };
  const { json } = await request(isList ? 'POST' : 'PUT', path, { body, headers: isList ? {} : ifNew });
  return json;
}

/** Deletes an object unless it has changed, and returns a function that brings it back. */
export async function remove(path, { data, permissions }) {
  await request('DELETE', path, { headers: ifMatch(data.last_modified) });
  return () => create(path, editable(path, data), permissions);
}

/** Undoes a save, but keeps what others have changed since. */
export async function revert(path, before, answer) {
  const old = editable(path, before);
  return same(old, editable(path, answer.data)) ? answer : (await save(path, answer.data, old)).answer;
}

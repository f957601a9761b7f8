// Reads many records: those that are selected, or those with certain ids.
import { batch, head, service } from '../../api/client.js';
import { list, path } from '../../api/paths.js';
import { snapshot } from '../../api/snapshot.js';
import { editable } from '../../objects/edit/save.js';
import { bulk as text } from '../../text.js';

const mostBytes = 200 * 1024 * 1024; // kept in memory
const dearer = 10; // a record that is read by its id takes as long as this many in a list

/** @returns {import('./writes.js').Stored} */
function stored(ids, data) {
  const at = path(...ids, data.id);
  return { id: data.id, path: at, modified: data.last_modified, data: editable(at, data) };
}

/**
 * Reads the records with these ids, some at a time. Those that do not exist are left out.
 * @param {string[]} ids bucket and collection
 * @param {Set<string>} wanted
 * @param {AbortSignal} signal
 */
export async function* readIds(ids, wanted, signal) {
  const { total } = await head(list('records', ...ids), { signal });
  if (total < wanted.size * dearer) {
    for await (const { objects } of snapshot(list('records', ...ids), signal))
      yield objects.filter(({ id }) => wanted.has(id)).map((data) => stored(ids, data));
    return;
  }
  const all = [...wanted];
  for (let i = 0; i < all.length; i += service.batch) {
    const requests = all.slice(i, i + service.batch).map((id) => ({ path: path(...ids, id) }));
    const answers = await batch(requests, { signal });
    yield answers.filter(({ status }) => status === 200).map(({ body }) => stored(ids, body.data));
  }
}

/**
 * Reads the selected records, some at a time.
 * @param {string[]} ids bucket and collection
 * @param {import('../../objects/list/selection.js').Selection} selection
 * @param {string} filter of the list
 * @param {AbortSignal} signal
 */
export async function* readSelected(ids, selection, filter, signal) {
  if (!selection.every) return yield* readIds(ids, selection.ids, signal);
  for await (const { objects, bytes } of snapshot(`${list('records', ...ids)}${filter && `?${filter}`}`, signal)) {
    if (bytes > mostBytes) throw new Error(text.tooMany);
    yield objects.filter(({ id }) => selection.has(id)).map((data) => stored(ids, data));
  }
}

/** Returns a function for Work that reads the permissions of records before they are deleted, and keeps them. */
export function permissionsBefore(kept) {
  return async (writes) => {
    for (const { status, body } of await batch(writes.map((write) => ({ path: write.path }))))
      if (status === 200) kept.set(body.data.id, body.permissions);
  };
}

// The metadata of the current collection.
import { signal } from '@preact/signals';
import { get } from '../api/client.js';
import { path } from '../api/paths.js';
import { common, conflict, rules } from '../text.js';
import { ask } from '../ui/dialog.jsx';
import { say } from '../ui/toast.jsx';
import { editable, revert, save } from './edit/save.js';

/**
 * @typedef {object} Shown
 * @property {string} key 'shop/orders'
 * @property {any} [data] the metadata
 * @property {any} [permissions] {} if the server hides them
 * @property {Error} [failure]
 */

/** @type {import('@preact/signals').Signal<Shown | null>} */
export const shown = signal(null);

/** Reads a collection, unless it is already there. */
export async function load(bucket, collection, anew = false) {
  const key = `${bucket}/${collection}`;
  if (!anew && shown.value?.key === key && !shown.value.failure) return;
  if (!anew) shown.value = { key };
  try {
    const { json } = await get(path(bucket, collection));
    if (shown.value?.key === key) shown.value = { key, ...json };
  } catch (failure) {
    if (shown.value?.key === key) shown.value = { key, failure };
  }
}

/**
 * Changes the metadata of a collection for everybody, and offers an undo.
 * @param {string[]} ids bucket and collection
 * @param {(data: any) => any} edit gets the newest data, and returns the data to store
 * @param {string} said the message when it is done
 */
export async function change(ids, edit, said) {
  const at = path(...ids);
  const before = (await get(at)).json.data;
  const { answer } = await save(at, before, edit(editable(at, before)));
  await load(...ids, true);
  const undo = async () => {
    await revert(at, before, answer);
    await load(...ids, true);
  };
  say(said, { undo });
}

/** Like change, but it shows an error as a message. */
export const share = (ids, edit, said) =>
  change(ids, edit, said).catch((error) =>
    say(error.status === 403 ? common.forbidden : error.message || conflict.title, { bad: true }),
  );

/** Asks before records are deleted that an undo cannot bring back as they were. Returns whether to go on. */
export async function mayDelete(bucket, collection) {
  const { json } = await get(`${path(bucket)}/collections?has_quinto=true&_fields=quinto`).catch(() => ({}));
  const all = json?.data ?? [];
  const follows = (ref) => ref?.to === collection && ['cascade', 'null'].includes(ref.delete);
  const others = all.filter(({ quinto }) => Object.values(quinto?.refs ?? {}).some(follows)).map(({ id }) => id);
  const ruled = all.some(({ id, quinto }) => id === collection && quinto?.rules);
  const text = [others.length && rules.followers(others), ruled && rules.recreated].filter(Boolean).join(' ');
  return !text || ask({ title: rules.noUndo, text, action: common.remove, danger: true });
}

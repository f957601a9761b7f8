// Reads what one user has changed, and plans how to undo it.
import { batch, get, nextPage, service } from '../../api/client.js';
import { stringify } from '../../api/json.js';
import { list, parsePath, path } from '../../api/paths.js';
import { nameOf } from '../../api/session.js';
import { editable } from '../../objects/edit/save.js';
import { bulk, history as text } from '../../text.js';
import { planOf, stateOf } from './plan.js';
import { Without } from './without.js';

const mostChanges = 10_000; // of the user
const mostVersions = 500; // of one object
const mostCharacters = 200 * 1024 * 1024; // kept in memory
const more = 4; // versions to read in addition to those of the user: the one before, and some of others
const longest = 30; // ms of work before the page can react

/**
 * @typedef {object} Question
 * @property {string[]} ids the bucket, the collection or the record whose history counts
 * @property {string} user
 * @property {number} from ms
 * @property {number} to ms; Infinity: until now
 */

/** Returns a function that lets the page react if it had no chance for a while. */
function breaks() {
  let last = performance.now();
  return async () => {
    if (performance.now() - last < longest) return;
    await new Promise((resolve) => setTimeout(resolve));
    last = performance.now();
  };
}

/** Finds the objects that the user has changed: their URIs, with the number of changes and the time of the first. */
async function touched({ ids, user, from, to }, signal) {
  const query = new URLSearchParams({
    user_id: user,
    _since: from - 1,
    has_deleted: false,
    _fields: 'uri',
    _limit: 1000,
  });
  if (to < Infinity) query.set('_before', to + 1);
  if (ids.length === 2) query.set('collection_id', ids[1]);
  if (ids.length === 3) query.set('uri', path(...ids));
  const found = new Map();
  let changes = 0;
  for (let next = `${list('history', ids[0])}?${query}`; next;) {
    const answer = await get(next, { signal });
    for (const { uri, last_modified: modified } of answer.json.data)
      found.set(uri, { first: Number(modified), times: (found.get(uri)?.times ?? 0) + 1 });
    changes += answer.json.data.length;
    if (changes > mostChanges) throw new Error(text.tooManyChanges(mostChanges));
    next = answer.next;
  }
  return found;
}

/**
 * Reads the versions of an object, the newest first, until one is older than the first change of the user.
 * Returns [] if there are too many.
 */
async function versions({ status, body, headers }, { first }, signal) {
  if (status !== 200) throw new Error(body?.message);
  const found = [...body.data];
  let next = nextPage(headers['Next-Page']);
  while (next && !(Number(found.at(-1)?.last_modified) < first)) {
    if (found.length >= mostVersions) return [];
    const answer = await get(next, { signal });
    found.push(...answer.json.data);
    next = answer.next;
  }
  return found;
}

/** Plans the undo for one object. */
async function plan(uri, entries, { user, from, to }, rest) {
  const { kind, ids, group } = parsePath(uri);
  const id = group ?? ids.at(-1);
  const mine = (entry) => entry.user_id === user && entry.last_modified >= from && entry.last_modified <= to;
  const first = entries.findLastIndex(mine);
  const before = entries[first + 1];
  if (first < 0 || (!before && entries[first].action !== 'create'))
    return { id, write: null, reason: entries.length ? text.noVersion : text.tooManyVersions };
  const state = ({ action, target }) =>
    action === 'delete' ? undefined : stateOf(editable(uri, target.data), target.permissions);
  const without = new Without(before && state(before));
  for (const entry of entries.slice(0, first + 1).reverse()) {
    without.step(state(entry), mine(entry), entry.user_id ?? text.nobody);
    await rest();
  }
  return planOf({ id, path: uri, kind, modified: entries[0].target.data.last_modified }, without, user, nameOf);
}

// A record can only be created in a collection that exists, so collections come first.
const depth = ({ write }) => (write?.headers['If-None-Match'] ? write.path.split('/').length : 0);

/**
 * Plans how to undo what a user has changed.
 * @param {Question} question
 * @param {AbortSignal} signal
 * @param {(done: number, all: number) => void} onProgress
 * @returns {Promise<import('./plan.js').Plan[]>}
 */
export async function undoOf(question, signal, onProgress) {
  const found = [...(await touched(question, signal))];
  const rest = breaks();
  const plans = [];
  let characters = 0;
  for (let i = 0; i < found.length; i += service.batch) {
    onProgress(i, found.length);
    const part = found.slice(i, i + service.batch);
    const requests = part.map(([uri, { times }]) => ({
      path: `${list('history', question.ids[0])}?uri=${encodeURIComponent(uri)}&_limit=${Math.min(times + more, mostVersions)}`,
    }));
    const answers = await batch(requests, { signal });
    for (const [n, [uri, about]] of part.entries()) {
      const one = await plan(uri, await versions(answers[n], about, signal), question, rest);
      if (one.write) characters += stringify([one.from, one.to]).length;
      if (characters > mostCharacters) throw new Error(bulk.tooMany);
      if (one.write || one.reason) plans.push(one);
    }
  }
  return plans.sort((a, b) => depth(a) - depth(b));
}

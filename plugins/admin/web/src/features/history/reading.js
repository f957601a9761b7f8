// Reads a collection as it was, and what the page needs to bring records back.
import { batch, get } from '../../api/client.js';
import { stringify } from '../../api/json.js';
import { list, path } from '../../api/paths.js';
import { objects } from '../../api/stream.js';
import { editable } from '../../objects/edit/save.js';
import { bulk, past as text } from '../../text.js';
import { compare, planBack } from './compare.js';

const mostBytes = 200 * 1024 * 1024; // kept in memory

/** The server sends the records of that time in one answer, for which it can lack the memory. */
async function* recordsAt(ids, at, signal) {
  try {
    yield* objects(`${path(ids[0])}/snapshot/collections/${encodeURIComponent(ids[1])}@${at}`, signal);
  } catch (error) {
    throw error.status === 503 ? new Error(text.tooLarge) : error;
  }
}

/** Returns a function that leaves out what the server sets. */
export const plain = (ids) => (record) => editable(list('records', ...ids), record);

/**
 * Reads the records of a collection at a time, and compares them with now.
 * @param {string[]} ids bucket and collection
 * @param {number} at ms
 * @param {AbortSignal} signal
 * @param {(read: number) => void} onProgress
 * @returns {Promise<import('./compare.js').Row[]>}
 */
export async function readPast(ids, at, signal, onProgress) {
  const then = [];
  let length = 0;
  for await (const { objects: some, bytes } of recordsAt(ids, at, signal)) {
    if (bytes > mostBytes) throw new Error(bulk.tooMany);
    then.push(...some.filter(({ deleted }) => !deleted));
    length = bytes;
    onProgress(then.length);
  }
  const since = [];
  for (let next = `${list('records', ...ids)}?_since=${at}&_limit=1000`; next;) {
    const answer = await get(next, { signal });
    since.push(...answer.json.data);
    length += stringify(answer.json.data).length;
    if (length > mostBytes) throw new Error(bulk.tooMany);
    onProgress(then.length + since.length);
    next = answer.next;
  }
  return compare(then, since, plain(ids));
}

const historyOf = (ids, id, query) => ({
  path: `${list('history', ids[0])}?uri=${encodeURIComponent(path(...ids, id))}&_limit=1&${query}`,
});

/**
 * Plans how to bring records back. Those that were added since are deleted, but only if the history says that
 * they were created later: it can also be too short to know.
 * @param {string[]} ids bucket and collection
 * @param {number} at ms
 * @param {import('./compare.js').Row[]} rows
 * @param {AbortSignal} signal
 * @returns {Promise<{plans: import('./plan.js').Plan[], prepare: (writes: any[]) => Promise<void>}>} prepare is for Work
 */
export async function planPast(ids, at, rows, signal) {
  const permissions = new Map();
  const added = rows.filter(({ state }) => state === 'added');
  const answers = await batch(
    added.map(({ id }) => historyOf(ids, id, `action=create&_since=${at}&_fields=action`)),
    { signal },
  );
  const proven = new Set(added.filter((_, i) => answers[i].body?.data?.length).map(({ id }) => id));
  const plans = rows
    .filter(({ state }) => state !== 'same')
    .map((row) => {
      const plan = planBack(row, path(...ids, row.id), plain(ids), permissions);
      return row.state === 'added' && !proven.has(row.id) ? { ...plan, write: null, reason: text.unproven } : plan;
    });

  /** Reads the permissions that records had then, to create them with, and those of records to delete, for an undo. */
  const prepare = async (writes) => {
    const asked = writes.filter(({ method, headers }) => method === 'DELETE' || headers['If-None-Match']);
    const found = await batch(
      asked.map(({ method, id, path: own }) =>
        method === 'DELETE' ? { path: own } : historyOf(ids, id, `_before=${at + 1}`),
      ),
    );
    asked.forEach((write, i) => {
      const { status, body } = found[i];
      if (status !== 200) return;
      if (write.method === 'DELETE') permissions.set(write.path, body.permissions);
      else if (body.data[0]?.target) write.body = { ...write.body, permissions: body.data[0].target.permissions };
    });
  };
  return { plans, prepare };
}

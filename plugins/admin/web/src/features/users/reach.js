// Finds out which groups somebody is in, and which buckets and collections they can reach.
import { batch, get } from '../../api/client.js';
import { groupPath, list, path } from '../../api/paths.js';
import { authenticated, everyone, nameOfPrincipal } from '../../objects/principals.js';

const atOnce = 25; // buckets
const most = 1000; // groups or collections of a bucket

/**
 * @typedef {object} Reach
 * @property {string[]} ids bucket, collection
 * @property {string} permission
 * @property {string} as the principal that has it
 */

/**
 * Reads all buckets that the user can see, with their groups and collections.
 * @param {string} principal
 * @param {AbortSignal} signal
 * @yields {{groups: {bucket: string, id: string}[], found: Reach[], done: number}} what some more buckets have
 */
export async function* reach(principal, signal) {
  let next = `/buckets?_fields=id&_sort=id&_limit=${atOnce}`;
  let done = 0;
  while (next) {
    const { json, next: following } = await get(next, { signal });
    const buckets = json.data.map(({ id }) => id);
    done += buckets.length;
    yield { ...(await look(principal, buckets, signal)), done };
    next = following;
  }
}

async function look(principal, buckets, signal) {
  const member = encodeURIComponent(JSON.stringify(principal));
  const answers = await batch(
    buckets.flatMap((id) => [
      { path: path(id) },
      { path: `${list('groups', id)}?contains_members=${member}&_fields=id&_limit=${most}` },
      { path: `${list('collections', id)}?_fields=id&_limit=${most}` },
    ]),
    { signal },
  );
  const dataOf = (answer) => (answer.status === 200 ? answer.body.data : []);
  const groups = buckets.flatMap((bucket, i) => dataOf(answers[3 * i + 1]).map(({ id }) => ({ bucket, id })));
  const places = buckets.flatMap((bucket, i) => dataOf(answers[3 * i + 2]).map(({ id }) => [bucket, id]));
  const collections = places.length
    ? await batch(
        places.map((ids) => ({ path: path(...ids) })),
        { signal },
      )
    : [];
  const mine = new Set([principal, everyone, authenticated, ...groups.map(({ bucket, id }) => groupPath(bucket, id))]);
  const objects = [
    ...buckets.map((id, i) => ({ ids: [id], answer: answers[3 * i] })),
    ...places.map((ids, i) => ({ ids, answer: collections[i] })),
  ];
  return { groups, found: objects.flatMap(({ ids, answer }) => grants(ids, answer, mine)) };
}

/** @returns {Reach[]} */
function grants(ids, { status, body }, mine) {
  if (status !== 200) return [];
  return Object.entries(body.permissions ?? {}).flatMap(([permission, principals]) =>
    principals.filter((one) => mine.has(one)).map((as) => ({ ids, permission, as })),
  );
}

/** Says through whom somebody has a permission; '' if it is their own. */
export const because = (principal, as) => (as === principal ? '' : nameOfPrincipal(as));

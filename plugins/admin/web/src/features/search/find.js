// Finds collections by name at once, and records by their id in the collections of all listed buckets.
import { batch } from '../../api/client.js';
import { groupPath, parsePath, path } from '../../api/paths.js';
import { allOpened, buckets, recent } from '../../objects/buckets.js';
import { common, search as text } from '../../text.js';
import { href } from '../../ui/router.js';

/**
 * @typedef {object} Hit
 * @property {string} icon
 * @property {string} name
 * @property {string} where
 * @property {string} href
 */

const most = 12;
const shortest = 2; // characters: shorter ids are not searched for

/** Whether to look for this in the texts of records: it is long enough, and no URL. */
export const isText = (query) => query.trim().length >= shortest && !byUrl(query).length;

/** Leads to the search in the texts of all records. */
export const everywhere = (query) =>
  isText(query)
    ? [{ icon: 'search', name: text.everywhere(query.trim()), where: '', href: href(['search'], { q: query.trim() }) }]
    : [];

const collectionHit = (bucket, id) => ({ icon: 'list', name: id, where: bucket, href: href(['data', bucket, id]) });

/** @returns {Hit[]} screens, buckets and collections whose name contains all words */
export function byName(query, sections) {
  const words = query
    .toLowerCase()
    .split(/[\s/]+/)
    .filter(Boolean);
  if (!words.length) return recent.value.map((name) => collectionHit(...name.split('/')));
  const matches = (name) => words.every((word) => name.toLowerCase().includes(word));
  const hits = sections
    .filter(({ label }) => matches(label))
    .map(({ icon, label, name }) => ({ icon, name: label, where: text.screen, href: href([name]) }));
  for (const { id, collections, shared } of buckets.value ?? []) {
    if (matches(id) && !shared)
      hits.push({ icon: 'folder', name: id, where: common.kinds.bucket, href: href(['data', id]) });
    for (const collection of collections ?? [])
      if (matches(`${id}/${collection}`)) hits.push(collectionHit(id, collection));
  }
  return hits.slice(0, most);
}

/** The object that a pasted URL of the API refers to. */
export function byUrl(query) {
  const found = query.includes('/buckets/') && parsePath(query.trim());
  if (!found) return [];
  const { kind, ids, group } = found;
  const to = group ? [ids[0], '-', 'groups'] : ids;
  return [{ icon: 'link', name: group ?? ids.at(-1), where: common.kinds[kind], href: href(['data', ...to]) }];
}

/**
 * Looks for an object with this id in all known collections.
 * @param {string} id
 * @param {AbortSignal} signal
 * @yields {{hits: Hit[], done: number, all: number}} after each request
 */
export async function* byId(id, signal) {
  if (!/^[a-zA-Z0-9][\w-]*$/.test(id) || id.length < shortest) return;
  const places = (await allOpened()).flatMap(({ id: bucket, collections, shared }) => [
    ...(shared ? [] : [{ bucket, path: groupPath(bucket, id) }]),
    ...collections.map((collection) => ({ bucket, collection, path: path(bucket, collection, id) })),
  ]);
  const step = 25;
  for (let from = 0; from < places.length; from += step) {
    const some = places.slice(from, from + step);
    const answers = await batch(
      some.map((place) => ({ path: `${place.path}?_fields=id` })),
      { signal },
    );
    const there = some.filter((_, i) => answers[i].status === 200);
    yield {
      hits: there.map((place) => idHit(id, place)),
      done: Math.min(from + step, places.length),
      all: places.length,
    };
  }
}

function idHit(id, { bucket, collection }) {
  if (!collection)
    return {
      icon: 'users',
      name: id,
      where: `${common.kinds.group} · ${bucket}`,
      href: href(['data', bucket, '-', 'groups']),
    };
  return { icon: 'code', name: id, where: `${bucket} / ${collection}`, href: href(['data', bucket, collection, id]) };
}

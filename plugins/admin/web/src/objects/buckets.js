// The buckets and collections that the user can see.
import { signal } from '@preact/signals';
import { batch, get } from '../api/client.js';
import { list } from '../api/paths.js';
import { can } from '../api/service.js';
import { kept } from '../ui/kept.js';

const page = 100;
const opened = 25; // buckets whose collections are read at once

/**
 * @typedef {object} Bucket
 * @property {string} id
 * @property {string[] | null} collections null: not read yet
 * @property {boolean} [more] there are more
 * @property {boolean} [shared] the user can see only these collections of it
 */

/** @type {import('@preact/signals').Signal<Bucket[] | null>} null: still loading */
export const buckets = signal(null);

/** The path of the next page of buckets. */
export const nextBuckets = signal(null);

export const failure = signal(null);

/** 'shop/orders' */
export const pins = kept('pins', []);
export const recent = kept('recent', []);

/** Remembers that the user has opened a collection. */
export function visited(bucket, collection) {
  const name = `${bucket}/${collection}`;
  if (recent.value[0] !== name) recent.value = [name, ...recent.value.filter((other) => other !== name)].slice(0, 10);
}

export function togglePin(name) {
  pins.value = pins.value.includes(name) ? pins.value.filter((pin) => pin !== name) : [...pins.value, name].sort();
}

/** Reads the tree again. */
export async function loadBuckets() {
  try {
    // A user who can neither see nor create a bucket may still have collections.
    const none = (error) => (error.status === 403 ? { json: { data: [] }, next: null } : Promise.reject(error));
    const { json, next } = await get(`/buckets?_limit=${page}&_sort=id&_fields=id`).catch(none);
    const found = await withCollections(json.data.map(({ id }) => id));
    nextBuckets.value = next;
    buckets.value = [...found, ...(await sharedBelow(found))];
    failure.value = null;
  } catch (error) {
    failure.value = error;
  }
}

export async function moreBuckets() {
  const { json, next } = await get(nextBuckets.value);
  nextBuckets.value = next;
  const known = new Set(buckets.value.map(({ id }) => id));
  const more = json.data.filter(({ id }) => !known.has(id));
  buckets.value = [...buckets.value, ...more.map(({ id }) => ({ id, collections: null }))];
}

/** Adds buckets with this text in their id, if not all buckets have been read yet. */
export async function findBuckets(text) {
  if (!nextBuckets.value) return;
  const like = encodeURIComponent(JSON.stringify(text)); // 2024 would be a number
  const { json } = await get(`/buckets?like_id=${like}&_limit=${opened}&_sort=id&_fields=id`);
  const known = new Set(buckets.value.map(({ id }) => id));
  const found = await withCollections(json.data.map(({ id }) => id).filter((id) => !known.has(id)));
  buckets.value = [...buckets.value, ...found];
}

const query = `?_limit=${page}&_sort=id&_fields=id`;

/** Reads the collections of the first buckets in one request. Those of the others are read on demand. */
async function withCollections(ids) {
  const first = ids.slice(0, opened);
  const answers = first.length ? await batch(first.map((id) => ({ path: list('collections', id) + query }))) : [];
  return ids.map((id, i) => ({ id, ...collectionsOf(answers[i]) }));
}

/** Returns the buckets that are listed, all with their collections. It leaves the tree as it is. */
export async function allOpened() {
  const listed = buckets.value ?? [];
  const all = listed.filter(({ collections }) => collections);
  const closed = listed.filter(({ collections }) => !collections).map(({ id }) => id);
  while (closed.length) all.push(...(await withCollections(closed.splice(0, opened))));
  return all;
}

function collectionsOf(answer) {
  if (!answer) return { collections: null };
  const data = answer.status === 200 ? answer.body.data : [];
  return { collections: data.map(({ id }) => id), more: data.length === page };
}

export async function openBucket(id) {
  const { json } = await get(list('collections', id) + query);
  const found = collectionsOf({ status: 200, body: json });
  buckets.value = buckets.value.map((bucket) => (bucket.id === id ? { ...bucket, ...found } : bucket));
}

/** Returns shared collections in buckets that the user cannot read. */
async function sharedBelow(seen) {
  if (!can('permissions_endpoint')) return [];
  const { json } = await get('/permissions?in_resource_name=collection&_limit=1000').catch(() => ({
    json: { data: [] },
  }));
  const known = new Set(seen.map(({ id }) => id));
  const shared = new Map();
  for (const { bucket_id: bucket, collection_id: collection } of json.data) {
    if (!known.has(bucket)) shared.set(bucket, [...(shared.get(bucket) ?? []), collection]);
  }
  return [...shared].sort().map(([id, collections]) => ({ id, collections: collections.sort(), shared: true }));
}

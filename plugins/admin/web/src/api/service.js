// What the server supports.
import { computed, signal } from '@preact/signals';
import { get, service as known } from './client.js';

/** The answer of GET /v1/; null before it has arrived. */
export const hello = signal(null);

/** @param {string} name such as 'history' or 'schema' */
export const can = (name) => Boolean(hello.value?.capabilities?.[name]);

/** Returns how the signer publishes a collection, if it does. */
export function publishing(bucket, id, signer = hello.value?.capabilities?.signer) {
  const find = (id) => signer?.resources.find(({ source }) => source.bucket === bucket && source.collection === id);
  return find(id) ?? find(null);
}

export const readonly = computed(() => Boolean(hello.value?.settings?.readonly));

/** Requests GET /v1/. The answer also has the user if the credentials are right. */
export async function greet(authorization) {
  const { json } = await get('/', { authorization, once: Boolean(authorization) });
  known.batch = json.settings?.batch_max_requests || 25;
  hello.value = json;
  return json;
}

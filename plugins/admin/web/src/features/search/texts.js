// Finds records by words in them, in all collections.
import { parse } from '../../api/json.js';
import { stream } from '../../api/stream.js';

/**
 * @typedef {object} TextHit
 * @property {string} id
 * @property {number} last_modified
 * @property {string} bucket_id
 * @property {string} collection_id
 * @property {string} uri
 * @property {{field: string, text: string[]}[]} matches every second piece of a text is a match
 */

/**
 * Searches for some seconds.
 * @param {string} query
 * @param {string | undefined} from where to go on: the next of the last end
 * @param {AbortSignal} signal
 * @yields {{hits: TextHit[], end?: {searched: number, next?: string}}} hits when they are found, and the end
 */
export async function* byText(query, from, signal) {
  const asked = new URLSearchParams({ q: query, ...(from && { _token: from }) });
  for await (const { parts: lines } of stream(`/__search__?${asked}`, '\n', { signal })) {
    const hits = lines.filter((line) => /^,?{"id"/.test(line)).map((line) => parse(line.replace(/^,/, '')));
    const last = lines.find((line) => line.startsWith(']'));
    yield { hits, end: last && parse(`{"data":[${last}`) };
    if (last) return;
  }
}

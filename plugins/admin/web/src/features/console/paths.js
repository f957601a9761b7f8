// The paths and methods of the API, as the server describes them.
import { get } from '../../api/client.js';

/** @returns {Promise<string[]>} paths, in which names in braces have to be replaced */
export async function apiPaths() {
  const { json } = await get('/__api__');
  return Object.keys(json.paths).sort();
}

// What users type in the console.

const longest = 10_000; // characters of a body that is kept
const secretHeader = /^(authorization|cookie|proxy-authorization)$/i;
const secretText = /password|secret|token/i;

/**
 * @typedef {object} Typed a request as the user typed it
 * @property {string} method
 * @property {string} path
 * @property {string} headers one in each line
 * @property {string} body
 */

/**
 * Returns a request without what nobody else may see.
 * @param {Typed} request
 * @returns {Typed}
 */
export function withoutSecrets({ method, path, headers, body }) {
  const [place, query = ''] = path.split(/\?(.*)/s);
  const kept = new URLSearchParams(query);
  kept.delete('_ticket'); // of a stream
  return {
    method,
    path: query.includes('_ticket') ? `${place}?${kept}` : path,
    headers: headers
      .split('\n')
      .filter((line) => !secretHeader.test(line.split(':')[0].trim()))
      .join('\n'),
    body: secretText.test(body) || body.length > longest ? '' : body,
  };
}

/**
 * Reads headers that a user typed.
 * @returns {{headers: Record<string, string>, wrong: string | undefined}} wrong: a line that is no header
 */
export function readHeaders(typed) {
  const lines = typed.split('\n').filter((line) => line.trim());
  const wrong = lines.find((line) => !/^[\w!#$%&'*+.^`|~-]+\s*:/.test(line.trim()));
  const pairs = lines.filter((line) => line !== wrong).map((line) => line.trim().split(/\s*:\s*(.*)/s));
  return { headers: Object.fromEntries(pairs.map(([name, value]) => [name, value])), wrong };
}

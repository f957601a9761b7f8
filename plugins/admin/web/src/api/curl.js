// Writes a request as a curl command. It has a variable instead of the credentials.
import { origin } from './client.js';
import { stringify } from './json.js';

const quote = (text) => `'${text.replaceAll("'", `'\\''`)}'`;

/** The command that sets TOKEN for the others. curl asks for the password. */
export const tokenLine = (account = 'NAME') =>
  `TOKEN=$(curl -s -u ${quote(account)} -X POST ${quote(`${origin}/sessions?short=true`)} | sed 's/.*"token":"\\([^"]*\\)".*/\\1/')`;

/**
 * @param {string} method
 * @param {string} path
 * @param {any} [body]
 * @param {Record<string, string>} [headers]
 */
export function curl(method, path, body, headers = {}) {
  const parts = ['curl', '-H "Authorization: Bearer $TOKEN"'];
  if (method !== 'GET') parts.push(`-X ${method}`);
  for (const [name, value] of Object.entries(headers)) parts.push(`-H ${quote(`${name}: ${value}`)}`);
  parts.push(quote(origin + path));
  if (body !== undefined) parts.push(`-H 'Content-Type: application/json' -d ${quote(stringify(body))}`);
  return parts.filter(Boolean).join(' ');
}

// Writes a request in the languages of the official clients. $TOKEN is in the place of the credentials.
import { origin } from './client.js';
import { curl } from './curl.js';
import { stringify } from './json.js';

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path below /v1
 * @property {any} [body]
 * @property {Record<string, string>} [headers]
 * @property {boolean} [stream] the answer does not end
 */

const indent = (text, by) => text.replaceAll('\n', `\n${' '.repeat(by)}`);

/** @param {Request} request */
const fetched = ({ method, path, body, headers = {} }) => {
  const all = { Authorization: 'Bearer $TOKEN', ...headers };
  if (body !== undefined) all['Content-Type'] ??= 'application/json';
  const lines = [`method: ${stringify(method)}`, `headers: ${stringify(all)}`];
  if (body !== undefined) lines.push(`body: JSON.stringify(${indent(stringify(body, 2), 2)})`);
  return `const response = await fetch(${stringify(origin + path)}, {
  ${lines.join(',\n  ')},
});
console.log(response.status, await response.text());
`;
};

/** @param {Request} request */
const quinto = ({ method, path, body, headers }) => {
  const parts = [stringify(method), stringify(path)];
  if (body !== undefined || headers) parts.push(stringify(body, 2) ?? 'undefined');
  if (headers) parts.push(stringify(headers));
  return `import { connect } from "quinto";

const q = connect(${stringify(origin.replace(/\/v1$/, ''))});
await q.signInWithToken("$TOKEN");
console.log(await q.request(${parts.join(', ')}));
`;
};

/** @param {Request} request */
const kintoJs = ({ method, path, body, headers }) => {
  const all = { Authorization: 'Bearer $TOKEN', ...headers }; // execute() does not add those of the client
  const parts = [`method: ${stringify(method)}`, `path: ${stringify(path)}`, `headers: ${stringify(all)}`];
  if (body !== undefined) parts.push(`body: ${indent(stringify(body, 2), 2)}`);
  return `import Kinto from "kinto";

const { api } = new Kinto({ remote: ${stringify(origin)} });
console.log(await api.execute({
  ${parts.join(',\n  ')},
}));
`;
};

/** @param {Request} request */
const kintoPy = ({ method, path, body, headers }) => {
  const parts = [stringify(method.toLowerCase()), stringify(path)];
  // JSON in a text, because Python writes true, false and null in another way.
  if (body !== undefined) parts.push(`payload=json.loads(${stringify(stringify(body))})`);
  if (headers) parts.push(`headers=${stringify(headers)}`);
  return `import json
from kinto_http import BearerTokenAuth, Client

client = Client(server_url=${stringify(origin)}, auth=BearerTokenAuth("$TOKEN"))
body, headers = client.session.request(${parts.join(', ')})
print(json.dumps(body, indent=2))
`;
};

/** @type {Record<string, (request: Request) => string>} */
export const snippets = {
  curl: ({ method, path, body, headers, stream }) => {
    const line = curl(method, path, body, headers);
    return stream ? line.replace('curl', 'curl -N') : line;
  },
  quinto,
  'kinto.js': kintoJs,
  'kinto-http.py': kintoPy,
  fetch: fetched,
};

// Users, groups, and the permissions that they can have.
import { get } from '../api/client.js';
import { parsePath } from '../api/paths.js';
import { can } from '../api/service.js';
import { nameOf } from '../api/session.js';
import { access as text } from '../text.js';

export const everyone = 'system.Everyone';
export const authenticated = 'system.Authenticated';

/** The name of a principal for users: 'bob', 'group support', 'everybody'. */
export function nameOfPrincipal(principal) {
  if (principal === everyone) return text.everyone;
  if (principal === authenticated) return text.authenticated;
  const group = principal.startsWith('/') && parsePath(principal);
  return group?.group ? text.group(group.group) : nameOf(principal);
}

/** Returns the principal for a typed name. */
export const principalOf = (typed) =>
  /[:/]|^system\./.test(typed) || !typed || !can('accounts') ? typed : `account:${typed}`;

/** The permissions of each kind of object. */
export const permissionsOf = {
  bucket: ['read', 'write', 'collection:create', 'group:create'],
  group: ['read', 'write'],
  collection: ['read', 'write', 'record:create', 'record:write'],
  record: ['read', 'write'],
};

/**
 * @typedef {object} Reason why somebody has a permission
 * @property {string} as the principal that has it
 * @property {string} permission
 * @property {string} [uri] of the object that gives it
 * @property {string} [setting] that gives it
 */

/**
 * @typedef {object} Explained
 * @property {string} permission
 * @property {Reason[]} because
 * @property {string[]} [hidden] what else counts, but the user cannot see: URIs, and 'settings'
 * @property {boolean} [more]
 */

/**
 * Asks the server who has access to an object, and why.
 * @param {string} uri
 * @param {string} [principal] only about this one
 * @returns {Promise<Explained[]>}
 */
export async function explain(uri, principal, signal) {
  const query = new URLSearchParams(principal ? { uri, principal } : { uri });
  return (await get(`/__access__?${query}`, { signal })).json;
}

const depth = ({ uri }) => (uri ? uri.split('/').length : 0);

/**
 * All that gives access, each once: first what the object gives itself, and the settings last.
 * @param {Explained[]} all
 * @returns {Reason[]}
 */
export function grantsOf(all) {
  const found = new Map();
  for (const { because } of all) {
    for (const one of because) found.set([one.as, one.permission, one.uri, one.setting].join('\n'), one);
  }
  return [...found.values()].sort((a, b) => depth(b) - depth(a));
}

/** Whether the user would lose the right to write if this grant were taken away. */
export function isLastWrite(all, grant, principals) {
  const mine = grantsOf(all).filter((one) => one.permission === 'write' && principals.includes(one.as));
  return mine.length === 1 && mine[0].as === grant.as && mine[0].uri === grant.uri && grant.permission === 'write';
}

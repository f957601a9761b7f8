// Gives and takes permissions, one principal at a time: so two people who share at once do not undo
// each other's changes.
import { batch, get, request } from '../../api/client.js';
import { list } from '../../api/paths.js';
import { hello } from '../../api/service.js';
import { session } from '../../api/session.js';
import { authenticated, everyone, isLastWrite, nameOfPrincipal } from '../../objects/principals.js';
import { access as text, common } from '../../text.js';
import { ask } from '../../ui/dialog.jsx';
import { nameOfObject } from './place.js';

const headers = { 'Content-Type': 'application/json-patch+json' };

/**
 * @param {string} path of the object
 * @param {'add' | 'remove'} op
 * @param {import('../../objects/principals.js').Reason} grant
 */
export async function patch(path, op, { as, permission }) {
  const body = [{ op, path: `/permissions/${permission}/${as.replaceAll('~', '~0').replaceAll('/', '~1')}` }];
  try {
    await request('PATCH', path, { body, headers });
  } catch (error) {
    if (op === 'add' || error.status !== 400) throw error;
    // Who can write an object only by a permission above it cannot name what is in its permissions.
    // The server adds everybody who changes it, so the second change can.
    const changes = [[], body].map((one) => ({ method: 'PATCH', path, headers, body: one }));
    await batch(changes, { more: { transaction: true } });
  }
}

const isAdmin = () => Boolean(session.value?.administrator);

/** Whether the server lets users take their own write permission away. Usually a change gives it back. */
export const canLeave = () => !hello.value?.settings?.explicit_permissions || isAdmin();

/** Whether there is no such account. Only those who may read all accounts are told. */
const isUnknown = (principal) =>
  principal.startsWith('account:') &&
  get(`/accounts/${encodeURIComponent(principal.replace('account:', ''))}`).then(
    () => false,
    ({ status }) => status === 404,
  );

const shown = 5;

/** Names the collections of a bucket. */
async function collectionsOf(bucket) {
  const { json } = await get(`${list('collections', bucket)}?_limit=${shown + 1}&_sort=id&_fields=id`);
  const ids = json.data.map(({ id }) => id);
  return text.below(ids.slice(0, shown), ids.length > shown);
}

/**
 * Asks for confirmation if a change concerns everybody, a whole bucket or an unknown name, or if the
 * user would lose the right to write.
 * @param {{uri: string, kind: string}} place
 * @param {import('../../objects/principals.js').Explained[]} all
 */
export async function agreed(place, all, op, grant) {
  const name = nameOfPrincipal(grant.as);
  const object = nameOfObject(place.uri);
  const principals = session.value?.principals ?? [];
  const lost = op === 'remove' && canLeave() && !isAdmin() && isLastWrite(all, grant, principals);
  const open = op === 'add' && [everyone, authenticated].includes(grant.as);
  const unknown = op === 'add' && (await isUnknown(grant.as));
  if (!lost && !open && !unknown && place.kind !== 'bucket') return true;
  return ask({
    title: lost ? text.removeOwn : op === 'add' ? text.shareTitle(name) : text.removeTitle(name),
    text: [
      unknown && text.noAccount(name),
      lost && text.removeOwnText(object),
      open &&
        text.shareAll(
          name,
          text.permissions[grant.permission],
          object,
          grant.permission.endsWith(':create'),
          ['bucket', 'collection'].includes(place.kind),
        ),
      place.kind === 'bucket' && (await collectionsOf(place.uri.split('/')[2])),
    ]
      .filter(Boolean)
      .join(' '),
    action: op === 'add' ? text.share : common.removeAccess,
    danger: lost || (open && grant.permission !== 'read'),
  });
}

// The collections that the signer publishes, and what has changed in them.
import { get } from '../../api/client.js';
import { put, same } from '../../api/json.js';
import { groupPath, list, path } from '../../api/paths.js';
import { publishing } from '../../api/service.js';

/** Returns the signer's settings, and the user with his groups as they are now. */
const context = () => get('/').then(({ json }) => ({ user: json.user, signer: json.capabilities.signer }));

async function all(next) {
  let objects = [];
  while (next) {
    const page = await get(next);
    objects = objects.concat(page.json.data);
    next = page.next;
  }
  return objects;
}

/** Leaves out the version of the schema, as the signer does when it compares. */
const content = (data) => (Number.isInteger(data?.schema) ? put(data, 'schema') : data);

/** Makes an empty list of what is missing, or hidden from the user. */
const none = (error) => ([403, 404].includes(error.status) ? [] : Promise.reject(error));

/** Returns a collection with where it is published and what the user may do, if it is a source. */
function source(bucket, meta, { user, signer }) {
  const resource = publishing(bucket, meta.id, signer);
  const free = !(resource?.to_review_enabled ?? signer?.to_review_enabled);
  const is = (group) => user.principals.includes(groupPath(bucket, `${meta.id}-${group}`));
  const waits = meta.status === 'to-review';
  return (
    resource && {
      meta,
      waits,
      ids: [bucket, meta.id],
      to: [resource.destination.bucket, resource.destination.collection ?? meta.id],
      asks: !free && !waits && is('editors'),
      approves: free || (waits && is('reviewers') && meta.last_review_request_by !== user.id),
    }
  );
}

/** Returns the sources that the user sees. */
export async function sources() {
  const known = await context();
  const found = [];
  for (const bucket of new Set(known.signer?.resources.map(({ source }) => source.bucket))) {
    for (const meta of await all(list('collections', bucket)).catch(none)) found.push(source(bucket, meta, known));
  }
  return found.filter(Boolean);
}

/**
 * Returns a source with its changes. Every edit of a record changes the collection, and that is read
 * first. So an approval with its time as If-Match cannot publish what was not shown.
 */
export async function review(ids) {
  const { data, permissions } = (await get(path(...ids))).json;
  const one = source(ids[0], data, await context());
  if (!one) throw { status: 404, method: 'GET' };
  const byID = (records) => new Map(records.map(({ id, last_modified, ...data }) => [id, data]));
  const to = byID(await all(list('records', ...ids)));
  // An unreadable destination would hide deletions, so only one that was never signed may be missing.
  const from = byID(await all(list('records', ...one.to)).catch(one.meta.last_signature_date ? undefined : none));
  const changes = [...new Set([...to.keys(), ...from.keys()])]
    .map((id) => ({ id, from: from.get(id), to: to.get(id) }))
    .filter(({ from, to }) => !same(content(from), content(to)));
  return { ...one, changes, writes: Boolean(permissions.write) || one.asks || one.approves };
}

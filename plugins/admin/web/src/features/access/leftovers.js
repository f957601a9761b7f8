// The server gives write on an object to everybody who creates it. That stays when the
// permission on its collection or bucket is taken away, which few people expect.
import { batch, get, ifMatch } from '../../api/client.js';
import { list } from '../../api/paths.js';
import { can, hello } from '../../api/service.js';
import { nameOfPrincipal } from '../../objects/principals.js';
import { access as text } from '../../text.js';
import { ask } from '../../ui/dialog.jsx';
import { say } from '../../ui/toast.jsx';
import { start } from '../bulk/running.jsx';

const mostChanges = 10_000;

/** Whether writers keep what they have written in this place. */
export const keepsWriters = ({ kind }) =>
  ['bucket', 'collection'].includes(kind) && hello.value?.settings?.explicit_permissions;

/** Returns the objects that a user has written according to the history, and whether there are more. */
async function writtenBy(user, [bucket, collection]) {
  const query = new URLSearchParams({
    user_id: user,
    _fields: 'uri',
    _limit: 1000,
    ...(collection && { collection_id: collection }),
  });
  const uris = [];
  let next = `${list('history', bucket)}?${query}`;
  while (next && uris.length < mostChanges) {
    const page = await get(next);
    uris.push(...page.json.data.map(({ uri }) => uri));
    next = page.next;
  }
  return { uris: [...new Set(uris)], more: Boolean(next) };
}

const setWriters = (path, { data }, write) => ({
  id: data.id,
  path,
  method: 'PATCH',
  headers: ifMatch(data.last_modified),
  body: { permissions: { write } },
});

/** Offers to take write from a user on all that he has written in a bucket or a collection. */
export async function takeLeftovers(user, ids) {
  if (!can('history')) return;
  const { uris, more } = await writtenBy(user, ids);
  const objects = await batch(uris.map((path) => ({ path })));
  // An object does not show its permissions to those who may write it only from above.
  const access = await batch(uris.map((uri) => ({ path: `/__access__?${new URLSearchParams({ uri })}` })));
  const writes = objects.flatMap(({ status, body }, i) => {
    if (status !== 200 || access[i].status !== 200) return [];
    const { because, more: cut } = access[i].body.find(({ permission }) => permission === 'write');
    const writers = because.filter(({ uri }) => uri === uris[i]).map(({ as }) => as);
    if (cut || !writers.includes(user)) return [];
    const others = writers.filter((one) => one !== user);
    return { ...setWriters(uris[i], body, others), undo: (answer) => setWriters(uris[i], answer, writers) };
  });
  if (more) say(text.leftMore(mostChanges), { bad: true });
  const title = text.left(nameOfPrincipal(user), writes.length, ids.length > 1);
  if (writes.length && (await ask({ title, text: text.writersStay, action: text.takeToo })))
    await start(writes, 'edit');
}

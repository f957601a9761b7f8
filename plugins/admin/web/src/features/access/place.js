// Where access comes from: objects, and the settings of the server.
import { groupPath, parsePath, path } from '../../api/paths.js';
import { common } from '../../text.js';
import { href } from '../../ui/router.js';

/** The object whose access is shown: a bucket, a collection, a record, or a group of the bucket ids[0]. */
export function placeOf(ids, group) {
  const at = group ? groupPath(ids[0], group) : path(...ids);
  return {
    path: at,
    uri: decodeURIComponent(at),
    kind: group ? 'group' : ['bucket', 'collection', 'record'][ids.length - 1],
  };
}

/** The name of the object with a URI, such as 'bucket shop'. */
export function nameOfObject(uri) {
  const { kind, ids, group } = parsePath(uri) ?? {};
  return kind ? `${common.kinds[kind]} ${group ?? ids.at(-1)}` : uri;
}

/** The screen where the access to an object is changed. */
export function accessTo(uri) {
  const { kind, ids, group } = parsePath(uri) ?? {};
  if (kind === 'group') return href(['data', ids[0], '-', 'groups'], { group, tab: 'access' });
  return kind === 'record' ? href(['data', ...ids], { tab: 'access' }) : href(['data', ...ids, '-', 'access']);
}

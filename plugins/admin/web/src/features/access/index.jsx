// Shows who has access to an object and why, and lets the user change it.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { groupPath, list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { session } from '../../api/session.js';
import { explain, nameOfPrincipal } from '../../objects/principals.js';
import { access as text } from '../../text.js';
import { copy } from '../../ui/copy.jsx';
import { href } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';
import { agreed, patch } from './change.js';
import { Explain } from './explain.jsx';
import { Grants } from './grants.jsx';
import { keepsWriters, takeLeftovers } from './leftovers.js';
import { placeOf } from './place.js';
import { Share } from './share.jsx';

/** Reads who has access, which is null if the user cannot see it, and the groups of the bucket. */
async function read(uri, bucket) {
  const [all, groups] = await Promise.all([
    explain(uri).catch((error) => {
      if (error.status !== 403) throw error;
      return null;
    }),
    get(`${list('groups', bucket)}?_limit=1000&_sort=id`).then(
      ({ json }) =>
        json.data.map(({ id, members = [] }) => ({ id, members, uri: decodeURIComponent(groupPath(bucket, id)) })),
      () => [],
    ),
  ]);
  return { all, groups };
}

/** @param {{ids: string[], group?: string}} props ids: bucket, collection, record; group: one of the bucket */
export function Access({ ids, group }) {
  const place = placeOf(ids, group);
  const [state, setState] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = () => read(place.uri, ids[0]).then(setState, setFailure);
  useEffect(() => {
    setState(null);
    load();
  }, [place.uri]);
  if (failure) return <Failure error={failure} retry={() => (setFailure(null), load())} />;
  if (!state) return <Loading />;
  const { all, groups } = state;

  const apply = (op, grant) => patch(place.path, op, grant).finally(load);
  const change = async (op, grant) => {
    try {
      if (!(await agreed(place, all, op, grant))) return false;
      await apply(op, grant);
      const done = op === 'add' ? text.shared : text.taken;
      say(done(nameOfPrincipal(grant.as), text.permissions[grant.permission]), {
        undo: () => apply(op === 'add' ? 'remove' : 'add', grant),
        action: op === 'add' &&
          !group && { label: text.copyLink, act: () => copy(new URL(href(['data', ...ids]), location).href) },
      });
      if (
        op === 'remove' &&
        grant.permission === 'write' &&
        keepsWriters(place) &&
        !session.value.principals.includes(grant.as)
      )
        await takeLeftovers(grant.as, ids);
      return true;
    } catch (error) {
      say(error.message, { bad: true });
      return false;
    }
  };
  return (
    <div class="access">
      {!all && <p class="notice">{text.hidden}</p>}
      {all && <Grants uri={place.uri} all={all} groups={groups} onRemove={(grant) => change('remove', grant)} />}
      {all && !readonly.value && (
        <Share kind={place.kind} groups={groups} onShare={(as, permission) => change('add', { as, permission })} />
      )}
      <Explain key={place.uri} place={place} groups={groups} all={all} />
      {all && keepsWriters(place) && (
        <p class="dim">
          {text.notInside} {text.writersStay}
        </p>
      )}
    </div>
  );
}

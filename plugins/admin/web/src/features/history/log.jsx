// The history of a collection or a bucket.
import { useEffect, useRef, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { list, parsePath } from '../../api/paths.js';
import { can } from '../../api/service.js';
import { nameOf } from '../../api/session.js';
import { create, editable } from '../../objects/edit/save.js';
import { titleFields, titleIn } from '../../objects/list/columns.js';
import { quoted } from '../../objects/list/filters.js';
import { common, history as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Check } from '../../ui/field.jsx';
import { go, href, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Ago } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';
import { Actions } from './actions.jsx';
import { Off } from './off.jsx';

const page = 50;

/** Creates a deleted object again, with its permissions. */
async function bringBack(uri, bucket) {
  const { json } = await get(`${list('history', bucket)}?uri=${encodeURIComponent(uri)}&_limit=5`);
  const last = json.data.find(({ action }) => action !== 'delete');
  if (!last) throw new Error(text.noVersion);
  const { data, permissions } = last.target;
  await create(uri, editable(uri, data), permissions);
}

/** @param {{bucket: string, collection?: string, meta?: any}} props */
export function Log({ bucket, collection, meta }) {
  const deleted = route.value.query.get('deleted') === 'true';
  const [entries, setEntries] = useState(null);
  const [next, setNext] = useState(null);
  const [failure, setFailure] = useState(null);
  const titles = titleFields(meta);
  const { by = '', day = '' } = Object.fromEntries(route.value.query);
  const query = new URLSearchParams({
    _limit: page,
    _fields: ['action,uri,user_id', ...titles.map((field) => quoted(`target.data.${field}`))].join(),
  });
  if (collection) query.set('collection_id', collection);
  if (deleted) query.set('action', 'delete');
  if (by) query.set('like_user_id', `*${by}*`);
  const midnight = new Date(`${day}T00:00`);
  if (midnight > 0) {
    query.set('min_last_modified', midnight.getTime());
    query.set('lt_last_modified', midnight.setHours(24));
  }
  const first = `${list('history', bucket)}?${query}`;
  const asked = useRef();
  const load = async (url, before = []) => {
    setFailure(null);
    asked.current = url;
    try {
      const answer = await get(url);
      if (asked.current !== url) return; // the filter has changed
      setEntries([...before, ...answer.json.data]);
      setNext(answer.next);
    } catch (error) {
      setFailure(error);
    }
  };
  const reload = () => load(first);
  useEffect(() => {
    setEntries(null);
    if (can('history')) load(first);
  }, [first]);
  if (!can('history')) return <Off />;
  if (failure) return <Failure error={failure} retry={reload} />;

  const restore = async (uri) => {
    try {
      await bringBack(uri, bucket);
      const { ids, kind } = parsePath(uri);
      say(text.back, kind === 'group' ? {} : { action: { label: text.show, act: () => go(href(['data', ...ids])) } });
    } catch (error) {
      say(error.status === 412 ? text.thereAgain : error.message, { bad: true });
    }
  };
  return (
    <div class="log">
      <Actions ids={collection ? [bucket, collection] : [bucket]} entries={entries ?? []} onChange={reload} />
      <div class="row actions">
        <Only name="by" type="search" label={text.person} />
        <Only name="day" type="date" label={text.day} />
        <Check
          label={text.onlyDeleted}
          checked={deleted}
          onChange={() => go(withQuery({ deleted: deleted ? undefined : 'true' }))}
        />
      </div>
      {!entries && <Loading />}
      {entries?.length === 0 && <Empty icon="history" title={deleted ? text.noneDeleted : text.none} />}
      <ul class="changes">
        {entries?.map((entry) => (
          <Entry key={entry.id} entry={entry} titles={titles} onRestore={restore} inBucket={!collection} />
        ))}
      </ul>
      {next && <Button onClick={() => load(next, entries)}>{text.older}</Button>}
    </div>
  );
}

/** A filter. It counts once the user has finished it, because the server may have to read the whole history. */
const Only = ({ name, type, label }) => (
  <label class="row">
    {label}
    <input
      class="input"
      type={type}
      defaultValue={route.value.query.get(name) ?? ''}
      onChange={(event) => go(withQuery({ [name]: event.target.value.trim() }), { replace: true })}
    />
  </label>
);

function Entry({ titles, entry: { action, uri, target, user_id: user, last_modified: ms }, onRestore, inBucket }) {
  const { ids, kind, group } = parsePath(uri) ?? { ids: [] };
  const name =
    kind === 'record' ? (
      <bdi>{titleIn(target?.data, titles) ?? ids[2]}</bdi>
    ) : (
      text.itself(common.kinds[kind], group ?? ids.at(-1))
    );
  const to = kind === 'record' ? href(['data', ...ids], { tab: 'history' }) : href(['data', ...ids]);
  return (
    <li>
      <span class={`action ${action}`}>{text.actions[action]}</span>
      <span class="what">
        {action === 'delete' ? <span>{name}</span> : <a href={to}>{name}</a>}
        <span class="dim">
          {text.by(nameOf(user ?? text.nobody))}
          {kind === 'record' && inBucket ? ` · ${ids[1]}` : ''}
        </span>
      </span>
      <span class="row">
        {action === 'delete' && kind !== 'bucket' && (
          <Button kind="small" icon="undo" onClick={() => onRestore(uri)}>
            {text.bringBack}
          </Button>
        )}
        <span class="dim">
          <Ago ms={Number(ms)} />
        </span>
      </span>
    </li>
  );
}

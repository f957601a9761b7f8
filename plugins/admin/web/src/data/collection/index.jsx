// A collection, with its views as tabs.
import { useLayoutEffect } from 'preact/hooks';
import { useWebhooks } from '../../features/hooks/visible.js';
import { pins, togglePin, visited } from '../../objects/buckets.js';
import { load, shown } from '../../objects/collection.js';
import { collection as text, common, sections } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Head } from '../../ui/head.jsx';
import { lazy } from '../../ui/lazy.jsx';
import { href, route } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { Records } from '../records/index.jsx';

const Access = lazy(() => import('../../more.js'), 'Access');
const Indexes = lazy(() => import('../../more.js'), 'Indexes');
const Log = lazy(() => import('../../more.js'), 'Log');
const Past = lazy(() => import('../../more.js'), 'Past');
const Rules = lazy(() => import('../../more.js'), 'Rules');
const Schema = lazy(() => import('../../more.js'), 'Schema');
const Settings = lazy(() => import('../../more.js'), 'Settings');

const Webhooks = lazy(() => import('../../more.js'), 'Webhooks');

const views = ['records', 'schema', 'rules', 'indexes', 'access', 'history', 'webhooks', 'settings'];

export function Collection({ bucket, id }) {
  const ids = [bucket, id];
  const name = ids.join('/');
  useLayoutEffect(() => {
    load(bucket, id).then(() => shown.value?.data && visited(bucket, id));
  }, []);
  const [, , , mark, part] = route.value.path;
  const view = mark === '-' && part !== 'new' ? part : 'records';
  const webhooks = useWebhooks(ids);
  const seen = views.filter((one) => one !== 'webhooks' || webhooks || view === one);
  const tabs = seen.map((one) => ({
    label: common.tabs[one],
    href: href(one === 'records' ? ['data', ...ids] : ['data', ...ids, '-', one]),
    current: view === one,
  }));
  const at = Number(route.value.query.get('at')) || 0; // the history shows the collection at this time
  const pinned = pins.value.includes(name);
  return (
    <>
      <Head title={id} up={{ href: href(['data', bucket]), label: bucket }} tabs={tabs}>
        {shown.value?.data?.last_edit_date && <Button href={href(['reviews', ...ids])}>{sections.reviews}</Button>}
        <Button
          icon="star"
          kind={`quiet pin ${pinned ? 'on' : ''}`}
          only
          aria-pressed={pinned}
          onClick={() => togglePin(name)}
        >
          {pinned ? text.unpin : text.pin}
        </Button>
      </Head>
      {view === 'records' && <Shown ids={ids} name={name} />}
      {view === 'schema' && <Schema ids={ids} />}
      {view === 'rules' && <Rules ids={ids} />}
      {view === 'indexes' && <Indexes ids={ids} />}
      {view === 'access' && (
        <div class="page">
          <Access ids={ids} />
        </div>
      )}
      {view === 'history' && at > 0 && <Past ids={ids} at={at} />}
      {view === 'history' && !at && (
        <div class="page">
          <Log meta={shown.value?.data} bucket={bucket} collection={id} />
        </div>
      )}
      {view === 'webhooks' && <Webhooks ids={ids} />}
      {view === 'settings' && <Settings ids={ids} />}
    </>
  );
}

/** The records. Users who cannot read the collection itself still see the records that they can read. */
function Shown({ ids, name }) {
  const { key, data, failure } = shown.value ?? {};
  if (key !== name || (!data && !failure)) return <Loading />;
  if (failure && failure.status !== 403) return <Failure error={failure} retry={() => load(...ids)} />;
  return <Records ids={ids} meta={data ?? {}} />;
}

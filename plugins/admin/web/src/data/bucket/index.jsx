// A bucket: its collections, groups, access, history and settings.
import { useEffect, useState } from 'preact/hooks';
import { useWebhooks } from '../../features/hooks/visible.js';
import { bucket as text, common } from '../../text.js';
import { Head } from '../../ui/head.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { lazy } from '../../ui/lazy.jsx';
import { href, route } from '../../ui/router.js';
import { Make } from '../make.jsx';
import { Collections } from './collections.jsx';
import { Groups } from './groups.jsx';

const Access = lazy(() => import('../../more.js'), 'Access');
const Log = lazy(() => import('../../more.js'), 'Log');
const Settings = lazy(() => import('../../more.js'), 'Settings');

const Webhooks = lazy(() => import('../../more.js'), 'Webhooks');

const views = ['collections', 'groups', 'access', 'history', 'webhooks', 'settings'];

export function Bucket({ id }) {
  const view = route.value.path[3] ?? 'collections';
  const [making, setMaking] = useState(null);
  useEffect(() => setMaking(null), [view]);
  const webhooks = useWebhooks([id]);
  const seen = views.filter((name) => name !== 'webhooks' || webhooks || view === name);
  const tabs = seen.map((name) => ({
    label: common.tabs[name],
    href: href(name === 'collections' ? ['data', id] : ['data', id, '-', name]),
    current: view === name,
  }));
  const make = { collections: () => setMaking('collection'), groups: () => setMaking('group') }[view];
  useKeys({ n: () => make?.() });
  return (
    <>
      <Head title={id} up={{ href: '#/', label: text.up }} tabs={tabs} />
      {view === 'collections' && <Collections bucket={id} onNew={make} />}
      {view === 'groups' && <Groups bucket={id} onNew={make} />}
      {view === 'access' && (
        <div class="page">
          <Access ids={[id]} />
        </div>
      )}
      {view === 'history' && (
        <div class="page">
          <Log bucket={id} />
        </div>
      )}
      {view === 'webhooks' && <Webhooks ids={[id]} />}
      {view === 'settings' && <Settings ids={[id]} />}
      {making && <Make kind={making} ids={[id]} onClose={() => setMaking(null)} />}
    </>
  );
}

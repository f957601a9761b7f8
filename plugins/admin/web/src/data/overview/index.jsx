// The first screen: alarms, the user's collections, the newest changes, and the first steps on an empty server.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { curl } from '../../api/curl.js';
import { parsePath } from '../../api/paths.js';
import { session } from '../../api/session.js';
import { sees, mayOperate, troubled } from '../../features/cluster/rights.js';
import { alarm } from '../../features/hooks/state.js';
import { buckets, pins, recent } from '../../objects/buckets.js';
import { common, overview as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Head } from '../../ui/head.jsx';
import { Icon } from '../../ui/icon.jsx';
import { href } from '../../ui/router.js';
import { Empty, Loading } from '../../ui/states.jsx';
import { Ago } from '../../ui/time.jsx';

const shown = 12; // changes
const searched = 200; // revisions to search for them

/** Returns the newest changes that the user can see. */
async function newest() {
  const { json } = await get('/changes');
  const [revision] = String(json.next).split('-');
  let answer;
  // The feed says reset if the user's rights have changed since. A later start may get past that.
  for (let span = searched; span >= 1 && (!answer || answer.json.reset); span >>= 1)
    answer = await get(`/changes?_since_revision=${Math.max(0, Number(revision) - span)}&_limit=${searched}`);
  const seen = new Set();
  return answer.json.data
    .toReversed()
    .filter(({ uri }) => parsePath(uri ?? '') && !seen.has(uri) && seen.add(uri))
    .slice(0, shown);
}

export function Overview({ onNew }) {
  const empty = buckets.value?.length === 0;
  const places = [...new Set([...pins.value, ...recent.value])].slice(0, 8);
  return (
    <>
      <Head title={text.title} />
      {sees.value && troubled.value && <Alarm section="cluster" />}
      {alarm() && <Alarm section="hooks" />}
      <div class="overview">
        {mayOperate.value && <Exposure />}
        {!buckets.value && <Loading />}
        {empty && <FirstSteps onNew={onNew} />}
        {!empty && places.length > 0 && (
          <section aria-labelledby="places">
            <h2 id="places">{text.places}</h2>
            <ul class="places">
              {places.map((name) => (
                <li key={name}>
                  <a href={href(['data', ...name.split('/')])}>
                    <Icon name={pins.value.includes(name) ? 'star' : 'list'} />
                    <span>
                      <b>{name.split('/')[1]}</b>
                      <span class="dim">{name.split('/')[0]}</span>
                    </span>
                  </a>
                </li>
              ))}
            </ul>
          </section>
        )}
        {buckets.value && !empty && <Changes />}
      </div>
    </>
  );
}

const Alarm = ({ section }) => (
  <a class="notice" href={href([section])}>
    <Icon name="warning" />
    {text.alarms[section]}
  </a>
);

/** What strangers can do on any of the nodes. Nodes that only their own machine can reach say nothing. */
function Exposure() {
  const [lines, setLines] = useState([]);
  useEffect(() => {
    get('/__settings__').then(
      ({ json }) => setLines([...new Set(json.nodes.flatMap(({ exposure = [] }) => exposure))]),
      () => {}, // the section Settings says why
    );
  }, []);
  if (!lines.length) return null;
  return (
    <section aria-labelledby="exposure">
      <h2 id="exposure">{text.exposure}</h2>
      {lines.map((line) => (
        <p class="notice" key={line}>
          <Icon name="warning" />
          {line[0].toUpperCase() + line.slice(1)}
        </p>
      ))}
    </section>
  );
}

function FirstSteps({ onNew }) {
  return (
    <Empty icon="data" title={session.value?.administrator ? text.empty : text.unshared}>
      <p>{text.emptyText}</p>
      <Button kind="main" icon="plus" onClick={onNew}>
        {text.first}
      </Button>
      <p>{text.orCurl}</p>
      <Line label={text.orCurl}>{curl('PUT', '/buckets/blog')}</Line>
    </Empty>
  );
}

function Changes() {
  const [changes, setChanges] = useState(null);
  useEffect(() => {
    newest().then(setChanges, () => setChanges([]));
  }, []);
  if (!changes) return <Loading />;
  if (!changes.length) return null;
  return (
    <section aria-labelledby="changes">
      <h2 id="changes">{text.changes}</h2>
      <ul class="changes">
        {changes.map(({ uri, action, data }) => {
          const { kind, ids, group } = parsePath(uri);
          const to = kind === 'group' ? ['data', ids[0], '-', 'groups'] : ['data', ...ids];
          const name = group ?? ids.at(-1);
          return (
            <li key={uri}>
              <span class={`action ${action}`}>{text.actions[action] ?? action}</span>
              <span class="what">
                {action === 'delete' ? <span>{name}</span> : <a href={href(to)}>{name}</a>}
                <span class="dim">
                  {common.kinds[kind]}
                  {ids.length > 1 || group ? ` ${text.in} ${ids.slice(0, group ? 1 : -1).join(' / ')}` : ''}
                </span>
              </span>
              <span class="dim">{data?.last_modified && <Ago ms={Number(data.last_modified)} />}</span>
            </li>
          );
        })}
      </ul>
    </section>
  );
}

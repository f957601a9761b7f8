// The section Settings: what counts on which node, and where it comes from.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { nodeSettings as text } from '../../text.js';
import { Head } from '../../ui/head.jsx';
import { fits, Pick, Words } from '../../ui/narrow.jsx';
import { route } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Silent } from '../cluster/silent.jsx';
import { CopyAs } from '../console/copyas.jsx';

const path = '/__settings__';

/** Returns a row for each setting, with each of its values once. What differs from the leader comes first. */
function rowsOf(nodes) {
  const all = Map.groupBy(
    nodes.flatMap(({ name: node, settings }) => settings.map((one) => ({ ...one, node }))),
    ({ name }) => name,
  );
  return [...all]
    .map(([name, found]) => ({
      ...found[0],
      given: found.some(({ source }) => source !== 'default'),
      differs: nodes.filter(({ differ }) => differ?.includes(name)).map((node) => node.name),
      values: [...Map.groupBy(found, ({ value, hidden, source }) => `${source} ${hidden} ${value}`).values()],
    }))
    .sort((a, b) => b.differs.length - a.differs.length);
}

export function NodeSettings() {
  const [answer, setAnswer] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = () => void get(path).then(({ json }) => setAnswer(json), setFailure);
  useEffect(load, []);
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title}>
        <CopyAs request={{ method: 'GET', path }} />
      </Head>
      {!answer && (failure ? <Failure error={failure} retry={load} /> : <Loading />)}
      {answer && <Silent nodes={answer.nodes} />}
      {answer && <List nodes={answer.nodes.filter(({ settings }) => settings)} />}
    </main>
  );
}

function List({ nodes }) {
  const { query } = route.value;
  const rows = rowsOf(nodes).filter(
    ({ name, doc = '', given }) => (given || query.has('show') || query.has('q')) && fits(`kinto.${name} ${doc}`),
  );
  return (
    <>
      <div class="narrow">
        <Words label={text.find} />
        {!query.has('q') && <Pick name="show" label={text.show} choices={Object.entries(text.choices)} />}
      </div>
      <div class="page node-settings" role="region" aria-label={text.title} tabindex="0">
        <p class="dim">{text.help([...new Set(nodes.map(({ file }) => file).filter(Boolean))])}</p>
        {!rows.length && <Empty icon="search" title={text.none} />}
        <dl>
          {rows.map((row) => (
            <Setting key={row.name} {...row} nodes={nodes.length} />
          ))}
        </dl>
      </div>
    </>
  );
}

function Setting({ name, doc, ignored, differs, values, nodes }) {
  return (
    <div>
      <dt>
        <code>{name}</code>
        {doc && <p class="dim">{doc.replace(/\[(.*?)\]\(.*?\)|`/g, '$1')}</p>}
      </dt>
      <dd>
        {values.map((same) => {
          const [{ node, value, hidden, source }] = same;
          return (
            <p key={node}>
              {same.length < nodes && <b>{same.map((one) => one.node).join(', ')}: </b>}
              {value ? <code>{value}</code> : <i>{hidden ? text.hidden : text.empty}</i>}{' '}
              <span class="dim">{text.sources[source]}</span>
            </p>
          );
        })}
        {differs.length > 0 && <p class="bad">{text.differs(differs)}</p>}
        {ignored && <p class="warn">{text.ignored}</p>}
      </dd>
    </div>
  );
}

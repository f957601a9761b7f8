// The section Log: the newest lines of all nodes, the newest first.
import { useRef, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { log as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Head } from '../../ui/head.jsx';
import { fits, Pick, Words } from '../../ui/narrow.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { route } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { moment } from '../../ui/time.jsx';
import { Silent } from '../cluster/silent.jsx';
import { CopyAs } from '../console/copyas.jsx';

const path = '/__log__';
const kept = 1000; // lines of each node
const step = 200; // lines to draw
const levels = ['debug', 'info', 'warn', 'error'];

/** Returns the nodes with their lines, and asks for newer ones unless it is paused. */
function useLog(paused) {
  const [nodes, setNodes] = useState(null);
  const [failure, setFailure] = useState(null);
  const since = useRef('');
  const waits = useRef();
  waits.current = paused;
  useRepeated(async () => {
    if (waits.current) return;
    try {
      const { json } = await get(`${path}?_since=${encodeURIComponent(since.current)}`);
      if (waits.current) return;
      since.current = json.next;
      setNodes((old) =>
        json.nodes.map(({ name, error, lines = [] }) => {
          const before = old?.find((node) => node.name === name)?.lines ?? [];
          const added = lines.map((line) => ({ ...line, time: Number(line.time), node: name }));
          return { name, error, lines: [...before, ...added].slice(-kept) };
        }),
      );
      setFailure(null);
    } catch (error) {
      setFailure(error);
    }
  });
  return { nodes, failure };
}

export function NodeLog() {
  const [paused, setPaused] = useState(false);
  const { nodes, failure } = useLog(paused);
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title}>
        {nodes && <Button onClick={() => setPaused(!paused)}>{paused ? text.resume : text.pause}</Button>}
        <CopyAs request={{ method: 'GET', path }} />
      </Head>
      {!nodes && (failure ? <Failure error={failure} /> : <Loading />)}
      {nodes && failure && <p class="notice bad">{failure.message}</p>}
      {nodes && <Lines nodes={nodes} />}
    </main>
  );
}

function Lines({ nodes }) {
  const [most, setMost] = useState(step);
  const { query } = route.value;
  const many = nodes.length > 1;
  const lines = nodes
    .filter(({ name }) => name === (query.get('node') ?? name))
    .flatMap((node) => node.lines)
    .filter((line) => levels.indexOf(line.level) >= levels.indexOf(query.get('level')) && fits(line.text))
    .sort((a, b) => b.time - a.time);
  return (
    <>
      <Silent nodes={nodes} />
      <div class="narrow">
        <Words label={text.find} />
        <Pick name="level" label={text.level} choices={Object.entries(text.levels)} />
        {many && (
          <Pick name="node" label={text.node} choices={[['', text.all], ...nodes.map(({ name }) => [name, name])]} />
        )}
      </div>
      <div class="page node-log" role="region" aria-label={text.title} tabindex="0">
        <p class="dim">{text.help}</p>
        {!lines.length && <Empty title={text.none} />}
        <ol>
          {lines.slice(0, most).map(({ node, time, level, text: line }) => (
            <li key={node + time}>
              <span class="dim">{moment(time / 1000)}</span>
              {many && <span>{node}</span>}
              <b class={{ warn: 'warn', error: 'bad' }[level] ?? 'dim'}>{level}</b>
              <code>{line}</code>
            </li>
          ))}
        </ol>
        {lines.length > most && <Button onClick={() => setMost(most + step)}>{text.older}</Button>}
      </div>
    </>
  );
}

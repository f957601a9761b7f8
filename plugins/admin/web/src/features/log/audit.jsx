// The section Audit: a search in the audit logs of all nodes, the newest event first.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { audit as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Head } from '../../ui/head.jsx';
import { bound, Pick, Words } from '../../ui/narrow.jsx';
import { href, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { moment } from '../../ui/time.jsx';
import { CopyAs } from '../console/copyas.jsx';

const pause = 250; // ms after a key, before the nodes are asked

/** Returns the request for the filters in the address. */
function pathOf(query) {
  const asked = new URLSearchParams();
  for (const name of ['q', 'user', 'action', 'result', 'since', 'before']) {
    const value = query.get(name)?.trim();
    if (value) asked.set(name, name === 'since' || name === 'before' ? (new Date(value).toJSON() ?? value) : value);
  }
  return `/__audit__?${asked}`;
}

/** Returns what a search has found, and a function that asks for older events, or starts again. */
function useSearch(path) {
  const [found, setFound] = useState(null);
  const [failure, setFailure] = useState(null);
  const [more, setMore] = useState({});
  useEffect(() => {
    let wanted = true;
    const older = more.path === path && found?.path === path && more.before === found.next;
    const asked = new URL(path, location.href);
    if (older) asked.searchParams.set('before', more.before);
    const timer = setTimeout(async () => {
      try {
        const { json } = await get(asked.pathname + asked.search);
        if (!wanted) return;
        setFound({ ...json, path, data: older ? [...found.data, ...json.data] : json.data });
        setFailure(null);
      } catch (error) {
        if (wanted) setFailure(error);
      }
    }, pause);
    return () => {
      wanted = false;
      clearTimeout(timer);
    };
  }, [path, more]);
  return { found, failure, ask: (before) => setMore(before ? { path, before } : {}) };
}

export function Audit() {
  const path = pathOf(route.value.query);
  const { found, failure, ask } = useSearch(path);
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title}>
        <Button onClick={() => ask()}>{text.again}</Button>
        <CopyAs request={{ method: 'GET', path }} />
      </Head>
      {found?.nodes
        .filter(({ error }) => error)
        .map(({ name, error }) => (
          <p key={name} class="notice" role="status">
            {text.missing(name, error)}
          </p>
        ))}
      <div class="narrow audit">
        <Words label={text.find} />
        <input {...bound('user')} type="search" aria-label={text.user} placeholder={text.user} />
        <input {...bound('action')} type="search" aria-label={text.action} placeholder={text.action} />
        <Pick name="result" label={text.result} choices={Object.entries(text.results)} />
        {['since', 'before'].map((name) => (
          <label key={name}>
            {text[name]} <input {...bound(name)} type="datetime-local" />
          </label>
        ))}
      </div>
      {failure && <Failure error={failure} retry={() => ask()} />}
      {!failure && !found && <Loading />}
      {!failure && found && (
        <div class="page node-log" role="region" aria-label={text.title} tabindex="0">
          <p class="dim">{text.help}</p>
          {!found.data.length && <Empty title={text.none} />}
          <ol>
            {found.data.map((event) => (
              <Line key={event.node + event.time} {...event} many={found.nodes.length > 1} />
            ))}
          </ol>
          {found.next && <Button onClick={() => ask(found.next)}>{text.older}</Button>}
        </div>
      )}
    </main>
  );
}

function Line({ time, node, user, session, address, action, object, result, detail, admin, count, many }) {
  return (
    <li class="audit">
      <span class="dim">{moment(Date.parse(time))}</span>
      {many && <span>{node}</span>}
      <b class={result === 'ok' ? 'dim' : 'warn'}>{result}</b>
      {user ? <a href={withQuery({ user })}>{user}</a> : <span class="dim">{text.anonymous}</span>}
      <code>
        {action} {object} <span class="dim">{detail}</span>
      </code>
      {count && <span class="warn">{text.times(count)}</span>}
      {admin && <span>{text.admin}</span>}
      {session && <a href={href(['audit'], { q: session })}>{text.session(session)}</a>}
      <span>{address}</span>
    </li>
  );
}

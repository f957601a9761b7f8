// One person: password, groups, what they can reach, and removing them.
import { useEffect, useRef, useState } from 'preact/hooks';
import { request } from '../../api/client.js';
import { readonly } from '../../api/service.js';
import { nameOf } from '../../api/session.js';
import { access, common, users as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { Head } from '../../ui/head.jsx';
import { go, href } from '../../ui/router.js';
import { say } from '../../ui/toast.jsx';
import { LockOut, mayLock } from './locks.jsx';
import { DeleteOwn, isOwn, NewPassword } from './password.jsx';
import { because, reach } from './reach.js';

/** @param {{principal: string}} props such as account:bob */
export function Person({ principal }) {
  const [changing, setChanging] = useState(false);
  const [leaving, setLeaving] = useState(false);
  const name = nameOf(principal);
  const account = principal.startsWith('account:') ? principal.slice('account:'.length) : null;
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={name} up={{ href: href(['users']), label: text.title }} />
      <div class="page person">
        <p class="dim mono">{principal}</p>
        {account && !readonly.value && (
          <div class="row">
            <Button icon="lock" onClick={() => setChanging(true)}>
              {text.newPassword}
            </Button>
            <Button icon="trash" kind="danger" onClick={() => (isOwn(account) ? setLeaving(true) : remove(account))}>
              {common.remove}
            </Button>
          </div>
        )}
        {mayLock() && <LockOut principal={principal} />}
        <Reach principal={principal} />
        {!readonly.value && <Erase principal={principal} name={name} />}
      </div>
      {changing && <NewPassword name={account} onClose={() => setChanging(false)} />}
      {leaving && <DeleteOwn name={account} onClose={() => setLeaving(false)} onDeleted={() => deleted(account)} />}
    </main>
  );
}

function deleted(name) {
  say(text.deleted(name));
  go(href(['users']));
}

async function remove(name) {
  const question = { title: text.deleteTitle(name), text: text.deleteText, action: common.remove, danger: true };
  if (!(await ask({ ...question, typed: name }))) return;
  try {
    await request('DELETE', `/accounts/${encodeURIComponent(name)}`);
    deleted(name);
  } catch (error) {
    say(error.message, { bad: true });
  }
}

const nothing = { groups: [], found: [], done: 0 };

/** Looks in all buckets when the user asks for it, and shows what it finds at once. */
function Reach({ principal }) {
  const [state, setState] = useState(null);
  const [busy, setBusy] = useState(false);
  const running = useRef();
  useEffect(() => () => running.current?.abort(), []);
  const look = async () => {
    const { signal } = (running.current = new AbortController());
    setBusy(true);
    let all = nothing;
    setState(all);
    try {
      for await (const { groups, found, done } of reach(principal, signal)) {
        all = { groups: [...all.groups, ...groups], found: [...all.found, ...found], done };
        setState(all);
      }
    } catch (error) {
      if (!signal.aborted) say(error.message, { bad: true });
    }
    setBusy(false);
  };
  return (
    <section>
      <h2>{text.reach}</h2>
      <p class="dim">{text.reachAbout}</p>
      <div class="row" role="status">
        <Button onClick={busy ? () => running.current.abort() : look}>{busy ? text.stop : text.look}</Button>
        {busy && <span class="dim">{text.looking(state.done)}</span>}
      </div>
      {state && <Found {...state} principal={principal} busy={busy} />}
    </section>
  );
}

function Found({ groups, found, principal, busy }) {
  return (
    <>
      <h3>{text.groups}</h3>
      {!groups.length && !busy && <p class="dim">{text.noGroups}</p>}
      <ul>
        {groups.map(({ bucket, id }) => (
          <li key={`${bucket}/${id}`}>
            <a href={href(['data', bucket, '-', 'groups'])}>{`${bucket} / ${id}`}</a>
          </li>
        ))}
      </ul>
      {!found.length && !busy && <p class="dim">{text.nothing}</p>}
      {found.length > 0 && (
        <table class="plain" aria-label={text.reach}>
          <thead>
            <tr>
              {[text.object, text.permission, text.as].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {found.map(({ ids, permission, as }) => (
              <tr key={[...ids, permission, as].join()}>
                <td>
                  <a href={href(['data', ...ids, '-', 'access'])}>{ids.join(' / ')}</a>
                </td>
                <td>{access.permissions[permission] ?? permission}</td>
                <td>{because(principal, as) || text.self}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

/** Removes all data of a person. The server does a part with each request. */
function Erase({ principal, name }) {
  const [done, setDone] = useState(0);
  const erase = async () => {
    const question = { title: `${text.erase}?`, text: text.eraseText, action: text.erase, danger: true };
    if (!(await ask({ ...question, typed: name }))) return;
    try {
      for (let requests = 1; ; requests++) {
        setDone(requests);
        const { status } = await request('DELETE', `/__user_data__/${encodeURIComponent(principal)}`);
        if (status === 200) break;
      }
      say(text.erased(name));
    } catch (error) {
      say(error.message, { bad: true });
    }
    setDone(0);
  };
  return (
    <section>
      <h2>{text.erase}</h2>
      <p class="dim">{text.eraseText}</p>
      <Button kind="danger" icon="trash" disabled={done > 0} onClick={erase}>
        {done ? text.erasing(done) : text.erase}
      </Button>
    </section>
  );
}

// Locking users out: the list of those who are, and the buttons of one person. For administrators.
import { useEffect, useState } from 'preact/hooks';
import { get, request } from '../../api/client.js';
import { session } from '../../api/session.js';
import { locks as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { href } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { Ago, moment } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';

export const mayLock = () => Boolean(session.value?.administrator);

const pathOf = (user) => `/__locks__/${encodeURIComponent(user)}`;

/** Returns the locks, and what can be done to a user. Each action tells whether it was done. */
function useLocks() {
  const [all, setAll] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = () => get('/__locks__').then(({ json }) => (setFailure(null), setAll(json.data)), setFailure);
  useEffect(() => {
    load();
  }, []);
  const action = (words, method, path) => async (user) => {
    if (!(await ask({ title: words.title(user), text: words.text, action: words.action, danger: true }))) return false;
    try {
      const { json } = await request(method, path(user));
      say(words.done(json.data));
      return true;
    } catch (error) {
      say(error.message, { bad: true });
      return false;
    } finally {
      load();
    }
  };
  return {
    all,
    failed: failure && <Failure error={failure} retry={load} />,
    lock: action(text.lock, 'PUT', pathOf),
    unlock: action(text.unlock, 'DELETE', pathOf),
    signOut: action(text.signOut, 'DELETE', (user) => `/sessions?user=${encodeURIComponent(user)}`),
  };
}

/** The tab of all locks. Its field also reaches users who have no account. */
export function Locks() {
  const { all, failed, lock, unlock } = useLocks();
  const [typed, setTyped] = useState('');
  if (failed || !all) return failed || <Loading />;
  const submit = async (event) => {
    event.preventDefault();
    const user = typed.trim();
    if (await lock(user.includes(':') ? user : `account:${user}`)) setTyped('');
  };
  return (
    <div class="page person">
      <form onSubmit={submit}>
        <Field label={text.user} help={text.userHelp}>
          {(props) => (
            <div class="row">
              <input {...props} class="input" required value={typed} onInput={(e) => setTyped(e.target.value)} />
              <Button type="submit" icon="lock" kind="danger">
                {text.lock.action}
              </Button>
            </div>
          )}
        </Field>
      </form>
      {all.length ? <Locked all={all} unlock={unlock} /> : <p class="dim">{text.nobody}</p>}
    </div>
  );
}

function Locked({ all, unlock }) {
  return (
    <table class="plain locks" aria-label={text.title}>
      <thead>
        <tr>
          {[text.user, text.since, text.unlock.action].map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {all.map(({ user, since }) => (
          <tr key={user}>
            <td>
              <a href={href(['users', user])}>
                <bdi>{user}</bdi>
              </a>
            </td>
            <td>
              <Ago ms={since} />
            </td>
            <td>
              <Button kind="small" aria-label={`${text.unlock.action} ${user}`} onClick={() => unlock(user)}>
                {text.unlock.action}
              </Button>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** @param {{principal: string}} props a user, such as account:bob */
export function LockOut({ principal }) {
  const { all, failed, lock, unlock, signOut } = useLocks();
  if (failed || !all) return failed;
  const locked = all.find(({ user }) => user === principal);
  return (
    <section>
      <h2>{text.access}</h2>
      <p class="dim">{locked ? text.lockedSince(moment(locked.since)) : text.about}</p>
      <div class="row">
        {principal !== session.value?.user && (
          <Button icon="lock" kind={locked ? '' : 'danger'} onClick={() => (locked ? unlock : lock)(principal)}>
            {(locked ? text.unlock : text.lock).action}
          </Button>
        )}
        {!locked && <Button onClick={() => signOut(principal)}>{text.signOut.action}</Button>}
      </div>
    </section>
  );
}

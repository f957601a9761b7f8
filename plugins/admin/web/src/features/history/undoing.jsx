// Undoes all that one user did in some time: first a preview, then the work.
import { useEffect, useId, useState } from 'preact/hooks';
import { nameOf, session } from '../../api/session.js';
import { Moment } from '../../objects/list/filterbar.jsx';
import { principalOf } from '../../objects/principals.js';
import { common, undoing as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { Reasons } from '../bulk/reasons.jsx';
import { start } from '../bulk/running.jsx';
import { undoOf } from './changes.js';
import { First } from './preview.jsx';

/**
 * Asks whose changes to undo.
 * @param {string[]} ids the bucket, the collection or the record
 * @param {(string | null)[]} users those in the history, the newest first
 * @param {() => void} onEnd is called when something was written
 */
export const openUndoing = (ids, users, onEnd) =>
  show((close) => (
    <Dialog title={text.title} onClose={close} wide>
      <Undoing ids={ids} users={[...new Set(users)].filter(Boolean)} close={close} onEnd={onEnd} />
    </Dialog>
  ));

/** Yesterday at 0:00. */
const yesterday = () => String(new Date().setHours(-24, 0, 0, 0));

function Undoing({ ids, users, close, onEnd }) {
  const me = session.value?.user;
  const [who, setWho] = useState(nameOf(users.find((user) => user !== me) ?? users[0]));
  const [from, setFrom] = useState(yesterday);
  const [to, setTo] = useState('');
  const [question, setQuestion] = useState(null);
  const list = useId();
  if (question)
    return <Preview question={question} who={who} back={() => setQuestion(null)} close={close} onEnd={onEnd} />;
  const submit = (event) => {
    event.preventDefault();
    const typed = who.trim();
    const user = users.find((one) => one === typed || nameOf(one) === typed) ?? principalOf(typed);
    // A minute counts to its end.
    setQuestion({ ids, user, from: Number(from), to: to ? Number(to) + 59_999 : Infinity });
  };
  return (
    <form class="form" onSubmit={submit}>
      <p>
        {text.about[ids.length]} {text.kept}
      </p>
      <Field label={text.who}>
        {(props) => (
          <input
            {...props}
            class="input"
            list={list}
            value={who}
            required
            autocomplete="off"
            onInput={(event) => setWho(event.target.value)}
          />
        )}
      </Field>
      <datalist id={list}>
        {users.map((user) => (
          <option key={user} value={nameOf(user)} />
        ))}
      </datalist>
      <div class="times">
        <Moment label={text.from} value={from} onChange={setFrom} />
        <Moment label={text.to} help={text.toHelp} required={false} value={to} onChange={setTo} />
      </div>
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button type="submit" kind="main">
          {text.find}
        </Button>
      </footer>
    </form>
  );
}

function Preview({ question, who, back, close, onEnd }) {
  const [progress, setProgress] = useState(text.searching);
  const [plans, setPlans] = useState(null);
  const [failure, setFailure] = useState(null);
  useEffect(() => {
    const stop = new AbortController();
    undoOf(question, stop.signal, (n, all) => setProgress(text.reading(n, all))).then(
      setPlans,
      (error) => stop.signal.aborted || setFailure(error),
    );
    return () => stop.abort();
  }, []);
  const writes = plans?.flatMap(({ write }) => write ?? []) ?? [];
  const kept = plans?.filter(({ reason }) => reason) ?? [];
  const run = () => {
    close();
    start(writes, 'back', { onEnd });
  };
  return (
    <>
      {failure ? (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      ) : (
        <p role="status">{!plans ? progress : plans.length ? text.found(writes.length) : text.none(who)}</p>
      )}
      {plans && <First plans={plans} />}
      {kept.length > 0 && (
        <>
          <h3>{text.skipped(kept.length)}</h3>
          <Reasons items={kept.map(({ id, reason }) => ({ id, reason }))} />
        </>
      )}
      <footer>
        <Button onClick={back}>{common.back}</Button>
        <Button kind="main" disabled={!writes.length} onClick={run}>
          {text.run(writes.length)}
        </Button>
      </footer>
    </>
  );
}

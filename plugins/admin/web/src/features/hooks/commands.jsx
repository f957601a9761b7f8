// The buttons that control a listener.
import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { common, hookCommands as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask, Dialog } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { Menu } from '../../ui/menu.jsx';
import { go, href } from '../../ui/router.js';
import { say } from '../../ui/toast.jsx';
import { conditionOf, plainError } from './condition.js';
import { Replay } from './replay.jsx';
import { command } from './state.js';

/** The result of the last test of each listener. */
export const tests = signal({});

/** Gives a command, and says what happened. */
async function attempt(name, what, done, undo) {
  try {
    await command(name, what);
    say(done, { undo });
  } catch (error) {
    say(error.message, { bad: true });
  }
}

async function test(name) {
  tests.value = { ...tests.value, [name]: 'busy' };
  const result = await command(name, 'test').catch((error) => ({ taken: false, error: error.message }));
  tests.value = { ...tests.value, [name]: result };
  say(result.taken ? text.taken(name) : text.refused(name, plainError(result.error)), { bad: !result.taken });
}

async function forget(name) {
  const question = { title: text.forgetTitle(name), text: text.forgetText, action: text.forgetAction };
  if (!(await ask({ ...question, danger: true, typed: name }))) return;
  await attempt(name, 'forget', text.forgotten(name));
  go(href(['hooks']));
}

const resume = ({ name, paused }) =>
  attempt(name, 'resume', text.resumed(name), paused && (() => command(name, 'pause', { reason: paused.reason })));

/** @param {{hook: import('./condition.js').Hook, small?: boolean}} props */
export function Commands({ hook, small }) {
  const [open, setOpen] = useState('');
  const { name } = hook;
  const { kind } = conditionOf(hook);
  const size = small ? 'small' : '';
  const close = () => setOpen('');
  const pause = { label: `${text.pause}…`, icon: 'pause', act: () => setOpen('pause') };
  const busy = tests.value[name] === 'busy';
  if (kind === 'missing') {
    return (
      <Button kind={size} onClick={() => forget(name)}>
        {text.forget}
      </Button>
    );
  }
  return (
    <div class="row">
      {kind === 'failing' && (
        <Button kind={`${size} main`} onClick={() => attempt(name, 'retry', text.retried(name))}>
          {text.retry}
        </Button>
      )}
      {kind === 'paused' && (
        <Button kind={`${size} main`} onClick={() => resume(hook)}>
          {text.resume}
        </Button>
      )}
      {kind !== 'paused' && kind !== 'failing' && (
        <Button kind={size} onClick={pause.act}>
          {text.pause}
        </Button>
      )}
      <Button kind={size} disabled={busy} onClick={() => test(name)}>
        {busy ? text.testing : text.test}
      </Button>
      <Menu
        kind={`quiet ${size}`}
        icon="more"
        only
        label={text.more(name)}
        items={[kind === 'failing' && pause, { label: text.replay, icon: 'history', act: () => setOpen('replay') }]}
      />
      {open === 'pause' && <Pause name={name} onClose={close} />}
      {open === 'replay' && <Replay name={name} onClose={close} />}
    </div>
  );
}

const longest = 500; // bytes, of a reason

function Pause({ name, onClose }) {
  const [error, setError] = useState('');
  const submit = async (event) => {
    event.preventDefault();
    try {
      await command(name, 'pause', { reason: new FormData(event.target).get('reason').trim() });
      onClose();
      say(text.paused(name), { undo: () => command(name, 'resume') });
    } catch (problem) {
      setError(problem.message);
    }
  };
  return (
    <Dialog title={text.pauseTitle(name)} onClose={onClose}>
      <p>{text.pauseText}</p>
      <form class="form" onSubmit={submit}>
        <Field label={text.reason} help={text.reasonHelp} error={error} required>
          {(props) => (
            <input {...props} class="input" name="reason" maxlength={longest} pattern=".*\S.*" required autofocus />
          )}
        </Field>
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind="main">
            {text.pause}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

// Sends old changes again, from a time on. The dialog says before how many these are.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { common, replay as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { moment } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';
import { command } from './state.js';

const hour = 3_600_000; // ms
const typing = 300; // ms without a key before the server counts

/** A time as an input of the type datetime-local has it. */
const local = (ms) => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

export function Replay({ name, onClose }) {
  const [since, setSince] = useState(() => local(Date.now() - hour));
  const [found, setFound] = useState(null);
  const [error, setError] = useState('');
  useEffect(() => {
    setFound(null);
    setError('');
    const at = Date.parse(since);
    if (!(at >= 0)) return;
    const stop = new AbortController();
    const timer = setTimeout(() => {
      get(`/__hooks__/${encodeURIComponent(name)}/replay?since=${at}`, { signal: stop.signal }).then(
        ({ json }) => setFound(json),
        (problem) => !stop.signal.aborted && setError(problem.message),
      );
    }, typing);
    return () => (clearTimeout(timer), stop.abort());
  }, [since]);
  const submit = async (event) => {
    event.preventDefault();
    try {
      await command(name, 'replay', { from: found.from });
      onClose();
      say(text.asked(name));
    } catch (problem) {
      setError(problem.message);
    }
  };
  return (
    <Dialog title={text.title(name)} onClose={onClose}>
      <form class="form" onSubmit={submit}>
        <Field label={text.since} help={text.help} error={error}>
          {(props) => (
            <input
              {...props}
              class="input"
              type="datetime-local"
              value={since}
              required
              autofocus
              onInput={(event) => setSince(event.target.value)}
            />
          )}
        </Field>
        <div role="status">{found ? <Found {...found} /> : !error && <p class="dim">{text.counting}</p>}</div>
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind="main" disabled={!found?.changes || found.too_many}>
            {text.send}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

function Found({ from, time, oldest, changes, partitions, more, too_many: tooMany }) {
  if (!changes) return <p>{text.none}</p>;
  return (
    <>
      <p>
        <b>{text.what(changes, more, partitions)}</b> {text.from(from)}
      </p>
      {from === oldest && oldest > 1 && <p>{text.oldest(moment(time))}</p>}
      <p class={tooMany ? 'bad' : 'dim'}>{tooMany ? text.tooMany : text.ids}</p>
    </>
  );
}

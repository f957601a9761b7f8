// Changes fields of many records: first the steps, then a preview, then the work.
import { useState } from 'preact/hooks';
import { Differences } from '../../objects/edit/differences.jsx';
import { bulk as text, common } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { useReading } from './reading.js';
import { start } from './running.jsx';
import { emptyStep, ready, Steps } from './steps.jsx';
import { change, edited } from './writes.js';

/**
 * The content of the dialog.
 * @param {object} props
 * @param {import('./reading.js').Source} props.source
 * @param {any} props.meta of the collection
 * @param {any} props.like a schema with the fields of the records, for collections without one
 * @param {() => void} props.close
 * @param {() => void} props.onEnd
 */
export function Edit({ source, meta, like, close, onEnd }) {
  const [steps, setSteps] = useState([emptyStep]);
  const [invalid, setInvalid] = useState({});
  const [previewing, setPreviewing] = useState(false);
  if (previewing)
    return <Preview source={source} steps={steps} back={() => setPreviewing(false)} close={close} onEnd={onEnd} />;
  const submit = (event) => {
    event.preventDefault();
    setPreviewing(true);
  };
  return (
    <form class="form" onSubmit={submit}>
      <Steps meta={meta} like={like} steps={steps} onChange={setSteps} invalid={invalid} onInvalid={setInvalid} />
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button type="submit" kind="main" disabled={!steps.every(ready) || Object.keys(invalid).length > 0}>
          {text.preview}
        </Button>
      </footer>
    </form>
  );
}

function Preview({ source, steps, back, close, onEnd }) {
  const { read, writes, first, done, failure } = useReading(source, (record) => {
    const write = change(record, edited(record.data, steps));
    return write.body.length ? write : null;
  });
  const unchanged = read - writes.length;
  const run = () => {
    close();
    start(writes, 'edit', { onEnd, whole: true });
  };
  return (
    <>
      {failure && (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      )}
      <div role="status">
        <p>{done ? text.changes(writes.length) : text.reading(read)}</p>
        {done && unchanged > 0 && <p class="dim">{text.unchanged(unchanged)}</p>}
        {done && unchanged > 0 && steps.some(({ action }) => action === 'rename') && <p class="dim">{text.taken}</p>}
      </div>
      {done && first.length > 0 && <h3>{text.first}</h3>}
      {done &&
        first.map((record) => (
          <section key={record.id} aria-label={record.id}>
            <code>{record.id}</code>
            <Differences from={record.data} to={edited(record.data, steps)} />
          </section>
        ))}
      <footer>
        <Button onClick={back}>{text.back}</Button>
        <Button kind="main" disabled={!done || !writes.length} onClick={run}>
          {text.run(writes.length)}
        </Button>
      </footer>
    </>
  );
}

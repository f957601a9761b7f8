// Brings records back as they were: first a preview, then the work.
import { useEffect, useState } from 'preact/hooks';
import { Differences } from '../../objects/edit/differences.jsx';
import { Value } from '../../objects/list/value.jsx';
import { common, past as text, undoing } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { Reasons } from '../bulk/reasons.jsx';
import { start } from '../bulk/running.jsx';
import { First } from './preview.jsx';
import { plain, planPast } from './reading.js';

/**
 * Opens the preview.
 * @param {object} options
 * @param {string[]} options.ids bucket and collection
 * @param {number} options.at ms
 * @param {import('./compare.js').Row[]} options.rows
 * @param {boolean} options.adding whether they were added since, and will be deleted
 * @param {() => void} options.onEnd
 */
export const openBack = (options) =>
  show((close) => (
    <Dialog title={options.adding ? text.remove.title : text.back.title} onClose={close} wide>
      <Back {...options} close={close} />
    </Dialog>
  ));

function Back({ ids, at, rows, adding, onEnd, close }) {
  const [planned, setPlanned] = useState(null);
  const [failure, setFailure] = useState(null);
  useEffect(() => {
    const stop = new AbortController();
    planPast(ids, at, rows, stop.signal).then(setPlanned, (error) => stop.signal.aborted || setFailure(error));
    return () => stop.abort();
  }, []);
  const plans = planned?.plans ?? [];
  const writes = plans.flatMap(({ write }) => write ?? []);
  const kept = plans.filter(({ reason }) => reason);
  const run = () => {
    close();
    start(writes, adding ? 'remove' : 'back', { onEnd, prepare: planned.prepare });
  };
  return (
    <>
      {failure ? (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      ) : (
        <p role="status">{planned ? text[adding ? 'remove' : 'back'].found(writes.length) : common.loading}</p>
      )}
      {!adding && <p class="dim">{text.permissions}</p>}
      <First plans={plans} />
      {kept.length > 0 && (
        <>
          <h3>{undoing.skipped(kept.length)}</h3>
          <Reasons items={kept.map(({ id, reason }) => ({ id, reason }))} />
        </>
      )}
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button kind={adding ? 'main danger' : 'main'} disabled={!writes.length} onClick={run}>
          {adding ? common.remove : undoing.run(writes.length)}
        </Button>
      </footer>
    </>
  );
}

/** Shows one record as it was, and what has changed since. */
export function RowDialog({ ids, id, row, onBack, onClose }) {
  const { state, record, now } = row ?? {};
  const data = plain(ids)(record ?? {});
  const back = () => {
    onClose();
    onBack(row);
  };
  return (
    <Dialog title={id} onClose={onClose} wide>
      <p>{row ? text.about[state] : text.about.absent}</p>
      {state === 'changed' ? (
        <Differences from={data} to={plain(ids)(now)} />
      ) : (
        <dl class="diff">
          {Object.entries(data).map(([field, value]) => (
            <div key={field}>
              <dt>{field}</dt>
              <dd>
                <Value value={value} />
              </dd>
            </div>
          ))}
        </dl>
      )}
      <footer>
        <Button onClick={onClose}>{common.close}</Button>
        {onBack && (state === 'changed' || state === 'deleted') && (
          <Button kind="main" icon="undo" onClick={back}>
            {text.back.some}
          </Button>
        )}
      </footer>
    </Dialog>
  );
}

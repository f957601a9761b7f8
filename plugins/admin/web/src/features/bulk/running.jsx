// Does the work: shows how far it is, what was skipped and why, and offers an undo.
import { useEffect, useRef, useState } from 'preact/hooks';
import { batch, service } from '../../api/client.js';
import { mayLose } from '../../objects/attachment/requests.js';
import { bulk as text, common, record } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { say } from '../../ui/toast.jsx';
import { watchUnsaved } from '../../ui/unsaved.js';
import { Reasons } from './reasons.jsx';
import { Work } from './work.js';

async function send(writes, key, transaction) {
  const requests = writes.map(({ method, path, headers, body }) => ({ method, path, headers, body }));
  const more = transaction ? { transaction } : {};
  try {
    return await batch(requests, { headers: { 'Idempotency-Key': key }, more });
  } catch (problem) {
    if (!problem.responses) throw problem;
    return problem.responses; // a transaction that failed
  }
}

let active = 0;
watchUnsaved(() => active > 0);

/**
 * Does some writes. A few are done at once; more of them get a dialog, where the user can stop them.
 * @param {import('./work.js').Write[]} writes
 * @param {'edit' | 'remove' | 'import' | 'back' | 'undo'} kind
 * @param {object} [options]
 * @param {(kind: string) => void} [options.onEnd] is also called after an undo
 * @param {boolean} [options.whole] see Work
 * @param {(writes: any[]) => Promise<any>} [options.prepare] see Work
 */
export async function start(writes, kind, { onEnd = () => {}, ...options } = {}) {
  if (await mayLose(writes.filter(({ losesFile }) => losesFile).length))
    await run(new Work(writes, { send, size: service.batch, ...options }), kind, onEnd);
}

async function run(work, kind, onEnd) {
  if (work.total <= service.batch) {
    await work.run();
    if (work.finished && !work.skipped.length) return tell(work, kind, onEnd);
  }
  show((close) => <Running work={work} kind={kind} close={close} onEnd={onEnd} />);
}

function tell(work, kind, onEnd) {
  onEnd(kind);
  if (!work.done) return;
  const undo = () => void run(work.undo(), 'undo', onEnd);
  say(text.did[kind](work.done), kind === 'undo' ? {} : { undo });
}

/** Why a write was skipped. */
const reason = ({ write, status, message }) =>
  status === 412 && write.headers['If-None-Match'] ? record.idTaken : (text.why[status] ?? message);

function Running({ work, kind, close, onEnd }) {
  const [, draw] = useState(0);
  const ended = useRef(false);
  const end = async () => {
    if (ended.current) return; // closed during the last batch
    ended.current = true;
    close();
    await work.stop();
    tell(work, kind, onEnd);
  };
  const go = async () => {
    active++;
    await work.run();
    active--;
    if (work.finished && !work.skipped.length) end();
  };
  useEffect(() => {
    work.changed = () => draw((n) => n + 1);
    if (!work.finished && !work.failure) go();
    return () => (work.changed = () => {});
  }, []);
  const { done, total, skipped, failure, running, finished, refused } = work;
  return (
    <Dialog title={text.doing[kind]} onClose={end}>
      <progress value={done + skipped.length} max={total} aria-label={text.doing[kind]} />
      <p role="status">{finished ? text.did[kind](done) : text.progress(done + skipped.length, total)}</p>
      {failure && (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      )}
      {!running && !finished && !failure && <p>{text.stopped}</p>}
      {skipped.length > 0 && (
        <>
          <p>{refused ? text.refused : text.skipped(skipped.length)}</p>
          <Reasons items={skipped.map((one) => ({ id: one.write.id, reason: reason(one) }))} />
        </>
      )}
      <footer>
        {running && <Button onClick={() => work.stop()}>{text.stop}</Button>}
        {!running && <Button onClick={end}>{common.close}</Button>}
        {!running && !finished && (
          <Button kind="main" onClick={go}>
            {text.goOn}
          </Button>
        )}
      </footer>
    </Dialog>
  );
}

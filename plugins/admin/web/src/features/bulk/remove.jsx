// Deletes the selected records.
import { mayDelete } from '../../objects/collection.js';
import { bulk as text, common, selected } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { permissionsBefore, readSelected } from './read.js';
import { useReading } from './reading.js';
import { start } from './running.jsx';
import { remove } from './writes.js';

/** Deletes records that were read, unless others have changed them since. */
async function removeAll(ids, records, onEnd) {
  if (!(await mayDelete(...ids))) return;
  const permissions = new Map();
  const writes = records.map((record) => remove(record, (id) => permissions.get(id)));
  return start(writes, 'remove', { onEnd, whole: true, prepare: permissionsBefore(permissions) });
}

/** Deletes a few records without a question. @param {import('./reading.js').Source} source */
export async function removeNow({ ids, selection, filter }, onEnd) {
  const records = [];
  for await (const some of readSelected(ids, selection, filter, new AbortController().signal)) records.push(...some);
  return removeAll(ids, records, onEnd);
}

/** The content of a dialog that asks before many records are deleted. */
export function Remove({ source, close, onEnd }) {
  const { read, writes, done, failure } = useReading(source, (record) => record);
  const run = () => {
    close();
    removeAll(source.ids, writes, onEnd);
  };
  return (
    <>
      {failure ? (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      ) : (
        <p role="status">{done ? selected.sure(read) : text.reading(read)}</p>
      )}
      <p class="dim">{selected.sureText}</p>
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button kind="main danger" disabled={!done || !read} onClick={run}>
          {common.remove}
        </Button>
      </footer>
    </>
  );
}

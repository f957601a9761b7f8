// The dialog that exports a list to a file.
import { useEffect, useState } from 'preact/hooks';
import { curl } from '../../api/curl.js';
import { list } from '../../api/paths.js';
import { snapshot } from '../../api/snapshot.js';
import { shown } from '../../objects/collection.js';
import { download, formats } from '../../objects/formats/formats.js';
import { at } from '../../objects/list/value.jsx';
import { common, count, exporting as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Check, Field } from '../../ui/field.jsx';

const mostBytes = 200 * 1024 * 1024; // kept in memory

/**
 * @param {object} props
 * @param {string[]} props.ids bucket and collection
 * @param {string} props.filter
 * @param {string[]} props.fields the columns that are shown
 * @param {import('../../objects/list/selection.js').Selection} [props.selected] only these records
 * @param {() => void} props.onClose
 */
export function Export({ ids, filter, fields, selected, onClose }) {
  const [format, setFormat] = useState('jsonl');
  const [all, setAll] = useState(true);
  const [running, setRunning] = useState(null);
  const [read, setRead] = useState(0);
  const [problem, setProblem] = useState(null);
  const path = `${list('records', ...ids)}${filter ? `?${filter}` : ''}`;
  useEffect(() => () => running?.abort(), [running]);

  const run = async (event) => {
    event.preventDefault();
    const stop = new AbortController();
    setRunning(stop);
    setProblem(null);
    try {
      const records = [];
      for await (const { objects, bytes } of snapshot(path, stop.signal)) {
        records.push(...(selected ? objects.filter(({ id }) => selected.has(id)) : objects));
        setRead(records.length);
        if (bytes > mostBytes) throw new Error(text.tooLarge);
      }
      save(records);
      onClose();
    } catch (error) {
      if (!stop.signal.aborted) setProblem(error);
    }
    setRunning(null);
  };
  const save = (records) => {
    const { end, type, write } = formats[format];
    const columns = all ? undefined : [...new Set(['id', ...fields, 'last_modified'])];
    download(`${ids.join('-')}.${end}`, type, write(records, { fields: columns, schema: shown.value?.data?.schema, at }));
  };
  return (
    <Dialog title={selected ? text.titleSelected(selected.size) : text.title} onClose={onClose}>
      <form class="form" onSubmit={run}>
        <Field label={text.format}>
          {(props) => (
            <select
              {...props}
              class="input"
              value={format}
              disabled={running}
              onChange={(event) => setFormat(event.target.value)}
            >
              {Object.keys(formats).map((name) => (
                <option key={name} value={name}>
                  {text.formats[name]}
                </option>
              ))}
            </select>
          )}
        </Field>
        {formats[format].end === 'csv' && (
          <Check label={text.allFields} checked={all} onChange={(event) => setAll(event.target.checked)} />
        )}
        {filter && !selected && <p class="dim">{text.filtered}</p>}
        {running && <p role="status">{text.progress(count(read))}</p>}
        {problem && (
          <div>
            <p class="bad" role="alert">
              {problem.message}
            </p>
            <Line label={text.shell}>{curl('GET', path)}</Line>
          </div>
        )}
        <footer>
          <Button onClick={onClose}>{running ? text.stop : common.cancel}</Button>
          <Button type="submit" kind="main" icon="download" disabled={Boolean(running)}>
            {text.run}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

// Imports records from a file or a text: first a check of what would happen, then the work.
import { useEffect, useMemo, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { isObject } from '../../api/json.js';
import { path } from '../../api/paths.js';
import { shown } from '../../objects/collection.js';
import { candidates, decode } from '../../objects/formats/decode.js';
import { decimalIn, matchFields } from '../../objects/formats/match.js';
import { readRecords, separators } from '../../objects/formats/read.js';
import { common, importing as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';
import { Checked } from './checked.jsx';
import { ways } from './plan.js';

const mostBytes = 100 * 1024 * 1024; // kept in memory several times
const mostListed = 500; // columns that can be renamed

/** Reads a file or a pasted text, as far as that is possible with what the user has chosen. */
function readInput({ bytes, pasted = '', name, tooLarge, encoding, separator }) {
  if (tooLarge) return { problem: text.tooLarge };
  const unicode = bytes ? decode(bytes) : pasted;
  const encodings = unicode === undefined ? candidates(bytes) : [];
  const content = unicode ?? (encoding ? decode(bytes, encoding) : undefined);
  if (content === undefined) return { encodings, problem: encodings.length ? text.notUnicode : text.noText };
  const source = readRecords(content, { name, separator });
  if (!source.lines.length) return { encodings, problem: content.trim() && text.nothing };
  return { encodings, source, decimal: source.separator && decimalIn(source) };
}

/**
 * The content of the dialog.
 * @param {{ids: string[], close: () => void, onEnd: () => void}} props ids: bucket and collection
 */
export function Import({ ids, close, onEnd }) {
  const meta = shown.value?.data;
  const [inherited, setInherited] = useState();
  useEffect(() => {
    get(path(ids[0])).then(
      ({ json }) => setInherited(json.data['record:schema']),
      () => {}, // the user may not read the bucket: then only the server can tell
    );
  }, []);
  const schema = [meta?.schema, inherited].find(isObject);
  const [input, setInput] = useState({});
  const { source, encodings, decimal, problem } = useMemo(() => readInput(input), [input]);
  const proposed = useMemo(() => ({ decimal, fields: source && matchFields(source, schema) }), [source, inherited]);
  const [changed, setChanged] = useState({});
  const choices = changed.source === source ? { ...proposed, ...changed } : proposed;
  const change = (some) => setChanged({ ...choices, ...some, source });
  const [way, setWay] = useState(ways[0]);
  const [checking, setChecking] = useState(false);
  if (checking)
    return (
      <Checked
        ids={ids}
        schema={schema}
        own={isObject(meta?.schema)}
        source={source}
        choices={choices}
        way={way}
        back={() => setChecking(false)}
        close={close}
        onEnd={onEnd}
      />
    );

  const choose = async (event) => {
    const [file] = event.target.files;
    if (!file || file.size > mostBytes) return setInput({ tooLarge: Boolean(file) });
    setInput({ name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) });
  };
  const paste = (event) => setInput({ pasted: event.target.value });
  const submit = (event) => {
    event.preventDefault();
    setChecking(true);
  };
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.file} help={text.fileHelp} error={problem}>
        {(props) => (
          <input {...props} type="file" accept=".csv,.tsv,.txt,.json,.jsonl,.ndjson" onChange={choose} autofocus />
        )}
      </Field>
      <Field label={text.paste}>
        {(props) => (
          <textarea {...props} class="input mono" rows={4} spellcheck={false} value={input.pasted ?? ''} onInput={paste} />
        )}
      </Field>
      {encodings?.length > 0 && (
        <Choice
          label={text.encoding}
          value={input.encoding ?? ''}
          options={[['', ''], ...encodings.map(({ name, sample }) => [name, `${sample} (${name})`])]}
          onChange={(encoding) => setInput({ ...input, encoding })}
        />
      )}
      {source?.separator && (
        <div class="matches">
          <Choice
            label={text.separator}
            value={source.separator}
            options={separators.map((one) => [one, text.marks[one]])}
            onChange={(separator) => setInput({ ...input, separator })}
          />
          <Choice
            label={text.decimal}
            value={choices.decimal}
            options={[...(decimal ? [] : ['']), '.', ','].map((one) => [one, text.marks[one] ?? text.unclear])}
            onChange={(decimal) => change({ decimal })}
          />
        </div>
      )}
      {source && (
        <Fields columns={source.columns} fields={choices.fields} schema={schema} onChange={(fields) => change({ fields })} />
      )}
      <Choice label={text.ways} value={way} options={ways.map((one) => [one, text.way[one]])} onChange={setWay} />
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button type="submit" kind="main" disabled={!source}>
          {text.check}
        </Button>
      </footer>
    </form>
  );
}

function Choice({ label, value, options, onChange }) {
  return (
    <Field label={label}>
      {(props) => (
        <select {...props} class="input" value={value} onChange={(event) => onChange(event.target.value)}>
          {options.map(([one, title]) => (
            <option key={one} value={one}>
              {title}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

/** Which field each column goes to. It is open if a column is not in the schema. */
function Fields({ columns, fields, schema, onChange }) {
  const known = ['id', ...Object.keys(schema?.properties ?? {})];
  const [open] = useState(fields.some((field) => ![...known, 'last_modified', 'schema'].includes(field)));
  return (
    <details open={Boolean(schema) && open}>
      <summary>{text.fields}</summary>
      <p class="dim">{text.fieldsHelp}</p>
      <datalist id="import-fields">
        {known.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <div class="matches">
        {fields.slice(0, mostListed).map((field, i) => (
          <Field key={i} label={columns[i] || String(i + 1)}>
            {(props) => (
              <input
                {...props}
                class="input"
                list="import-fields"
                value={field}
                autocomplete="off"
                onInput={(event) => onChange(fields.with(i, event.target.value))}
              />
            )}
          </Field>
        ))}
      </div>
    </details>
  );
}

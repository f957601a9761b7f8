// The control for a field with the id of another record.
import { useContext, useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { list } from '../../api/paths.js';
import { reference as text } from '../../text.js';
import { Field } from '../../ui/field.jsx';
import { href } from '../../ui/router.js';
import { FormContext } from './context.js';

const titles = ['title', 'name']; // the fields by which people know a record
const offered = 10; // records for each of them, and for the id
const pause = 250; // ms without typing

async function search(to, typed, signal) {
  const found = new Map();
  for (const field of typed ? ['id', ...titles] : [null]) {
    const query = new URLSearchParams({ _limit: offered, _fields: titles });
    if (field) query.set(`like_${field}`, `*${typed}*`);
    const { json } = await get(`${list('records', ...to)}?${query}`, { signal });
    for (const record of json.data) found.set(record.id, record.title ?? record.name);
  }
  return [...found];
}

export function Reference({ path, value, onChange, field }) {
  const { refs, readonly } = useContext(FormContext);
  const to = refs.get(path);
  const [typed, setTyped] = useState(null); // null: the field has not had the focus
  const [found, setFound] = useState([]);
  useEffect(() => {
    if (typed === null) return;
    const stop = new AbortController();
    const timer = setTimeout(() => search(to, typed, stop.signal).then(setFound, () => {}), pause); // an id can still be typed
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [typed]);
  const input = ({ target }) => {
    setTyped(target.value);
    onChange(target.value || undefined);
  };
  const link = value && <a href={href(['data', ...to, value])}>{text.open(value)}</a>;
  return (
    <Field {...field} help={field.help ?? text.help(to[1])} note={link}>
      {(props) => (
        <>
          <input
            {...props}
            class="input mono"
            list={`${props.id}-list`}
            value={value ?? ''}
            readonly={readonly}
            autocomplete="off"
            onFocus={() => setTyped(typed ?? '')}
            onInput={input}
          />
          <datalist id={`${props.id}-list`}>
            {found.map(([id, title]) => (
              <option key={id} value={id} label={typeof title === 'string' ? `${title} (${id})` : id} />
            ))}
          </datalist>
        </>
      )}
    </Field>
  );
}

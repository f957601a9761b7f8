// Asks the server what would happen if somebody wrote a record.
import { useState } from 'preact/hooks';
import { request } from '../../api/client.js';
import { parse, stringify } from '../../api/json.js';
import { path } from '../../api/paths.js';
import { at } from '../../objects/list/value.jsx';
import { principalOf } from '../../objects/principals.js';
import { rules as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';

/** @param {{ids: string[], declarations: () => any}} props */
export function Trial({ ids, declarations }) {
  const [result, setResult] = useState(null);
  const submit = async (event) => {
    event.preventDefault();
    const { person, method, record, fields } = Object.fromEntries(new FormData(event.target));
    setResult(null);
    try {
      const quinto = declarations();
      const write = { method, path: path(...ids, record), body: { data: parse(fields || '{}') } };
      const { json } = await request('POST', '/__try__', { body: { ...write, as: principalOf(person.trim()), quinto } });
      setResult({ ...json.data, quinto });
    } catch ({ message }) {
      setResult({ error: { message } });
    }
  };
  return (
    <form onSubmit={submit} aria-label={text.tryTitle}>
      <h2>{text.tryTitle}</h2>
      <p class="dim">{text.tryHelp}</p>
      <Field label={text.person} help={text.personHelp}>
        {(props) => <input {...props} class="input" name="person" autocomplete="off" />}
      </Field>
      <Field label={text.action}>
        {(props) => (
          <select {...props} class="input" name="method">
            {Object.entries(text.actions).map(([method, label]) => (
              <option key={method} value={method}>
                {label}
              </option>
            ))}
          </select>
        )}
      </Field>
      <Field label={text.record}>{(props) => <input {...props} class="input mono" name="record" required />}</Field>
      <Field label={text.fields}>{(props) => <textarea {...props} class="input mono" name="fields" />}</Field>
      <div class="row">
        <Button type="submit">{text.tryIt}</Button>
      </div>
      <div aria-live="polite">{result && <Result {...result} />}</div>
    </form>
  );
}

function Result({ status, error, data, permissions, quinto }) {
  if (!error) {
    return (
      <>
        <p>{text.allowed}</p>
        {data && <pre>{stringify({ data, permissions }, 2)}</pre>}
      </>
    );
  }
  const { rule, constraint = rule && `rules.${rule}`, error: reason } = error.details ?? {};
  return (
    <>
      <p class="bad">
        {constraint ? text.refusedBy(constraint) : status && text.refused(status)} {error.message ?? error.error}
      </p>
      {reason && <p>{reason}</p>}
      {rule && <pre>{stringify(at(quinto, constraint), 2)}</pre>}
    </>
  );
}

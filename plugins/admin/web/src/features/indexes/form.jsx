import { useState } from 'preact/hooks';
import { splitNames } from '../../objects/list/filters.js';
import { common, indexes as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Check, Field } from '../../ui/field.jsx';
import { nameFor } from './advice.js';

/**
 * Declares a new index. The server checks the declaration.
 * @param {{taken: string[], onSave: (name: string, index: object) => Promise<void>, onClose: () => void}} props
 */
export function Form({ taken, onSave, onClose }) {
  const [kind, setKind] = useState('values');
  const [typed, setTyped] = useState('');
  const [ownName, setOwnName] = useState(null);
  const [count, setCount] = useState(false);
  const [problem, setProblem] = useState('');
  const fields = splitNames(typed);
  const name = ownName ?? (kind === 'text' ? 'search' : nameFor(fields, taken));
  const help = text.fieldsHelp[kind] + (fields.length > 1 ? ` ${text.several(fields.length)}` : '');
  const submit = (event) => {
    event.preventDefault();
    if (taken.includes(name)) return setProblem(text.taken);
    const values = { fields, ...(kind === 'each' && { each: true }), ...(count && { count }) };
    onSave(name, kind === 'text' ? { text: fields } : values).then(onClose, ({ message }) => setProblem(message));
  };
  const input = (value, set) => (props) => (
    <input {...props} class="input" required value={value} onInput={(event) => set(event.target.value)} />
  );
  return (
    <Dialog title={text.add} onClose={onClose}>
      <form class="form" onSubmit={submit}>
        <Field label={text.kind}>
          {(props) => (
            <select {...props} class="input" value={kind} autofocus onChange={(event) => setKind(event.target.value)}>
              {Object.entries(text.kinds).map(([value, title]) => (
                <option key={value} value={value}>
                  {title}
                </option>
              ))}
            </select>
          )}
        </Field>
        <Field label={text.fields} help={help}>
          {input(typed, setTyped)}
        </Field>
        <Field label={text.name} help={text.nameHelp}>
          {input(name, setOwnName)}
        </Field>
        {kind !== 'text' && <Check label={text.count} checked={count} onChange={() => setCount(!count)} />}
        {problem && (
          <p class="bad" role="alert">
            {problem}
          </p>
        )}
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind="main">
            {common.create}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

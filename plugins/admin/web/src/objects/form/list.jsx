// Controls for lists of texts and of choices.
import { useContext, useState } from 'preact/hooks';
import { same } from '../../api/json.js';
import { form as text } from '../../text.js';
import { Check, Field } from '../../ui/field.jsx';
import { Icon } from '../../ui/icon.jsx';
import { FormContext } from './context.js';
import { choices } from './schema.js';

/** A list of texts. Enter or a comma adds the typed text, and Backspace removes the last one. */
export function Texts({ value, onChange, field }) {
  const { readonly } = useContext(FormContext);
  const [typed, setTyped] = useState('');
  const all = value ?? [];
  const add = () => {
    const more = typed.trim();
    if (more) onChange([...all, more]);
    setTyped('');
  };
  const press = (event) => {
    if (event.key === 'Enter' || (event.key === ',' && typed.trim())) event.preventDefault();
    if (event.key === 'Enter' || event.key === ',') add();
    else if (event.key === 'Backspace' && !typed && all.length) onChange(all.slice(0, -1));
  };
  return (
    <Field {...field}>
      {(props) => (
        <div class="input texts">
          {all.map((item, i) => (
            <span class="chip" key={i}>
              <span>
                <bdi>{item}</bdi>
              </span>
              {!readonly && (
                <button type="button" aria-label={text.remove(item)} onClick={() => onChange(all.toSpliced(i, 1))}>
                  <Icon name="close" />
                </button>
              )}
            </span>
          ))}
          {!readonly && (
            <input
              {...props}
              value={typed}
              placeholder={all.length ? undefined : text.add}
              onInput={(event) => setTyped(event.target.value)}
              onKeyDown={press}
              onBlur={add}
            />
          )}
        </div>
      )}
    </Field>
  );
}

/** A list whose items can be chosen. */
export function Choices({ schema, value, onChange, field }) {
  const { readonly } = useContext(FormContext);
  const all = value ?? [];
  const has = (one) => all.some((other) => same(other, one));
  return (
    <fieldset class="group">
      <legend>{field.label}</legend>
      {choices(schema.items).map(({ value: one, title }) => (
        <Check
          key={title}
          label={title}
          checked={has(one)}
          disabled={readonly}
          onChange={() => onChange(has(one) ? all.filter((other) => !same(other, one)) : [...all, one])}
        />
      ))}
      {(field.error || field.help) && <p class={`hint ${field.error ? 'bad' : ''}`}>{field.error || field.help}</p>}
    </fieldset>
  );
}

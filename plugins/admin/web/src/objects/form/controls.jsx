// Controls for texts, numbers and other simple values.
import { useContext } from 'preact/hooks';
import { number, parse, same, stringify } from '../../api/json.js';
import { form as text } from '../../text.js';
import { Check, Field } from '../../ui/field.jsx';
import { FormContext } from './context.js';
import { choices } from './schema.js';
import { useTyped } from './typed.js';

const longText = 80; // characters: longer texts get several lines
const inputs = { email: ['email', 'email'], uri: ['url', 'url'], 'uri-reference': ['url', 'url'], tel: ['tel', 'tel'] };
const day = /^\d{4}-\d{2}-\d{2}$/;

/**
 * @typedef {object} Props
 * @property {string} path 'address.city'
 * @property {any} schema resolved
 * @property {any} ui the member's part of uiSchema
 * @property {any} value undefined if the member does not exist
 * @property {(value: any) => void} onChange undefined removes the member
 * @property {object} field for ui/field.jsx: label, help, error, required, note
 */

/** @param {Props} props */
export function Text({ schema, ui, value, onChange, field }) {
  const { readonly } = useContext(FormContext);
  const shared = {
    class: 'input',
    dir: 'auto',
    value: value ?? '',
    readOnly: readonly || ui['ui:readonly'] || ui['ui:disabled'],
    placeholder: value === null ? 'null' : ui['ui:placeholder'],
    // An emptied member is removed, unless it was an empty text before.
    onInput: (event) => onChange(event.target.value === '' && value !== '' ? undefined : event.target.value),
  };
  const long = ui['ui:widget'] === 'textarea' || value?.includes?.('\n') || value?.length > longText;
  const [type, mode] = inputs[schema.format] ?? ['text'];
  const isDay = schema.format === 'date' && (!value || day.test(value));
  return (
    <Field {...field}>
      {(props) =>
        long ? (
          <textarea {...props} {...shared} class="input auto" rows={3} />
        ) : (
          <input {...props} {...shared} type={isDay ? 'date' : type} inputMode={mode} />
        )
      }
    </Field>
  );
}

/** @param {Props} props */
export function NumberInput({ schema, value, onChange, path, field }) {
  const { readonly } = useContext(FormContext);
  const whole = schema.type === 'integer';
  const read = (typed) => {
    if (!typed.trim()) return undefined;
    const found = number(typed);
    if (found === undefined || (whole && !/^-?\d+$/.test(typed.trim())))
      throw new Error(whole ? text.noInteger : text.noNumber);
    return found;
  };
  const typed = useTyped({
    path,
    value,
    format: (v) => (v === undefined || v === null ? '' : String(v)),
    parse: read,
    onChange,
  });
  return (
    <Field {...field}>
      {(props) => (
        <input
          {...props}
          {...typed}
          class="input number"
          inputMode={whole ? 'numeric' : 'decimal'}
          placeholder={value === null ? 'null' : undefined}
          readOnly={readonly}
          autocomplete="off"
        />
      )}
    </Field>
  );
}

/** @param {Props} props */
export function Flag({ value, onChange, field }) {
  const { readonly } = useContext(FormContext);
  return (
    <Check
      label={field.label}
      help={field.help}
      error={field.error}
      note={field.note}
      checked={value === true}
      disabled={readonly}
      onChange={(event) => onChange(event.target.checked)}
    />
  );
}

/** A choice of one value. */
export function Choice({ schema, value, onChange, field }) {
  const { readonly } = useContext(FormContext);
  const all = choices(schema);
  const at = all.findIndex((choice) => same(choice.value, value));
  const foreign = value !== undefined && at < 0;
  return (
    <Field {...field}>
      {(props) => (
        <select
          {...props}
          class="input"
          disabled={readonly}
          value={String(at)}
          onChange={(event) => onChange(all[event.target.value]?.value)}
        >
          {(at < 0 || !field.required) && <option value="-1">{foreign ? text.foreign(stringify(value)) : '–'}</option>}
          {all.map(({ title }, i) => (
            <option key={i} value={String(i)}>
              {title}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

/** Any other value, as JSON. */
export function Json({ value, onChange, path, field }) {
  const { readonly } = useContext(FormContext);
  const typed = useTyped({
    path,
    value,
    format: (v) => (v === undefined ? '' : stringify(v, 2)),
    parse: (typed) => (typed.trim() ? parse(typed) : undefined),
    onChange,
  });
  return (
    <Field {...field}>
      {(props) => (
        <textarea {...props} {...typed} class="input auto mono" rows={2} spellcheck={false} readOnly={readonly} />
      )}
    </Field>
  );
}

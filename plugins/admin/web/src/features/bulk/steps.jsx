// The steps of a bulk edit: which field to set, remove or rename.
import { useId, useMemo } from 'preact/hooks';
import { own, put } from '../../api/json.js';
import { kinds } from '../../objects/form/add.jsx';
import { FormContext } from '../../objects/form/context.js';
import { Member } from '../../objects/form/member.jsx';
import { initial, mainType, memberAt, schemaFor } from '../../objects/form/schema.js';
import { plain } from '../../objects/list/columns.js';
import { fromInput, toInput } from '../../objects/list/filters.js';
import { bulk as text, form } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';

/** @typedef {import('./writes.js').Edit & {kind?: string}} Step kind: of a field that no record has yet */

/** @type {Step} */
export const emptyStep = { action: 'set', field: '' };

/** Whether a step has all it needs. */
export const ready = ({ action, field, value, to }) =>
  field !== '' &&
  !plain.includes(field) &&
  (action !== 'set' || value !== undefined) &&
  (action !== 'rename' || (Boolean(to) && !plain.includes(to)));

/** Returns the path of a field, and its schema; {} if no record has the field. */
function find(field, { meta, like }) {
  const found = [meta.schema, like].map((schema) => memberAt(schema, field));
  return found.find(({ schema }) => Object.keys(schema).length) ?? found[0];
}

/** Returns a step for another field, with the first value for its type. */
function choose(step, field, known, kind = 'text') {
  const { path, schema } = find(field, known);
  if (!Object.keys(schema).length) return { ...step, field, path, kind, value: kinds[kind] };
  const value = initial(schema, known.meta.schema ?? {}) ?? { boolean: false, array: [] }[mainType(schema)];
  return { ...step, field, path, kind: undefined, value };
}

/**
 * @param {object} props
 * @param {any} props.meta of the collection
 * @param {any} props.like a schema with the fields of the records
 * @param {Step[]} props.steps
 * @param {(steps: Step[]) => void} props.onChange
 * @param {Record<string, string>} props.invalid what is wrong with the value of a step, by its number
 * @param {(change: (now: any) => any) => void} props.onInvalid
 */
export function Steps({ meta, like, steps, onChange, invalid, onInvalid }) {
  const fields = useId();
  const root = meta.schema ?? {};
  const names = [...new Set([...Object.keys(root.properties ?? {}), ...Object.keys(like.properties)])];
  const context = useMemo(() => {
    const report = (path, message) =>
      onInvalid((now) => (message || own(now, path) ? put(now, path, message ?? undefined) : now));
    return { root, errors: invalid, readonly: false, report };
  }, [root, invalid]);
  return (
    <FormContext.Provider value={context}>
      <datalist id={fields}>
        {names.map((name) => (
          <option key={name} value={toInput(name)}>
            {root.properties?.[name]?.title}
          </option>
        ))}
      </datalist>
      {steps.map((step, i) => (
        <Step
          key={i}
          number={i}
          step={step}
          fields={fields}
          known={{ meta, like }}
          onChange={(next) => onChange(steps.with(i, next))}
          onDrop={steps.length > 1 && (() => onChange(steps.toSpliced(i, 1)))}
        />
      ))}
      <div>
        <Button kind="small" icon="plus" onClick={() => onChange([...steps, emptyStep])}>
          {text.another}
        </Button>
      </div>
    </FormContext.Provider>
  );
}

function Step({ number, step, fields, known, onChange, onDrop }) {
  const { action, field, kind, value, to } = step;
  const property = kind ? schemaFor(kinds[kind]) : find(field, known).schema;
  const input = (props, shown, set) => (
    <input
      {...props}
      class="input"
      value={toInput(shown)}
      required
      autocomplete="off"
      onInput={(event) => set(fromInput(event.target.value))}
    />
  );
  const isText = mainType(property) === 'string';
  return (
    <div class="step">
      <Field label={text.action}>
        {(props) => (
          <select
            {...props}
            class="input"
            value={action}
            onChange={(event) => onChange({ ...step, action: event.target.value })}
          >
            {Object.entries(text.actions).map(([name, label]) => (
              <option key={name} value={name}>
                {label}
              </option>
            ))}
          </select>
        )}
      </Field>
      <Field label={text.field}>
        {(props) => input({ ...props, list: fields }, field, (next) => onChange(choose(step, next, known)))}
      </Field>
      {action === 'set' && field && kind && (
        <Field label={text.kind}>
          {(props) => (
            <select
              {...props}
              class="input"
              value={kind}
              onChange={(event) => onChange(choose(step, field, known, event.target.value))}
            >
              {Object.keys(kinds).map((name) => (
                <option key={name} value={name}>
                  {form.kinds[name]}
                </option>
              ))}
            </select>
          )}
        </Field>
      )}
      {action === 'set' && field && (
        <Member
          key={`${field} ${kind}`}
          name={form.value}
          path={String(number)}
          schema={{ ...property, title: form.value }}
          value={value}
          onChange={(next) => onChange({ ...step, value: next === undefined && isText ? '' : next })}
        />
      )}
      {action === 'rename' && (
        <Field label={text.newName}>
          {(props) => input(props, to ?? '', (next) => onChange({ ...step, to: next }))}
        </Field>
      )}
      {onDrop && (
        <Button icon="close" kind="quiet small" only onClick={onDrop}>
          {text.drop(number + 1)}
        </Button>
      )}
    </div>
  );
}

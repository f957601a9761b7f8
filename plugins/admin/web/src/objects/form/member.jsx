// One member of an object, with the control that fits its schema and its value.
// Objects and lists contain members again, so their controls are here too.
import { useContext } from 'preact/hooks';
import { isObject, own, put } from '../../api/json.js';
import { form as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';
import { Add, Remove } from './add.jsx';
import { FormContext } from './context.js';
import { Choice, Flag, Json, NumberInput, Text } from './controls.jsx';
import { Choices, Texts } from './list.jsx';
import { Reference } from './reference.jsx';
import { choices, fits, initial, mainType, resolve, schemaFor, typeOf, variants } from './schema.js';

const controls = { string: Text, number: NumberInput, integer: NumberInput, boolean: Flag, array: List, object: Group };

/** A value of another type than the schema says is shown as JSON, because the usual control would lose it. */
function controlFor(schema, value, root) {
  if (schema.const !== undefined) return Json;
  if (choices(schema)) return Choice;
  if (variants(schema, root)) return Variants;
  const type = mainType(schema);
  const fitting = value === undefined || value === null || typeOf(value) === (type === 'integer' ? 'number' : type);
  if (!type || !fitting) return Json;
  if (type !== 'array') return controls[type];
  const items = resolve(schema.items, root);
  if (!schema.items || Array.isArray(schema.items)) return Json;
  if (choices(items)) return Choices;
  return mainType(items) === 'string' && (value ?? []).every((item) => typeof item === 'string') ? Texts : List;
}

/**
 * @param {object} props
 * @param {string} props.name
 * @param {string} props.path
 * @param {any} props.schema
 * @param {any} [props.ui]
 * @param {any} props.value
 * @param {(value: any) => void} props.onChange
 * @param {boolean} [props.required]
 * @param {any} [props.note] shown next to the label
 */
export function Member({ name, path, schema: given, ui = {}, value, onChange, required, note }) {
  const { root, errors, refs } = useContext(FormContext);
  let schema = resolve(given, root);
  if (
    !mainType(schema) &&
    !choices(schema) &&
    !variants(schema, root) &&
    schema.const === undefined &&
    value !== undefined
  ) {
    schema = { ...schemaFor(value), ...schema }; // the schema has no type, so use that of the value
  }
  const Control = refs?.has(path) && typeof (value ?? '') === 'string' ? Reference : controlFor(schema, value, root);
  const field = {
    label: ui['ui:title'] ?? schema.title ?? name,
    help: ui['ui:help'] ?? ui['ui:description'] ?? schema.description,
    error: own(errors, path),
    required,
    note,
  };
  if (ui['ui:widget'] === 'hidden') return null;
  return <Control path={path} schema={schema} ui={ui} value={value} onChange={onChange} field={field} />;
}

/** An object inside an object. */
function Group({ schema, ui, value, onChange, path, field }) {
  return (
    <fieldset class="group">
      <legend>
        {field.label} {field.note}
      </legend>
      {(field.error || field.help) && <p class={`hint ${field.error ? 'bad' : ''}`}>{field.error || field.help}</p>}
      <Members schema={schema} ui={ui} value={value ?? {}} path={path} onChange={onChange} />
    </fieldset>
  );
}

/** A value that can have one of several forms. */
function Variants({ schema, ui, value, onChange, path, field }) {
  const { root, readonly } = useContext(FormContext);
  const all = variants(schema, root);
  const at = value === undefined ? -1 : all.findIndex((one) => fits(one, value, root));
  const choose = (event) => {
    const next = all[event.target.value];
    onChange(next && (initial(next, root) ?? { string: '', boolean: false, array: [] }[mainType(next)] ?? null));
  };
  return (
    <fieldset class="group">
      <legend>
        {field.label} {field.note}
      </legend>
      <Field label={text.form} help={field.help} error={field.error}>
        {(props) => (
          <select {...props} class="input" value={String(at)} disabled={readonly} onChange={choose}>
            <option value="-1">–</option>
            {all.map((one, i) => (
              <option key={i} value={String(i)}>
                {one.title ?? text.variant(i + 1, mainType(one))}
              </option>
            ))}
          </select>
        )}
      </Field>
      {at >= 0 && <Inner schema={all[at]} ui={ui} value={value} onChange={onChange} path={path} />}
      {at < 0 && value !== undefined && (
        <Json path={path} value={value} onChange={onChange} field={{ label: text.asJson }} />
      )}
    </fieldset>
  );
}

function Inner({ schema, ui, value, onChange, path }) {
  if (mainType(schema) === 'object')
    return <Members schema={schema} ui={ui} value={value ?? {}} path={path} onChange={onChange} />;
  return (
    <Member
      name={text.value}
      path={path}
      schema={{ ...schema, title: text.value }}
      ui={ui}
      value={value}
      onChange={onChange}
    />
  );
}

/** Sorts the names by ui:order, in which * stands for all others. */
function ordered(names, order) {
  if (!Array.isArray(order)) return names;
  const rest = names.filter((name) => !order.includes(name));
  const chosen = order.flatMap((name) => (name === '*' ? rest : names.includes(name) ? [name] : []));
  return order.includes('*') ? chosen : [...chosen, ...rest];
}

/**
 * The members of an object: first those in the schema, then all others.
 * @param {object} props
 * @param {any} props.schema of the object
 * @param {any} [props.ui]
 * @param {any} props.value
 * @param {string} [props.path]
 * @param {(value: any) => void} props.onChange
 */
export function Members({ schema, ui = {}, value, path = '', onChange }) {
  const { root, readonly, refs } = useContext(FormContext);
  const properties = isObject(schema.properties) ? schema.properties : {};
  const names = ordered(Object.keys(properties), ui['ui:order']);
  const present = new Set([...((!path && refs?.keys()) || []), ...Object.keys(value)]);
  const others = [...present].filter((name) => !Object.hasOwn(properties, name));
  const at = (name) => (path ? `${path}.${name}` : name);
  const set = (name) => (next) => onChange(put(value, name, next));
  // Records with a schema rarely need other fields. Users can still add them in the JSON editor.
  const open = schema.additionalProperties ?? (!names.length || others.length > 0);
  const more = isObject(schema.additionalProperties) ? resolve(schema.additionalProperties, root) : {};
  return (
    <div class="form">
      {names.map((name) => (
        <Member
          key={name}
          name={name}
          path={at(name)}
          schema={properties[name]}
          ui={own(ui, name)}
          value={own(value, name)}
          onChange={set(name)}
          required={schema.required?.includes?.(name)}
        />
      ))}
      {others.map((name) => (
        <Member
          key={name}
          name={name}
          path={at(name)}
          schema={more}
          ui={own(ui, name)}
          value={own(value, name)}
          onChange={set(name)}
          note={!readonly && <Remove name={name} act={() => set(name)(undefined)} />}
        />
      ))}
      {!readonly && open && <Add taken={Object.keys(value)} onAdd={(name, begin) => set(name)(begin)} />}
    </div>
  );
}

/** A list of any values, which can be moved. */
function List({ schema, ui, value, onChange, path, field }) {
  const { root, readonly } = useContext(FormContext);
  const items = resolve(schema.items, root);
  const all = value ?? [];
  const swap = (i, j) => onChange(all.with(i, all[j]).with(j, all[i]));
  return (
    <fieldset class="group">
      <legend>
        {field.label} {field.note}
      </legend>
      {(field.error || field.help) && <p class={`hint ${field.error ? 'bad' : ''}`}>{field.error || field.help}</p>}
      {all.map((item, i) => (
        <div class="item" key={i}>
          <Member
            name={String(i + 1)}
            path={`${path}.${i}`}
            schema={{ title: `${i + 1}`, ...items }}
            ui={ui.items ?? {}}
            value={item}
            onChange={(next) => onChange(next === undefined ? all.toSpliced(i, 1, null) : all.with(i, next))}
          />
          {!readonly && (
            <div class="row">
              <Button icon="up" kind="quiet small" only disabled={!i} onClick={() => swap(i, i - 1)}>
                {text.up}
              </Button>
              <Button
                icon="sink"
                kind="quiet small"
                only
                disabled={i === all.length - 1}
                onClick={() => swap(i, i + 1)}
              >
                {text.down}
              </Button>
              <Button icon="trash" kind="quiet small" only onClick={() => onChange(all.toSpliced(i, 1))}>
                {text.remove(i + 1)}
              </Button>
            </div>
          )}
        </div>
      ))}
      {!readonly && (
        <Button
          icon="plus"
          kind="small"
          onClick={() => onChange([...all, initial(items, root) ?? empty[items.type] ?? ''])}
        >
          {text.add}
        </Button>
      )}
    </fieldset>
  );
}

const empty = { number: 0, integer: 0, boolean: false, array: [], object: {} };

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isObject, put } from '../../api/json.js';
import { readonly } from '../../api/service.js';
import { Texts } from '../../objects/form/list.jsx';
import { schema as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { changeField, moveField, typeName, types, withRequired, withType } from './fields.js';

/**
 * @param {object} props
 * @param {any} props.schema
 * @param {any} props.ui uiSchema
 * @param {(schema: any, ui?: any) => void} props.onChange
 */
export function Fields({ schema, ui, onChange }) {
  const properties = isObject(schema.properties) ? schema.properties : {};
  const names = Object.keys(properties);
  const box = useRef();
  const [added, setAdded] = useState(0);
  useLayoutEffect(() => {
    const input = added > 0 ? box.current.querySelector('.field-row:last-of-type input') : null;
    input?.focus();
    input?.select();
  }, [added]);
  const add = () => {
    setAdded(added + 1);
    let name = text.newName;
    for (let n = 2; names.includes(name); n++) name = `${text.newName}${n}`;
    onChange({ type: 'object', ...schema, properties: { ...properties, [name]: { type: 'string' } } });
  };
  return (
    <div class="fields" ref={box}>
      {names.map((name, i) => (
        <Row
          key={i}
          name={name}
          names={names}
          first={!i}
          last={i === names.length - 1}
          schema={schema}
          ui={ui}
          onChange={onChange}
        />
      ))}
      {!readonly.value && (
        <Button icon="plus" kind="small" onClick={add}>
          {text.add}
        </Button>
      )}
    </div>
  );
}

function Row({ name, names, first, last, schema, ui, onChange }) {
  const property = schema.properties[name];
  const type = typeName(property, ui?.[name]);
  const required = schema.required?.includes?.(name) ?? false;
  const set = (next) => onChange(changeField(schema, name, name, next));
  const retype = (event) => {
    const next = event.target.value;
    const { [name]: own, ...others } = ui ?? {};
    const { 'ui:widget': _, ...rest } = own ?? {};
    const kept = next === 'long' ? { ...rest, 'ui:widget': 'textarea' } : rest;
    onChange(
      changeField(schema, name, name, withType(property, next)),
      Object.keys(kept).length ? { ...others, [name]: kept } : others,
    );
  };
  const toggle = () =>
    onChange(
      withRequired(
        schema,
        required ? schema.required.filter((one) => one !== name) : [...(schema.required ?? []), name],
      ),
    );
  return (
    <fieldset class="field-row" disabled={readonly.value}>
      <legend class="unseen">{name}</legend>
      <Name name={name} names={names} onChange={(next) => onChange(changeField(schema, name, next))} />
      <label>
        <span>{text.type}</span>
        <select class="input" value={type} onChange={retype}>
          {type === 'other' && <option value="other">{text.types.other}</option>}
          {Object.keys(types).map((one) => (
            <option key={one} value={one}>
              {text.types[one]}
            </option>
          ))}
        </select>
      </label>
      <label class="tick">
        <input type="checkbox" checked={required} onChange={toggle} />
        <span>{text.required}</span>
      </label>
      <div class="row">
        <Button
          icon="up"
          kind="quiet small"
          only
          disabled={first}
          onClick={() => onChange(moveField(schema, name, -1))}
        >
          {text.up(name)}
        </Button>
        <Button
          icon="sink"
          kind="quiet small"
          only
          disabled={last}
          onClick={() => onChange(moveField(schema, name, 1))}
        >
          {text.down(name)}
        </Button>
        <Button icon="trash" kind="quiet small" only onClick={() => onChange(changeField(schema, name, undefined))}>
          {text.remove(name)}
        </Button>
      </div>
      <details>
        <summary>
          {[text.more, property?.title, property?.description, property?.enum?.join(', ')].filter(Boolean).join(' · ')}
        </summary>
        <div>
          <label>
            <span>{text.title}</span>
            <input
              class="input"
              value={property?.title ?? ''}
              placeholder={name}
              onInput={(event) => set(put(property, 'title', event.target.value || undefined))}
            />
          </label>
          <label>
            <span>{text.help}</span>
            <input
              class="input"
              value={property?.description ?? ''}
              onInput={(event) => set(put(property, 'description', event.target.value || undefined))}
            />
          </label>
          {type === 'text' && (
            <div class="choices">
              <Texts
                value={property.enum}
                onChange={(next) => set(put(property, 'enum', next?.length ? next : undefined))}
                field={{ label: text.choices }}
              />
            </div>
          )}
        </div>
      </details>
    </fieldset>
  );
}

/** The new name is used when the user leaves the input, because a half-typed name can belong to another field. */
function Name({ name, names, onChange }) {
  const [typed, setTyped] = useState(name);
  useEffect(() => setTyped(name), [name]);
  const taken = typed !== name && names.includes(typed);
  const done = () => {
    if (!typed || taken) setTyped(name);
    else if (typed !== name) onChange(typed);
  };
  return (
    <label>
      <span>{text.name}</span>
      <input
        class="input"
        value={typed}
        aria-invalid={taken ? 'true' : undefined}
        spellcheck={false}
        onInput={(event) => setTyped(event.target.value)}
        onBlur={done}
      />
    </label>
  );
}

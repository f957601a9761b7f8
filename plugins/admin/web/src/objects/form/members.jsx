// The members of an object: first those in the schema, then all others.
import { useContext, useState } from 'preact/hooks';
import { isObject, put } from '../../api/json.js';
import { form as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';
import { Popover } from '../../ui/popover.jsx';
import { FormContext } from './context.js';
import { Member } from './member.jsx';
import { resolve } from './schema.js';

/** Sorts the names by ui:order, in which * stands for all others. */
function ordered(names, order) {
  if (!Array.isArray(order)) return names;
  const rest = names.filter((name) => !order.includes(name));
  const chosen = order.flatMap((name) => (name === '*' ? rest : names.includes(name) ? [name] : []));
  return order.includes('*') ? chosen : [...chosen, ...rest];
}

/**
 * @param {object} props
 * @param {any} props.schema of the object
 * @param {any} [props.ui]
 * @param {any} props.value
 * @param {string} [props.path]
 * @param {(value: any) => void} props.onChange
 */
export function Members({ schema, ui = {}, value, path = '', onChange }) {
  const { root, readonly } = useContext(FormContext);
  const properties = isObject(schema.properties) ? schema.properties : {};
  const names = ordered(Object.keys(properties), ui['ui:order']);
  const others = Object.keys(value).filter((name) => !Object.hasOwn(properties, name));
  const own = (name) => (Object.hasOwn(value, name) ? value[name] : undefined);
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
          ui={ui[name]}
          value={own(name)}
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
          ui={ui[name]}
          value={own(name)}
          onChange={set(name)}
          note={!readonly && <Remove name={name} act={() => set(name)(undefined)} />}
        />
      ))}
      {!readonly && open && <Add taken={Object.keys(value)} onAdd={(name, begin) => set(name)(begin)} />}
    </div>
  );
}

function Remove({ name, act }) {
  return (
    <Button icon="close" kind="quiet small" only onClick={act}>
      {text.remove(name)}
    </Button>
  );
}

/** The kinds of new fields, with their first value. */
export const kinds = { text: '', number: 0, boolean: false, list: [], object: {}, null: null };

/** Lets the user add a member. */
function Add({ taken, onAdd }) {
  return (
    <div>
      <Popover icon="plus" kind="quiet small" label={text.addField}>
        {(close) => <AddForm taken={taken} onAdd={onAdd} close={close} />}
      </Popover>
    </div>
  );
}

function AddForm({ taken, onAdd, close }) {
  const [name, setName] = useState('');
  const submit = (event) => {
    event.preventDefault();
    event.stopPropagation();
    if (!name || taken.includes(name)) return;
    onAdd(name, kinds[new FormData(event.target).get('kind')]);
    close();
  };
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.fieldName} error={taken.includes(name) ? text.taken : undefined}>
        {(props) => (
          <input
            {...props}
            class="input"
            value={name}
            onInput={(event) => setName(event.target.value)}
            autocomplete="off"
          />
        )}
      </Field>
      <Field label={text.fieldType}>
        {(props) => (
          <select {...props} class="input" name="kind">
            {Object.keys(kinds).map((kind) => (
              <option key={kind} value={kind}>
                {text.kinds[kind]}
              </option>
            ))}
          </select>
        )}
      </Field>
      <div class="row end">
        <Button type="submit" kind="main">
          {text.addField}
        </Button>
      </div>
    </form>
  );
}

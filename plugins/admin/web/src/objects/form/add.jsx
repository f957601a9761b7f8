// The buttons that add a member to an object, and remove one.
import { useState } from 'preact/hooks';
import { form as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';
import { Popover } from '../../ui/popover.jsx';

export function Remove({ name, act }) {
  return (
    <Button icon="close" kind="quiet small" only onClick={act}>
      {text.remove(name)}
    </Button>
  );
}

/** The kinds of new fields, with their first value. */
export const kinds = { text: '', number: 0, boolean: false, list: [], object: {}, null: null };

/** Lets the user add a member. */
export function Add({ taken, onAdd }) {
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

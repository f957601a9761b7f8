import { useState } from 'preact/hooks';
import { authenticated, everyone, permissionsOf, principalOf } from '../../objects/principals.js';
import { access as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Field } from '../../ui/field.jsx';

/**
 * Gives a permission to a person, a group or everybody.
 * @param {object} props
 * @param {string} props.kind of the object
 * @param {{id: string, uri: string}[]} props.groups
 * @param {(who: string, permission: string) => Promise<boolean>} props.onShare returns whether it was done
 */
export function Share({ kind, groups, onShare }) {
  const [whom, setWhom] = useState('person');
  const [name, setName] = useState('');
  const [permission, setPermission] = useState('read');
  const who = whom === 'person' ? principalOf(name.trim()) : whom;
  const submit = async (event) => {
    event.preventDefault();
    if (await onShare(who, permission)) setName('');
  };
  return (
    <form class="share" onSubmit={submit}>
      <h3>{text.shareWith}</h3>
      <Field label={text.whom}>
        {(props) => (
          <select {...props} class="input" value={whom} onChange={(event) => setWhom(event.target.value)}>
            <option value="person">{text.person}</option>
            {groups.map(({ uri, id }) => (
              <option key={uri} value={uri}>
                {text.group(id)}
              </option>
            ))}
            <option value={authenticated}>{text.authenticated}</option>
            <option value={everyone}>{text.everyone}</option>
          </select>
        )}
      </Field>
      {whom === 'person' && (
        <Field label={text.name}>
          {(props) => (
            <input
              {...props}
              class="input"
              value={name}
              required
              onInput={(event) => setName(event.target.value)}
              autocomplete="off"
            />
          )}
        </Field>
      )}
      <Field label={text.may}>
        {(props) => (
          <select {...props} class="input" value={permission} onChange={(event) => setPermission(event.target.value)}>
            {permissionsOf[kind].map((one) => (
              <option key={one} value={one}>
                {text.permissions[one]}
              </option>
            ))}
          </select>
        )}
      </Field>
      <Button type="submit" kind="main" icon="share">
        {text.share}
      </Button>
      {whom === 'person' && <p class="dim">{text.nameHelp}</p>}
    </form>
  );
}

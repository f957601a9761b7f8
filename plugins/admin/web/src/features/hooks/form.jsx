// The form of a webhook in metadata.
import { useState } from 'preact/hooks';
import { common, declared as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Check, Field } from '../../ui/field.jsx';
import { newSecret } from './secret.js';

const choices = { actions: Object.keys(text.actionNames), resources: Object.keys(text.resourceNames) };
const fitting = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/;

const words = (value) => value.split(/[\s,]+/).filter(Boolean);

/** What the server stores. Null removes a member, and then there is no such condition. */
function webhookOf({ url, actions, resources, ...lists }) {
  const some = (chosen, all) => (chosen.length === all.length ? null : chosen);
  const filters = Object.entries(lists).map(([name, value]) => [name, words(value).length ? words(value) : null]);
  return {
    url,
    actions: some(actions, choices.actions),
    resources: some(resources, choices.resources),
    ...Object.fromEntries(filters),
  };
}

function valuesOf(webhook, kind) {
  const lists = kind === 'bucket' ? ['collections', 'ids', 'fields'] : ['ids', 'fields'];
  return {
    url: webhook?.url ?? 'https://',
    actions: webhook?.actions?.length ? webhook.actions : choices.actions,
    resources: webhook ? (webhook.resources?.length ? webhook.resources : choices.resources) : ['record'],
    ...Object.fromEntries(lists.map((name) => [name, (webhook?.[name] ?? []).join(' ')])),
  };
}

/**
 * @param {object} props
 * @param {string} props.name empty for a new one
 * @param {'bucket' | 'collection'} props.kind of the object that declares it
 * @param {object} [props.webhook]
 * @param {string[]} props.taken names in use
 * @param {(name: string, webhook: object) => Promise<void>} props.onSave
 * @param {() => void} props.onClose
 */
export function Form({ name: known, kind, webhook, taken, onSave, onClose }) {
  const [name, setName] = useState(known);
  const [values, setValues] = useState(() => valuesOf(webhook, kind));
  const [renew, setRenew] = useState(false);
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const put = (field, value) => (setValues({ ...values, [field]: value }), setError(''));
  const nameError = known || !name ? '' : taken.includes(name) ? text.taken : fitting.test(name) ? '' : text.nameWrong;
  const empty = !values.actions.length || !values.resources.length;
  const submit = async (event) => {
    event.preventDefault();
    setBusy(true);
    try {
      await onSave(name, { ...webhookOf(values), ...((renew || !webhook) && { secret: newSecret() }) });
    } catch (problem) {
      setError(problem.message);
      setBusy(false);
    }
  };
  const input = (value, change, more) => (props) => (
    <input
      {...props}
      class="input"
      value={value}
      autocomplete="off"
      spellcheck={false}
      onInput={(event) => change(event.target.value.trimStart())}
      {...more}
    />
  );
  return (
    <Dialog title={known ? text.editTitle(known) : text.newTitle} onClose={onClose}>
      <form class="form" onSubmit={submit}>
        {!known && (
          <Field label={text.name} help={text.nameHelp} error={nameError}>
            {input(name, setName, { required: true, autofocus: true })}
          </Field>
        )}
        <Field label={text.url} help={text.urlHelp}>
          {input(values.url, (value) => put('url', value), { type: 'url', required: true })}
        </Field>
        <Choices
          label={text.actions}
          names={text.actionNames}
          value={values.actions}
          onChange={(v) => put('actions', v)}
        />
        <Choices
          label={text.resources}
          names={text.resourceNames}
          value={values.resources}
          onChange={(value) => put('resources', value)}
        />
        <details open={Object.keys(text.lists).some((list) => values[list])}>
          <summary>{text.filters}</summary>
          <div class="form">
            {Object.keys(text.lists)
              .filter((list) => values[list] !== undefined)
              .map((list) => (
                <Field key={list} label={text.lists[list]} help={text.listHelp[list]}>
                  {input(values[list], (value) => put(list, value))}
                </Field>
              ))}
          </div>
        </details>
        {webhook && (
          <Check
            label={text.renew}
            help={text.renewHelp}
            checked={renew}
            onChange={(event) => setRenew(event.target.checked)}
          />
        )}
        {error && (
          <p class="bad" role="alert">
            {error}
          </p>
        )}
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind="main" disabled={busy || !name || Boolean(nameError) || empty}>
            {common.save}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

function Choices({ label, names, value, onChange }) {
  const toggle = (name) => onChange(value.includes(name) ? value.filter((other) => other !== name) : [...value, name]);
  return (
    <fieldset class="choices">
      <legend>{label}</legend>
      {Object.entries(names).map(([name, title]) => (
        <Check key={name} label={title} checked={value.includes(name)} onChange={() => toggle(name)} />
      ))}
      {!value.length && <p class="bad">{text.choose}</p>}
    </fieldset>
  );
}

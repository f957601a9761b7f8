// Adds a webhook. One for all data needs lines in the settings of each node, which are shown to copy.
// One for a bucket or a collection is a form there.
import { useEffect, useState } from 'preact/hooks';
import { buckets, loadBuckets } from '../../objects/buckets.js';
import { adding as text, common } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { go, href } from '../../ui/router.js';
import { newSecret } from './secret.js';

/** @param {{metadata: boolean, onClose: () => void}} props metadata: whether buckets may declare webhooks */
export function Adding({ metadata, onClose }) {
  const [place, setPlace] = useState('settings');
  return (
    <Dialog title={text.title} onClose={onClose}>
      <Field label={text.where}>
        {(props) => (
          <select {...props} class="input" value={place} onChange={(event) => setPlace(event.target.value)}>
            {Object.entries(text.places).map(([value, label]) => (
              <option value={value}>{label}</option>
            ))}
          </select>
        )}
      </Field>
      {place === 'settings' && <Lines />}
      {place === 'data' && metadata && <Choose onClose={onClose} />}
      {place === 'data' && !metadata && (
        <>
          <p>{text.off}</p>
          <Line label={text.lines}>quinto.webhooks</Line>
        </>
      )}
    </Dialog>
  );
}

const fitting = /^[a-z0-9_-]{1,64}$/;

function Lines() {
  const [values, setValues] = useState({ name: 'hook', url: 'https://', bucket: '' });
  const [secret] = useState(newSecret);
  const { name, url, bucket } = values;
  const input = (field, more) => (props) => (
    <input
      {...props}
      class="input"
      value={values[field]}
      autocomplete="off"
      spellcheck={false}
      onInput={(event) => setValues({ ...values, [field]: event.target.value.trim() })}
      {...more}
    />
  );
  const settings = { use: 'quinto.webhook', url, secret, ...(bucket && { bucket }) };
  const lines = [
    `event_listeners = ${name}`,
    ...Object.entries(settings).map(([key, value]) => `event_listeners.${name}.${key} = ${value}`),
  ];
  const ready = fitting.test(name) && /^https?:\/\/[^\s/]+/.test(url);
  return (
    <>
      <Field label={text.name} help={text.nameHelp}>
        {input('name')}
      </Field>
      <Field label={text.url}>{input('url', { inputmode: 'url' })}</Field>
      <Field label={text.bucket} help={text.bucketHelp}>
        {input('bucket')}
      </Field>
      {!ready && <p class="dim">{text.fillIn}</p>}
      {ready && (
        <>
          <p>{text.how}</p>
          <Line label={text.lines}>{lines.join('\n')}</Line>
          <p>{text.known(name)}</p>
          <p class="dim">{text.secret}</p>
        </>
      )}
    </>
  );
}

function Choose({ onClose }) {
  useEffect(() => {
    if (!buckets.value) loadBuckets();
  }, []);
  const places = (buckets.value ?? []).flatMap(({ id, collections }) => [
    [id],
    ...(collections ?? []).map((collection) => [id, collection]),
  ]);
  const submit = (event) => {
    event.preventDefault();
    const ids = new FormData(event.target).get('place').split('/');
    go(href(['data', ...ids, '-', 'webhooks'], { add: 'yes' }));
  };
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.object}>
        {(props) => (
          <select {...props} class="input" name="place" required>
            {places.map((ids) => (
              <option value={ids.join('/')}>{ids.join(' / ')}</option>
            ))}
          </select>
        )}
      </Field>
      <footer>
        <Button onClick={onClose}>{common.cancel}</Button>
        <Button type="submit" kind="main" disabled={!places.length}>
          {text.next}
        </Button>
      </footer>
    </form>
  );
}

// The dialog for new buckets, collections and groups.
import { useState } from 'preact/hooks';
import { list, path } from '../api/paths.js';
import { loadBuckets } from '../objects/buckets.js';
import { validId } from '../objects/edit/form.jsx';
import { create } from '../objects/edit/save.js';
import { common, make as text } from '../text.js';
import { Button } from '../ui/button.jsx';
import { Dialog } from '../ui/dialog.jsx';
import { Field } from '../ui/field.jsx';
import { go, href } from '../ui/router.js';

const addresses = {
  bucket: (ids) => href(['data', ...ids]),
  collection: (ids) => href(['data', ...ids]),
  group: ([bucket]) => href(['data', bucket, '-', 'groups']),
};

/**
 * @param {object} props
 * @param {'bucket' | 'collection' | 'group'} props.kind
 * @param {string[]} [props.ids] the bucket in which to create it
 * @param {() => void} props.onClose
 */
export function Make({ kind, ids = [], onClose }) {
  const [id, setId] = useState('');
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const submit = async (event) => {
    event.preventDefault();
    setBusy(true);
    const target = kind === 'group' ? `${list('groups', ...ids)}/${encodeURIComponent(id)}` : path(...ids, id);
    try {
      await create(target, kind === 'group' ? { members: [] } : {});
      if (kind !== 'group') await loadBuckets();
      onClose();
      go(addresses[kind]([...ids, id]));
    } catch (problem) {
      setError(
        problem.status === 412 ? text.taken[kind] : problem.status === 403 ? text.forbidden[kind] : problem.message,
      );
      setBusy(false);
    }
  };
  const wrong = id && !validId.test(id) ? text.wrong : '';
  return (
    <Dialog title={text.title[kind]} onClose={onClose}>
      <p class="dim">{text.about[kind]}</p>
      <form class="form" onSubmit={submit}>
        <Field label={text.id} error={wrong || error} help={text.help}>
          {(props) => (
            <input
              {...props}
              class="input"
              value={id}
              required
              autofocus
              autocomplete="off"
              spellcheck={false}
              onInput={(event) => (setId(event.target.value), setError(''))}
            />
          )}
        </Field>
        <footer>
          <Button onClick={onClose}>{common.cancel}</Button>
          <Button type="submit" kind="main" disabled={busy || !id || Boolean(wrong)}>
            {common.create}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

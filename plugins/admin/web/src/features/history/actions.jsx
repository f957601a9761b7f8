// What the history of a bucket, a collection or a record offers besides its entries.
import { useState } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { buckets } from '../../objects/buckets.js';
import { Moment } from '../../objects/list/filterbar.jsx';
import { common, past, undoing } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { go, href } from '../../ui/router.js';
import { openUndoing } from './undoing.jsx';

const minute = 60_000;
const hour = 60 * minute;

/**
 * @param {object} props
 * @param {string[]} props.ids the bucket, the collection or the record
 * @param {any[]} props.entries of the history, as far as they are shown
 * @param {() => void} props.onChange is called when something was written
 */
export function Actions({ ids, entries, onChange }) {
  return (
    <div class="row actions">
      <Button kind="small" icon="history" onClick={() => openPast(ids)}>
        {past.open}
      </Button>
      {!readonly.value && (
        <Button
          kind="small"
          icon="undo"
          onClick={() =>
            openUndoing(
              ids,
              entries.map(({ user_id: user }) => user),
              onChange,
            )
          }
        >
          {undoing.open}
        </Button>
      )}
    </div>
  );
}

const openPast = (ids) =>
  show((close) => (
    <Dialog title={past.title} onClose={close}>
      <Choose ids={ids} close={close} />
    </Dialog>
  ));

/** Asks for the time, and for the collection if the user looks at a bucket. */
function Choose({ ids, close }) {
  const [at, setAt] = useState(() => String(Math.floor((Date.now() - hour) / minute) * minute));
  const [collection, setCollection] = useState(ids[1] ?? '');
  const known = buckets.value?.find(({ id }) => id === ids[0])?.collections ?? [];
  const submit = (event) => {
    event.preventDefault();
    close();
    go(href(['data', ids[0], collection.trim(), '-', 'history'], { at, record: ids[2] }));
  };
  return (
    <form class="form" onSubmit={submit}>
      <p>{past.help}</p>
      {ids.length === 1 && (
        <Field label={past.collection}>
          {(props) => (
            <>
              <input
                {...props}
                class="input"
                list={`${props.id}-list`}
                value={collection}
                required
                autocomplete="off"
                onInput={(event) => setCollection(event.target.value)}
              />
              <datalist id={`${props.id}-list`}>
                {known.map((id) => (
                  <option key={id} value={id} />
                ))}
              </datalist>
            </>
          )}
        </Field>
      )}
      <Moment value={at} onChange={setAt} />
      <footer>
        <Button onClick={close}>{common.cancel}</Button>
        <Button type="submit" kind="main">
          {past.show}
        </Button>
      </footer>
    </form>
  );
}

// The indexes of a collection: how far this node has built them, and which queries use them.
import { useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { change, share, shown } from '../../objects/collection.js';
import { common, indexes as text, size } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { withIndex } from './advice.js';
import { Form } from './form.jsx';

/** @param {{ids: string[]}} props bucket and collection */
export function Indexes({ ids }) {
  const [all, setAll] = useState(null);
  const [failure, setFailure] = useState(null);
  const [adding, setAdding] = useState(false);
  const load = () => get(list('indexes', ...ids)).then(({ json }) => setAll(json.data), setFailure);
  useRepeated(load, [shown.value?.data]);
  if (!all) return failure ? <Failure error={failure} retry={load} /> : <Loading />;

  const create = (name, index) => change(ids, (data) => withIndex(data, name, index), text.added(name));
  const remove = (name) => share(ids, (data) => withIndex(data, name), text.deleted(name));
  const add = !readonly.value && (
    <Button icon="plus" kind="main" onClick={() => setAdding(true)}>
      {text.add}
    </Button>
  );
  return (
    <div class="page indexes">
      {all.length === 0 ? (
        <Empty icon="filter" title={text.none}>
          <p>{text.about}</p>
          {add}
        </Empty>
      ) : (
        <header class="row">
          <p class="dim fill">{text.about}</p>
          {add}
        </header>
      )}
      {all.map((index) => (
        <Index key={index.id} index={index} onDelete={() => remove(index.id)} />
      ))}
      {adding && <Form taken={all.map(({ id }) => id)} onSave={create} onClose={() => setAdding(false)} />}
    </div>
  );
}

function Index({ index, onDelete }) {
  const kind = index.text ? 'text' : index.each ? 'each' : 'values';
  const fields = `${text.kinds[kind]}: ${(index.text ?? index.fields).join(', ')}`;
  return (
    <section aria-label={index.id}>
      <header class="row">
        <h2>{index.id}</h2>
        <span class={`fill ${index.state === 'ready' ? 'dim' : 'warn'}`}>
          {text.states[index.state](index.progress)}
        </span>
        {!readonly.value && (
          <Button kind="small danger" icon="trash" onClick={onDelete}>
            {common.remove}
          </Button>
        )}
      </header>
      <p>{[fields, index.count && text.counted, index.bytes && size(index.bytes)].filter(Boolean).join(' · ')}</p>
      <p class="dim">{text.uses(index.uses)}</p>
      <ul>
        {index.queries?.map(({ shape, count }) => (
          <li key={shape}>
            <code>{shape}</code> <span class="dim">{text.times(count)}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

// Saved filters: the user's own, which this browser keeps, and those for everybody, which are in the
// metadata of the collection.
import { useState } from 'preact/hooks';
import { isObject, put } from '../../api/json.js';
import { readonly } from '../../api/service.js';
import { share } from '../../objects/collection.js';
import { common, views as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Check, Field } from '../../ui/field.jsx';
import { kept } from '../../ui/kept.js';
import { Popover } from '../../ui/popover.jsx';
import { go, withQuery } from '../../ui/router.js';

const most = 100; // shared views to list

const stored = (meta) => (isObject(meta.admin) && Array.isArray(meta.admin.views) ? meta.admin.views : []);

/** Returns the views in the metadata. Other programs can have written anything there. */
function sharedViews(meta) {
  const isText = (value) => value === undefined || value === null || typeof value === 'string';
  const fits = (view) => isObject(view) && view.name && [view.name, view.filter, view.sort].every(isText);
  return stored(meta).filter(fits).slice(0, most);
}

const without = (views, name) => views.filter((view) => view?.name !== name);

/** Returns the metadata with other views. */
function withViews(data, views) {
  const admin = put(isObject(data.admin) ? data.admin : {}, 'views', views.length ? views : undefined);
  return put(data, 'admin', Object.keys(admin).length ? admin : undefined);
}

/** @param {{ids: string[], meta: any, filter: string, sort: string}} props */
export function Views({ ids, meta, filter, sort }) {
  const mine = kept(`views.${ids.join('/')}`, []);
  const shared = sharedViews(meta);
  const any = mine.value.length + shared.length > 0;
  if (!any && !filter && !sort) return null;
  const save = (view, everybody) => {
    if (!everybody) mine.value = [...without(mine.value, view.name), view];
    else share(ids, (data) => withViews(data, [...without(stored(data), view.name), view]), text.saved(view.name));
  };
  const withdraw = ({ name }) => share(ids, (data) => withViews(data, without(stored(data), name)), text.removed(name));
  return (
    <Popover icon="star" kind="quiet small" label={text.title}>
      {(close) => (
        <div class="form">
          <List
            title={shared.length > 0 && text.mine}
            views={mine.value}
            close={close}
            onRemove={(view) => (mine.value = mine.value.filter((other) => other !== view))}
          />
          <List
            title={text.shared}
            views={shared}
            close={close}
            onRemove={!readonly.value && ((view) => (close(), withdraw(view)))}
          />
          {(filter || sort) && <Save filter={filter} sort={sort} onSave={save} close={close} />}
          {any && (filter || sort) && (
            <Button kind="quiet" onClick={() => (close(), go(withQuery({ q: undefined, sort: undefined })))}>
              {text.all}
            </Button>
          )}
        </div>
      )}
    </Popover>
  );
}

function List({ title, views, close, onRemove }) {
  if (!views.length) return null;
  return (
    <div>
      {title && <p class="dim">{title}</p>}
      <ul class="views">
        {views.map((view) => (
          <li key={view.name} class="row">
            <a class="menu-item" href={withQuery({ q: view.filter, sort: view.sort })} onClick={close}>
              {view.name}
            </a>
            {onRemove && (
              <Button icon="close" kind="quiet small" only onClick={() => onRemove(view)}>
                {text.remove(view.name)}
              </Button>
            )}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Save({ filter, sort, onSave, close }) {
  const [name, setName] = useState('');
  const [everybody, setEverybody] = useState(false);
  const submit = (event) => {
    event.preventDefault();
    onSave(put(put({ name }, 'filter', filter || undefined), 'sort', sort || undefined), everybody);
    setName('');
    if (everybody) close();
  };
  return (
    <form class="form" onSubmit={submit}>
      <Field label={text.name} help={text.help}>
        {(props) => (
          <input
            {...props}
            class="input"
            value={name}
            required
            autocomplete="off"
            onInput={(event) => setName(event.target.value)}
          />
        )}
      </Field>
      {!readonly.value && (
        <Check label={text.share} checked={everybody} onChange={(event) => setEverybody(event.target.checked)} />
      )}
      <div class="row end">
        <Button type="submit" kind="main">
          {common.save}
        </Button>
      </div>
    </form>
  );
}

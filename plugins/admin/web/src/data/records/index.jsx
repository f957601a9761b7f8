// The records of a collection: the list, and beside it the one that is open.
import { useEffect, useMemo, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { list as listPath, path } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { searchIn } from '../../features/indexes/advice.js';
import { Offer } from '../../features/indexes/offer.jsx';
import { hasDraft } from '../../objects/edit/draft.js';
import { schemaLike } from '../../objects/form/schema.js';
import { chosenColumns, guessedFields, ownFields, widthsOf } from '../../objects/list/columns.js';
import { useSelection } from '../../objects/list/selection.js';
import { records as text } from '../../text.js';
import { useKeys } from '../../ui/keys.jsx';
import { lazy } from '../../ui/lazy.jsx';
import { go, href, route } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { Table } from '../../ui/table.jsx';
import { Record } from '../record/index.jsx';
import { NoRecords } from './empty.jsx';
import { openImport } from './importing.jsx';
import { Selected } from './selected.jsx';
import { tableColumns } from './tablecolumns.jsx';
import { Toolbar } from './toolbar.jsx';
import { useList } from './uselist.js';

const Cell = lazy(() => import('../../more.js'), 'Cell');

const probe = 5; // records to read to find the fields of a collection without a schema
const flash = 3000; // ms for which a changed row is highlighted

/** Returns the fields to show; null until they are known. */
function useFields(ids, meta) {
  const linked = route.value.query.get('cols');
  const chosen = useMemo(() => linked?.split(','), [linked]) ?? chosenColumns(...ids).value.fields;
  const own = ownFields(meta);
  const [guessed, setGuessed] = useState(null);
  const known = chosen ?? (own.length ? own : guessed);
  const guess = () =>
    get(`${listPath('records', ...ids)}?_limit=${probe}`).then(
      ({ json }) => setGuessed(guessedFields(json.data)),
      () => setGuessed(['id']),
    );
  useEffect(() => {
    if (!known) guess();
  }, [Boolean(known)]);
  // The first record of an empty collection shows which fields there are.
  const learn = () => known === guessed && guessed.length === 1 && guess();
  return { fields: known, learn };
}

/** @param {{ids: string[], meta: any}} props bucket and collection, with its metadata */
export function Records({ ids, meta }) {
  const { fields, learn } = useFields(ids, meta);
  return fields ? <Both ids={ids} meta={meta} fields={fields} learn={learn} /> : <Loading />;
}

function Both({ ids, meta, fields, learn }) {
  const { path: parts, query } = route.value;
  const filter = query.get('q') ?? '';
  const search = searchIn(meta, filter);
  const sort = query.get('sort') || (search.words ? `-${search.name}` : meta.sort) || '';
  const { list, old } = useList(ids, { filter, sort, fields });
  const isNew = parts[3] === '-';
  const open = isNew ? undefined : parts[3];
  const rest = { ...Object.fromEntries(query), tab: undefined };
  const show = (id) => go(href(['data', ...ids, id], query));
  const close = () => go(href(['data', ...ids], rest));
  const make = () => go(href(['data', ...ids, '-', 'new'], rest));
  useKeys({
    n: () => !readonly.value && make(),
    e: () => document.querySelector('.record .field .input')?.focus(),
  });
  // Without a schema, the form of a new record has the fields of the others.
  useEffect(() => void (list.count && learn()), [list, list.count > 0]);
  const like = useMemo(() => schemaLike(list.sample()), [list, list.count > 0]);

  const step = (by) => {
    const next = list.row(list.indexOf(open) + by);
    if (next) show(next.id);
  };
  const saved = ({ data }) => {
    list.insert(data);
    if (isNew) show(data.id);
  };
  const deleted = (id) => {
    list.remove(id);
    close();
  };
  return (
    <div class={`records ${parts[3] ? 'open' : ''}`}>
      <div class={`list ${old ? 'old' : ''}`}>
        <Toolbar
          ids={ids}
          meta={meta}
          fields={fields}
          list={list}
          filter={filter}
          sort={query.get('sort')}
          onNew={make}
        />
        {!old && <Offer ids={ids} meta={meta} filter={filter} sort={sort} scanned={list.scanned.value} />}
        <Rows
          ids={ids}
          meta={meta}
          like={like}
          fields={fields}
          list={list}
          filter={filter}
          sort={sort}
          open={open}
          onOpen={show}
          onClose={() => go(href(['data', ...ids], rest), { replace: true })}
          onNew={make}
        />
      </div>
      {parts[3] && (
        <Record
          key={open ?? '-'}
          ids={open ? [...ids, open] : ids}
          meta={meta}
          like={like}
          onSaved={saved}
          onDeleted={deleted}
          onStep={step}
          onClose={close}
        />
      )}
    </div>
  );
}

function Rows({ ids, meta, like, fields, list, filter, sort, open, onOpen, onClose, onNew }) {
  const selection = useSelection(list);
  const [editing, setEditing] = useState(null);
  const chosen = chosenColumns(...ids);
  const fitting = useMemo(() => widthsOf(meta, fields, list.sample()), [list, list.count > 0]);
  const resize = (key, width) => (chosen.value = { ...chosen.value, widths: { ...chosen.value.widths, [key]: width } });
  const failure = list.failure.value;
  if (failure && !list.count) return <Failure error={failure} retry={() => list.reset()} />;
  const columns = tableColumns({
    bucket: ids[0],
    meta,
    fields,
    widths: { ...fitting, ...chosen.value.widths },
    rows: list.sample(),
    sort: sort || '-last_modified',
    total: list.total.value,
  });
  const isFresh = ({ id }) => Date.now() - (list.changed.get(id) ?? 0) < flash;
  const mark = (record) =>
    `${isFresh(record) ? 'changed' : ''} ${hasDraft(path(...ids, record.id)) ? 'edited' : ''}`.trim();
  const edit = (record, field, cell) => {
    if (hasDraft(path(...ids, record.id))) return onOpen(record.id); // its form has changes that are not saved
    onClose(); // the first click of a double click has opened the record
    setTimeout(() => setEditing({ id: record.id, field, cell })); // once its form has let go of the draft
  };
  return (
    <>
      <Table
        label={text.label(ids[1])}
        columns={columns}
        count={list.count}
        row={(i) => list.row(i)}
        total={list.total.value}
        current={open}
        selection={selection}
        href={(record) => href(['data', ...ids, record.id], route.value.query)}
        onOpen={(record) => onOpen(record.id)}
        onSee={(first, last) => list.see(first, last)}
        onResize={resize}
        onEdit={readonly.value ? undefined : edit}
        mark={mark}
      >
        {!list.whole && !list.count && <Loading rows={12} />}
        {list.whole && !list.count && (
          <NoRecords ids={ids} filter={filter} onNew={onNew} onImport={() => openImport(ids, () => list.reset())} />
        )}
      </Table>
      {selection.size > 0 && (
        <Selected ids={ids} meta={meta} like={like} list={list} selection={selection} filter={filter} fields={fields} />
      )}
      {editing && (
        <Cell
          key={editing}
          ids={[...ids, editing.id]}
          field={editing.field}
          meta={meta}
          like={like}
          cell={editing.cell}
          onSaved={({ data }) => list.replace(data, true)}
          onClose={() => setEditing(null)}
        />
      )}
    </>
  );
}

// A collection as it was at an earlier time, with what has changed since. Records can be brought back.
import { useEffect, useMemo, useState } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { shown } from '../../objects/collection.js';
import { guessedFields, ownFields, titleOf, widthsOf } from '../../objects/list/columns.js';
import { Moment } from '../../objects/list/filterbar.jsx';
import { useSelection } from '../../objects/list/selection.js';
import { at as valueAt, Value } from '../../objects/list/value.jsx';
import { common, count, past as text, selected } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Tabs } from '../../ui/head.jsx';
import { go, href, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Table } from '../../ui/table.jsx';
import { moment } from '../../ui/time.jsx';
import { openBack, RowDialog } from './back.jsx';
import { readPast } from './reading.js';

const sampled = 30; // records that decide the columns
const stateWidth = 110; // px
const views = ['then', 'changed', 'deleted', 'added'];

/** Whether a row belongs to a view. */
const fits = { then: ({ state }) => state !== 'added' };
for (const view of views.slice(1)) fits[view] = ({ state }) => state === view;

/** @param {{ids: string[], at: number}} props bucket and collection, and the time in ms */
export function Past({ ids, at }) {
  const [rows, setRows] = useState(null);
  const [failure, setFailure] = useState(null);
  const [read, setRead] = useState(0);
  const [version, setVersion] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    setFailure(null);
    readPast(ids, at, stop.signal, setRead).then(setRows, (error) => stop.signal.aborted || setFailure(error));
    return () => stop.abort();
  }, [at, version]);
  const again = () => setVersion((n) => n + 1);
  return (
    <div class="records">
      <div class="list past">
        <Bar ids={ids} at={at} rows={rows} />
        {failure && <Failure error={failure} retry={again} />}
        {!failure && !rows && (
          <>
            <p class="toolbar dim" role="status">
              {text.reading(read)}
            </p>
            <Loading rows={12} />
          </>
        )}
        {!failure && rows && <Rows key={rows} ids={ids} at={at} all={rows} onEnd={again} />}
      </div>
    </div>
  );
}

const viewNow = () => {
  const wanted = route.value.query.get('show');
  return views.includes(wanted) ? wanted : 'then';
};

function Bar({ ids, at, rows }) {
  const [value, setValue] = useState(String(at));
  useEffect(() => setValue(String(at)), [at]);
  const submit = (event) => {
    event.preventDefault();
    go(withQuery({ at: value, record: undefined }));
  };
  const view = viewNow();
  const tabs = views.map((one) => ({
    label: text.tabs[one](rows ? count(rows.filter(fits[one]).length) : '…'),
    href: withQuery({ show: one === 'then' ? undefined : one, record: undefined }),
    current: view === one,
  }));
  return (
    <div class="toolbar">
      <form class="row" onSubmit={submit}>
        <Button kind="quiet" icon="left" only href={href(['data', ...ids, '-', 'history'])}>
          {common.back}
        </Button>
        <Moment label={text.date} value={value} onChange={setValue} />
        <Button type="submit">{text.show}</Button>
      </form>
      <Tabs label={text.views} items={tabs} />
    </div>
  );
}

function Rows({ ids, at, all, onEnd }) {
  const view = viewNow();
  const rows = useMemo(() => all.filter(fits[view]), [all, view]);
  const list = useMemo(() => ({ row: (i) => rows[i], count: rows.length, total: { value: rows.length } }), [rows]);
  const selection = useSelection(list);
  const meta = shown.value?.data ?? {};
  const columns = useMemo(() => columnsOf(meta, all), [meta, all]);
  const wanted = route.value.query.get('record');
  const chosen = selection.size ? rows.filter(({ id }) => selection.has(id)) : rows;
  const adding = view === 'added';
  const back = (some) => openBack({ ids, at, rows: some, adding, onEnd });
  return (
    <>
      <Table
        label={text.label(ids[1], moment(at))}
        columns={columns}
        count={rows.length}
        row={list.row}
        selection={selection}
        current={wanted}
        href={({ id }) => withQuery({ record: id })}
        onOpen={({ id }) => go(withQuery({ record: id }))}
      >
        {!rows.length && (
          <Empty icon="history" title={text.none[view]}>
            <p>{text.noneText}</p>
          </Empty>
        )}
      </Table>
      {rows.length > 0 && !readonly.value && (
        <div class="selected-bar" role="region" aria-label={selected.label}>
          {selection.size > 0 && <span>{selected.count(selection.size)}</span>}
          <Button
            kind={adding ? 'small danger' : 'small'}
            icon={adding ? 'trash' : 'undo'}
            disabled={chosen.every(({ state }) => state === 'same')}
            onClick={() => back(chosen)}
          >
            {text[adding ? 'remove' : 'back'][selection.size ? 'some' : 'all']}
          </Button>
        </div>
      )}
      {wanted && (
        <RowDialog
          ids={ids}
          id={wanted}
          row={all.find(({ id }) => id === wanted)}
          onBack={readonly.value ? undefined : (row) => back([row])}
          onClose={() => go(withQuery({ record: undefined }))}
        />
      )}
    </>
  );
}

/** @returns {import('../../ui/table.jsx').Column[]} */
function columnsOf(meta, rows) {
  const records = rows.slice(0, sampled).map(({ record }) => record);
  const own = ownFields(meta);
  const fields = own.length ? own : guessedFields(records);
  const widths = widthsOf(meta, fields, records);
  return [
    ...fields.map((field) => ({
      key: field,
      title: titleOf(meta, field),
      width: widths[field],
      cell: ({ record }) => (field === 'id' ? <code>{record.id}</code> : <Value value={valueAt(record, field)} />),
    })),
    { key: 'since', title: text.since, width: stateWidth, cell: ({ state }) => text.states[state] },
  ];
}

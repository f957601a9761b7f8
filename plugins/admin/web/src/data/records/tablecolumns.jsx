// Makes the columns for ui/table.jsx.
import { own } from '../../api/json.js';
import { plain, refsOf, titleOf, typeOf } from '../../objects/list/columns.js';
import { quoted, unquoted } from '../../objects/list/filters.js';
import { at, Value } from '../../objects/list/value.jsx';
import { records as text } from '../../text.js';
import { go, href, withQuery } from '../../ui/router.js';
import { Ago } from '../../ui/time.jsx';

const longList = 500_000; // records: sorting more takes a second or longer
const changedWidth = 120; // px

/** Makes a column sortable. A second click reverses the order. */
function sorting(field, sort, total) {
  const down = sort.startsWith('-');
  const isSorted = sort !== '' && unquoted(down ? sort.slice(1) : sort) === field;
  const isTime = field === 'last_modified';
  const next = ((isSorted ? !down : isTime) ? '-' : '') + quoted(field);
  return {
    sorted: isSorted ? (down ? 'descending' : 'ascending') : undefined,
    tip: total >= longList && !isTime ? text.slowSort : undefined,
    sort: () => go(withQuery({ sort: next })),
  };
}

/** Shows a value. With the collection that it refers to, it is a link. */
function shown(value, to) {
  if (!to || typeof value !== 'string') return <Value value={value} />;
  return (
    <a href={href(['data', ...to, value])} tabindex="-1" onClick={(event) => event.stopPropagation()}>
      <Value value={value} />
    </a>
  );
}

/**
 * @param {object} options
 * @param {string} options.bucket
 * @param {any} options.meta of the collection
 * @param {string[]} options.fields
 * @param {Record<string, number>} options.widths px
 * @param {any[]} options.rows some records
 * @param {string} options.sort as the API has it
 * @param {number | null} options.total
 * @returns {import('../../ui/table.jsx').Column[]}
 */
export function tableColumns({ bucket, meta, fields, widths, rows, sort, total }) {
  const refs = refsOf(meta, bucket);
  refs.delete(fields[0]); // that column is the link to the record itself
  const columns = fields.map((field) => ({
    key: field,
    title: titleOf(meta, field),
    width: own(widths, field),
    editable: !plain.includes(field),
    align: ['number', 'integer'].includes(typeOf(meta, field, rows)) ? 'end' : undefined,
    cell: (record) => (field === 'id' ? <code>{record.id}</code> : shown(at(record, field), refs.get(field))),
    ...sorting(field, sort, total),
  }));
  const changed = {
    key: 'last_modified',
    title: titleOf(meta, 'last_modified'),
    width: widths.last_modified ?? changedWidth,
    cell: (record) => (
      <span class="dim">
        <Ago ms={Number(record.last_modified)} />
      </span>
    ),
    ...sorting('last_modified', sort, total),
  };
  return [...columns, changed];
}

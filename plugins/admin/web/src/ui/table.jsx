// A table of any length. Only the visible rows are in the page. The arrow keys move between rows,
// Enter opens a row, and Space selects it. If cells can be edited, the left and right arrow keys move
// between them, and "e" or a double click edits one.
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { common } from '../text.js';
import { Row, Title } from './row.jsx';
import { rowHeight, rowsInSight, scrollFor } from './window.js';

/**
 * @typedef {object} Column
 * @property {string} key
 * @property {string} title
 * @property {(row: any) => any} cell
 * @property {number} [width] px
 * @property {'end'} [align] for numbers
 * @property {'ascending' | 'descending'} [sorted]
 * @property {string} [tip] shown before the user sorts
 * @property {() => void} [sort] makes the title a button
 * @property {boolean} [editable]
 */

/**
 * @typedef {object} Selection
 * @property {(id: string) => boolean} has
 * @property {(index: number, range: boolean) => void} toggle
 * @property {() => void} all
 * @property {boolean} whole whether all rows are selected
 */

/**
 * @param {object} props
 * @param {string} props.label
 * @param {Column[]} props.columns
 * @param {number} props.count of the rows
 * @param {(index: number) => any} props.row null while it is loading
 * @param {(row: any) => string} [props.id] of a row
 * @param {number} [props.total] number of rows on the server, if it differs from count
 * @param {(row: any) => string} [props.href] the address of a row
 * @param {(row: any) => void} [props.onOpen]
 * @param {string} [props.current] the id of the row that is open
 * @param {Selection} [props.selection]
 * @param {(first: number, last: number) => void} [props.onSee] is told which rows are visible
 * @param {(row: any) => string} [props.mark] a class for a row
 * @param {(key: string, width: number) => void} [props.onResize] lets the user change the width of a column
 * @param {(row: any, key: string, cell: HTMLElement) => void} [props.onEdit] edits the cells of editable columns
 * @param {any} [props.children] shown below the rows
 */
export function Table(props) {
  const {
    label,
    columns,
    count,
    row,
    id = (item) => item.id,
    total = count,
    onOpen,
    current,
    selection,
    onSee,
    onEdit,
  } = props;
  const box = useRef();
  const name = useId();
  const [view, setView] = useState({ top: 0, height: 800 });
  const [reached, setCursor] = useState(-1);
  const cursor = Math.min(reached, count - 1); // its row may have been deleted
  const [column, setColumn] = useState(-1); // -1: the whole row
  const touched = useRef(null); // the cell of a first click, because opening a row can move the cells

  useLayoutEffect(() => {
    const measure = () => setView({ top: box.current.scrollTop, height: box.current.clientHeight });
    const observer = new ResizeObserver(measure);
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);

  const { first, last, before, after } = rowsInSight(count, view);
  useLayoutEffect(() => onSee?.(first, last), [first, last, count]);

  // The arrow keys continue from the open row, even if a link or a button opened it.
  useLayoutEffect(() => {
    for (let i = first; current && i < last; i++) if (row(i) && id(row(i)) === current) setCursor(i);
  }, [current, count > 0]);

  const move = (to) => {
    if (to < 0 || to >= count) return;
    setCursor(to);
    box.current.scrollTop = scrollFor(to, count, view);
    if (current && row(to)) onOpen?.(row(to));
  };
  const edit = (index, wanted) => {
    const found = columns[wanted]?.editable ? wanted : columns.findIndex(({ editable }) => editable);
    if (onEdit && found >= 0 && row(index))
      onEdit(row(index), columns[found].key, document.getElementById(`${name}-${index}-${found}`));
  };
  const press = (event) => {
    if (event.target.closest('thead')) return;
    const plain = !event.ctrlKey && !event.metaKey && !event.altKey;
    const page = Math.max(1, Math.floor(view.height / rowHeight) - 2);
    const to = {
      ArrowDown: cursor + 1,
      ArrowUp: cursor - 1,
      PageDown: Math.min(cursor + page, count - 1),
      PageUp: Math.max(cursor - page, 0),
      Home: 0,
      End: count - 1,
    }[event.key];
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (to !== undefined && plain) move(to);
    else if (by && plain && onEdit) setColumn(Math.max(-1, Math.min(column + by, columns.length - 1)));
    else if (event.key === 'e' && plain && onEdit && !current) edit(cursor, column);
    else if (event.key === 'Enter' && row(cursor)) onOpen?.(row(cursor));
    else if (event.key === ' ' && row(cursor) && selection) selection.toggle(cursor, event.shiftKey);
    else if (event.key === 'a' && (event.ctrlKey || event.metaKey) && selection) selection.all();
    else return;
    event.preventDefault();
  };

  const rows = [];
  for (let i = first; i < last; i++)
    rows.push(
      <Row
        key={i}
        {...props}
        index={i}
        item={row(i)}
        id={id}
        name={`${name}-${i}`}
        active={i === cursor}
        cell={i === cursor ? column : -1}
        touch={(at) => (touched.current = [i, at])}
        focus={setCursor}
      />,
    );
  const width = columns.reduce((sum, column) => sum + (column.width ?? 160), selection ? 40 : 0);
  return (
    <div
      class={`table ${onOpen ? 'opens' : ''}`}
      ref={box}
      onScroll={() => setView({ top: box.current.scrollTop, height: box.current.clientHeight })}
    >
      <table
        role="grid"
        tabindex="0"
        aria-label={label}
        aria-rowcount={(total ?? -1) < 0 ? -1 : total + 1}
        aria-multiselectable={selection ? 'true' : undefined}
        aria-activedescendant={
          cursor >= first && cursor < last ? `${name}-${cursor}${column < 0 ? '' : `-${column}`}` : undefined
        }
        style={{ minWidth: `${width}px` }}
        onKeyDown={press}
        onDblClick={(event) =>
          event.target.closest('tbody td:not(.tick)') && touched.current && edit(...touched.current)
        }
      >
        <colgroup>
          {selection && <col style={{ width: '40px' }} />}
          {columns.map((column) => (
            <col key={column.key} style={{ width: `${column.width ?? 160}px` }} />
          ))}
        </colgroup>
        <thead>
          <tr aria-rowindex={1}>
            {selection && (
              <th class="tick" scope="col">
                <input
                  type="checkbox"
                  aria-label={common.selectAll}
                  checked={selection.whole}
                  onChange={selection.all}
                />
              </th>
            )}
            {columns.map((column) => (
              <Title key={column.key} name={column.key} {...column} onResize={props.onResize} />
            ))}
          </tr>
        </thead>
        <tbody>
          {before > 0 && (
            <tr class="gap" aria-hidden="true">
              <td style={{ height: `${before}px` }} />
            </tr>
          )}
          {rows}
          {after > 0 && (
            <tr class="gap" aria-hidden="true">
              <td style={{ height: `${after}px` }} />
            </tr>
          )}
        </tbody>
      </table>
      {props.children}
    </div>
  );
}

import { useEffect, useRef, useState } from 'preact/hooks';

/**
 * @typedef {object} Selection
 * @property {boolean} every all records that match the filter are selected, except ids
 * @property {Set<string>} ids
 * @property {number} size
 * @property {(id: string) => boolean} has
 */

/**
 * The selection of a list.
 * @param {import('./objects.js').ObjectList} list
 * @returns {Selection & import('../../ui/table.jsx').Selection & {everything: () => void, clear: () => void}}
 */
export function useSelection(list) {
  const [{ ids, every }, set] = useState({ ids: new Set(), every: false });
  const last = useRef(-1);
  const clear = () => set({ ids: new Set(), every: false });
  useEffect(clear, [list]);
  const has = (id) => ids.has(id) !== every;

  /** Selects or deselects a row. With range, selects all rows from the last one. */
  const toggle = (index, range) => {
    const next = new Set(ids);
    const id = list.row(index)?.id;
    if (!id) return;
    if (range && last.current >= 0) {
      for (let i = Math.min(index, last.current); i <= Math.max(index, last.current); i++) {
        const one = list.row(i)?.id;
        if (one && !has(one)) next[every ? 'delete' : 'add'](one);
      }
    } else if (!next.delete(id)) next.add(id);
    last.current = index;
    set({ ids: next, every });
  };

  /** Selects all loaded rows, or none. */
  const all = () => {
    const next = new Set();
    for (let i = 0; !whole && i < list.count; i++) if (list.row(i)) next.add(list.row(i).id);
    set({ ids: next, every: false });
  };
  const size = every ? Math.max(0, (list.total.value ?? list.count) - ids.size) : ids.size;
  const whole = size > 0 && size >= list.count;
  /** Also selects the records that are not loaded. */
  const everything = () => set({ ids: new Set(), every: true });
  return { ids, every, size, has, toggle, all, whole, everything, clear };
}

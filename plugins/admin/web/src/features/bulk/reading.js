import { useEffect, useState } from 'preact/hooks';
import { readSelected } from './read.js';

const shown = 5; // changes in a preview

/**
 * What the user has selected in a list.
 * @typedef {object} Source
 * @property {string[]} ids bucket and collection
 * @property {import('../../objects/list/selection.js').Selection} selection
 * @property {string} filter
 */

/**
 * Reads the selected records, and makes the writes. What was read here is what the writes expect to find.
 * @param {Source} source
 * @param {(record: import('./writes.js').Stored) => import('./work.js').Write | null} make null: nothing to do
 * @returns {{read: number, writes: any[], first: any[], done: boolean, failure: Error | null}} first: some of the
 *   records that will change
 */
export function useReading({ ids, selection, filter }, make) {
  const [state, setState] = useState({ read: 0, writes: [], first: [], done: false, failure: null });
  useEffect(() => {
    const stop = new AbortController();
    const next = { ...state };
    const run = async () => {
      for await (const records of readSelected(ids, selection, filter, stop.signal)) {
        for (const record of records) {
          const write = make(record);
          if (write && next.first.length < shown) next.first.push(record);
          if (write) next.writes.push(write);
        }
        next.read += records.length;
        setState({ ...next });
      }
      setState({ ...next, done: true });
    };
    run().catch((failure) => stop.signal.aborted || setState({ ...next, failure }));
    return () => stop.abort();
  }, []);
  return state;
}

import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { list as listPath } from '../../api/paths.js';
import { ObjectList } from '../../objects/list/objects.js';

/**
 * Reads the records with a filter, an order and some fields. Until they arrive, it returns the previous list.
 * @returns {{list: ObjectList, old: boolean}}
 */
export function useList(ids, { filter, sort, fields }) {
  const newest = useMemo(
    () => new ObjectList(listPath('records', ...ids), { filter, sort, fields }),
    [filter, sort, fields.join()],
  );
  const last = useRef(newest);
  useLayoutEffect(() => {
    newest.start();
    return () => newest.stop();
  }, [newest]);
  newest.version.value; // draws again with each change
  if (newest.count || newest.whole || newest.failure.value) last.current = newest;
  return { list: last.current, old: last.current !== newest };
}

import { useEffect, useMemo } from 'preact/hooks';
import { ObjectList } from '../../objects/list/objects.js';

/** Reads and follows a short list. New objects appear at once. */
export function useObjects(path, options = {}) {
  const list = useMemo(() => new ObjectList(path, options), [path]);
  useEffect(() => {
    list.start();
    return () => list.stop();
  }, [list]);
  const fresh = list.fresh.value.length;
  useEffect(() => {
    if (fresh) list.showFresh();
  }, [fresh]);
  list.version.value; // draws again with each change
  list.failure.value;
  return list;
}

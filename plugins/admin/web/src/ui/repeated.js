// Reads again and again what a screen shows.
import { useEffect } from 'preact/hooks';

const every = 2000; // ms

/** Calls load now, and again and again while the page is visible. */
export function useRepeated(load, deps = []) {
  useEffect(() => {
    let timer;
    let busy = false;
    let ended = false;
    const run = async () => {
      clearTimeout(timer);
      if (busy || document.hidden) return;
      busy = true;
      await load();
      busy = false;
      if (!ended) timer = setTimeout(run, every);
    };
    document.addEventListener('visibilitychange', run);
    run();
    return () => {
      ended = true;
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', run);
    };
  }, deps);
}

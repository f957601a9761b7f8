import { connect } from "quinto";
import { useEffect, useState } from "react";

// The node that served the page names the others. So this line is the same in production.
export const q = connect(location.origin);

/**
 * For answers that are not live lists. Returns what `load` gave last, and a function that loads
 * again. It also loads again when the user or the network comes back, or `load` is another function.
 */
export function useLoaded(load) {
  const [value, setValue] = useState();
  const [round, setRound] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const run = () => load().then((value) => signal.aborted || setValue(value), console.warn);
    for (const event of ["focus", "online"]) addEventListener(event, run, { signal });
    run();
    return () => stop.abort();
  }, [load, round]);
  return [value, () => setRound((round) => round + 1)];
}

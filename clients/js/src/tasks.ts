// Small tools for asynchronous work.

export const ignore = () => {};

/**
 * Returns a function that runs `work`, never twice at a time. Calls during a run share the next
 * run. An error is only logged, because all such work is tried again later.
 */
export function serial(work: () => Promise<unknown>): () => Promise<void> {
  let last = Promise.resolve();
  let waits = false;
  const run = async () => {
    waits = false;
    await work().catch(console.error);
  };
  return () => {
    if (!waits) last = last.then(run);
    waits = true;
    return last;
  };
}

/** Returns a pause in ms that grows to about 5 s. It is random, so that clients spread out. */
export const backoff = (failures: number) =>
  Math.min(100 * 2 ** failures, 5000) * (0.5 + Math.random());

/** Calls subscribers. One that throws does not disturb the others, or the caller. */
export function notify(subscribers: Iterable<() => void>) {
  for (const subscriber of [...subscribers]) {
    try {
      subscriber();
    } catch (error) {
      reportError(error);
    }
  }
}

/** Asks for a Web Lock, and holds it until `signal` aborts. Rejects if it is stolen. */
export const hold = (name: string, options: LockOptions, signal: AbortSignal, got: () => void) =>
  navigator.locks.request(name, options, async () => {
    if (signal.aborted) return;
    const released = new Promise((resolve) => signal.addEventListener("abort", resolve));
    got();
    await released;
  });

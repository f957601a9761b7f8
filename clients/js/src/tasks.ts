// Small tools for asynchronous work.

export const ignore = () => {};

export type Timer = ReturnType<typeof setTimeout>;

export const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Whether the platform knows that it has no network. */
export const offline = () => globalThis.navigator?.onLine === false;

/**
 * Returns a function that runs `work`, never twice at a time. Calls during a run share the next
 * run. An error is only logged, because all such work is tried again later.
 */
export function serial(work: () => Promise<unknown>): Serial {
  let last = Promise.resolve();
  let waits = false;
  const run = async () => {
    waits = false;
    start.failed = await work().then(ignore, (error) => (console.error(error), Object(error)));
  };
  const start: Serial = () => {
    if (!waits) last = last.then(run);
    waits = true;
    return last;
  };
  return start;
}

/** `failed` is what its last run has thrown. */
export type Serial = (() => Promise<void>) & { failed?: { status?: number } };

/** Returns a pause in ms that grows to about 5 s. It is random, so that clients spread out. */
export const backoff = (failures: number) =>
  Math.min(100 * 2 ** failures, 5000) * (0.5 + Math.random());

/** Calls subscribers. One that throws does not disturb the others, or the caller. */
export function notify(subscribers: Iterable<() => void>) {
  for (const subscriber of [...subscribers]) {
    try {
      subscriber();
    } catch (error) {
      (globalThis.reportError ?? console.error)(error);
    }
  }
}

/** Adds a subscriber and calls it. Returns a function that removes it again. */
export function subscribe(subscribers: Set<() => void>, changed: () => void) {
  const own = () => changed(); // the same function may subscribe twice
  subscribers.add(own);
  notify([own]);
  return () => void subscribers.delete(own);
}

/** How long a loop may keep the page from drawing, in ms. */
const SLICE = 15;

/** Returns a function for long loops to await. It lets the page draw when a slice is used up. */
export function pacer() {
  let begun = Date.now();
  return async () => {
    // A hidden page draws nothing, and its timers can take a minute.
    if (Date.now() - begun < SLICE || globalThis.document?.hidden) return;
    await sleep(0);
    begun = Date.now();
  };
}

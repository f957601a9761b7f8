import { setTimeout as sleep } from "node:timers/promises";

/** How long to wait for something, in ms. It is long because machines can be slow. */
export const patience = { ms: 90_000 };

/** Calls `check` until it returns something true without throwing, and returns that. */
export async function until(what, check) {
  let cause;
  for (const end = Date.now() + patience.ms; Date.now() < end; await sleep(50)) {
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`gave up waiting until ${what}`, { cause });
}

// Storage and locks within one program.
import type { Locks, Storage, Value } from "./platform.js";

/** Returns a storage that lasts as long as the program. */
export function memoryStorage(): Storage {
  const keys: string[] = [];
  const values = new Map<string, Value>();
  let version = "";
  const place = (key: string) => lowerBound(keys, (other) => other < key);
  return {
    read: async (ranges, limit) =>
      ranges.map(([from, to]) =>
        keys
          .slice(place(from), Math.min(place(to), place(from) + limit))
          .map((k) => values.get(k)!),
      ),
    async write({ remove, put }, expected, next) {
      if (version !== expected) return false;
      version = next;
      for (const [from, to] of remove) {
        for (const key of keys.splice(place(from), place(to) - place(from))) values.delete(key);
      }
      for (const [key, value] of put) {
        if (!values.has(key)) keys.splice(place(key), 0, key);
        values.set(key, value);
      }
      return true;
    },
  };
}

/** Returns the index of the first element of a sorted array that is not `before`. */
export function lowerBound<T>(sorted: readonly T[], before: (element: T) => boolean) {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (before(sorted[middle])) low = middle + 1;
    else high = middle;
  }
  return low;
}

interface Request {
  grant(): void;
  reject(reason: Error): void;
}

/** Returns locks for the connections of one program. */
export function memoryLocks(): Locks {
  /** The first of each queue holds the lock. */
  const queues = new Map<string, Request[]>();
  const members = new Set<[string, (message: string) => void]>();
  return {
    request: (name, { signal, steal }, work) =>
      new Promise((resolve, reject) => {
        const queue = queues.get(name) ?? [];
        queues.set(name, queue);
        const leave = () => {
          const place = queue.indexOf(request);
          if (place >= 0) queue.splice(place, 1);
          if (place === 0) queue[0]?.grant();
        };
        const grant = () => Promise.resolve().then(work).finally(leave).then(resolve, reject);
        const request = { grant, reject };
        signal?.addEventListener("abort", () => {
          if (queue.indexOf(request) < 1) return;
          leave();
          reject(signal.reason);
        });
        if (steal) queue.splice(0, 1, request)[0]?.reject(new Error("The lock was stolen"));
        else queue.push(request);
        if (queue[0] === request) grant();
      }),
    channel(name, hear) {
      const me: [string, typeof hear] = [name, hear];
      members.add(me);
      return {
        post(message) {
          for (const other of members) {
            if (other !== me && other[0] === name) queueMicrotask(() => other[1](message));
          }
        },
        close: () => void members.delete(me),
      };
    },
  };
}

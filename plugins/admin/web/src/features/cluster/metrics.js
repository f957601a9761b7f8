// Reads the time of requests from /__metrics__.

/**
 * Adds up the histograms of all endpoints.
 * @param {string} text in Prometheus' format
 * @param {string} prefix of the names
 * @returns {Map<number, number>} upper bound in seconds → requests that took no longer, since the node's start
 */
export function durations(text, prefix) {
  const sums = new Map();
  const line = new RegExp(`^${prefix}request_duration_seconds_bucket\\{.*\\ble="([^"]+)".*\\} (\\S+)$`, 'gm');
  for (const [, bound, n] of text.matchAll(line)) {
    const seconds = bound === '+Inf' ? Infinity : Number(bound);
    sums.set(seconds, (sums.get(seconds) ?? 0) + Number(n));
  }
  return sums;
}

/**
 * Returns how long the fastest part of the requests between two measurements took at most, in ms. Between two bounds,
 * it takes the requests as evenly spread.
 * @param {number} part such as 0.99
 * @returns {number | null} null: there were none
 */
export function quantile(before, now, part) {
  const bounds = [...now.keys()].sort((a, b) => a - b);
  const grown = (bound) => now.get(bound) - (before.get(bound) ?? 0);
  const wanted = grown(Infinity) * part;
  if (!(wanted > 0)) return null;
  let from = 0;
  let below = 0;
  for (const bound of bounds) {
    const n = grown(bound);
    if (n >= wanted)
      return 1000 * (bound === Infinity ? from : from + ((bound - from) * (wanted - below)) / (n - below));
    [from, below] = [bound, n];
  }
  return null;
}

// The address says what is shown, so it can be sent to others and opened in a new tab. The part after
// # never appears in the logs of servers and proxies.
import { signal } from '@preact/signals';

/**
 * @typedef {object} Route
 * @property {string[]} path decoded: ['data', 'shop', 'orders']
 * @property {URLSearchParams} query
 */

/** @type {import('@preact/signals').Signal<Route>} */
export const route = signal(read());

function read() {
  const [path, query = ''] = location.hash.slice(1).split(/\?(.*)/s);
  return { path: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query) };
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * The address of a screen: href(['data', 'shop'], {tab: 'json'}). Undefined and empty values are left out.
 * @param {string[]} path
 * @param {URLSearchParams | Record<string, any>} [query]
 */
export function href(path, query = {}) {
  const entries = query instanceof URLSearchParams ? [...query] : Object.entries(query);
  const kept = new URLSearchParams(
    entries.filter(([, value]) => value !== undefined && value !== null && value !== ''),
  );
  const text = path
    .filter((part) => part !== undefined)
    .map(encodeURIComponent)
    .join('/');
  return `#/${text}${kept.size ? `?${kept}` : ''}`;
}

/** Shows another screen. With replace, the Back button skips the current one. */
export function go(to, { replace = false } = {}) {
  if (to === location.hash) return;
  if (replace) history.replaceState(null, '', to);
  else history.pushState(null, '', to);
  route.value = read();
}

addEventListener('hashchange', () => (route.value = read()));
addEventListener('popstate', () => (route.value = read()));

/** The address of this screen with some parameters changed. */
export function withQuery(changes) {
  const { path, query } = route.value;
  return href(path, { ...Object.fromEntries(query), ...changes });
}

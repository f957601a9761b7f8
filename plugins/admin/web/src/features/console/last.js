// The last requests of the console. They never have credentials.
import { kept } from '../../ui/kept.js';
import { withoutSecrets } from './typed.js';

const most = 50;

/** @type {import('@preact/signals').Signal<import('./typed.js').Typed[]>} the latest first */
export const last = kept('requests', []);

/** @param {import('./typed.js').Typed} request */
export function remember(request) {
  const safe = withoutSecrets(request);
  const text = JSON.stringify(safe);
  last.value = [safe, ...last.value.filter((other) => JSON.stringify(other) !== text)].slice(0, most);
}

// What this browser remembers, such as pins and columns. Without it, the page shows its defaults.
import { signal } from '@preact/signals';

const prefix = 'quinto.';
const signals = new Map();

function read(name, initial) {
  try {
    return JSON.parse(localStorage.getItem(prefix + name)) ?? initial;
  } catch {
    return initial;
  }
}

/**
 * A signal whose value is stored in this browser and shared by all tabs.
 * @template T
 * @param {string} name
 * @param {T} initial
 * @returns {import('@preact/signals').Signal<T>}
 */
export function kept(name, initial) {
  if (signals.has(name)) return signals.get(name);
  const made = signal(read(name, initial));
  signals.set(name, made);
  let first = true;
  made.subscribe((value) => {
    if (first) {
      first = false;
      return;
    }
    if (value === initial) localStorage.removeItem(prefix + name);
    else localStorage.setItem(prefix + name, JSON.stringify(value));
  });
  addEventListener('storage', (event) => {
    if (event.key === prefix + name) made.value = read(name, initial);
  });
  return made;
}

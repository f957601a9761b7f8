// What the server says about its event listeners.
import { effect, signal } from '@preact/signals';
import { get, request } from '../../api/client.js';
import { session } from '../../api/session.js';
import { needsHelp } from './help.js';

const every = 15_000; // ms, for the mark at the section. Screens read them more often

/**
 * @typedef {object} Hooks
 * @property {import('./condition.js').Hook[]} all
 * @property {boolean} operator whether the user can give commands
 * @property {number} now the clock of the server, in ms
 */

/** @type {import('@preact/signals').Signal<Hooks | null>} null: not read yet, or not allowed */
export const hooks = signal(null);

/** The error of the last attempt to read them. */
export const failure = signal(null);

/** Reads the listeners. */
export async function look() {
  try {
    const { json, date } = await get('/__hooks__', { once: true });
    hooks.value = { all: json.listeners ?? [], operator: Boolean(json.operator), now: date };
    failure.value = null;
  } catch (error) {
    if ([401, 403, 404].includes(error.status)) hooks.value = null;
    failure.value = error;
  }
}

/** Gives a command. The leader carries it out a moment later, and until then the listener has it in asked. */
export async function command(name, what, body = {}) {
  const { json } = await request('POST', `/__hooks__/${encodeURIComponent(name)}/${what}`, { body });
  await look();
  return json;
}

/** Whether a listener needs somebody to look after it. */
export const alarm = () => Boolean(hooks.value?.all.some(needsHelp));

effect(() => {
  if (session.value) look();
});
setInterval(() => {
  if (session.value && hooks.value && !document.hidden) look();
}, every);

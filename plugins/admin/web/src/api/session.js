// The signed-in user. The token of the session is kept in this tab only. api/tokens.js gets it from the
// server.
import { signal } from '@preact/signals';

const key = 'quinto.session';
/** Without use for so long, a session ends. */
export const minutes = Number(document.documentElement.dataset.minutes) || 30;
const channel = new BroadcastChannel('quinto.session');

/**
 * @typedef {object} Session
 * @property {string} authorization the header of each request
 * @property {string} user the id of the user, such as account:alice
 * @property {string[]} principals
 * @property {boolean} [administrator] whether the user sees all data
 * @property {string} [bucket] the user's default bucket
 * @property {string} [account] the name, if the user signed in with a password
 */

/** @type {import('@preact/signals').Signal<Session | null>} */
export const session = signal(stored());

/**
 * Why nobody is signed in: '' at first, 'idle' after a long time without use, 'expired' if the server
 * no longer accepts the credentials. In the last two cases the page stays as it was behind the login.
 */
export const ended = signal('');

/** The start of an address that signs in. `quinto admin` prints it, with a token behind. */
export const linkStart = '#/link/';

function stored() {
  if (location.hash.startsWith(linkStart)) sessionStorage.clear(); // whoever was signed in before
  try {
    return JSON.parse(sessionStorage.getItem(key));
  } catch {
    return null;
  }
}

/** @param {Session} next */
export function signIn(next) {
  const other = last && last !== next.user; // one user must not see what another had open
  if (other) leave();
  last = next.user;
  used = Date.now();
  sessionStorage.setItem(key, JSON.stringify(next));
  if (other) return;
  session.value = next;
  ended.value = '';
}

/** Ends the session in this tab, or with 'out' in all tabs. */
export function signOut(reason = 'out') {
  sessionStorage.removeItem(key);
  if (reason === 'out') {
    channel.postMessage(reason);
    leave();
    return;
  }
  ended.value = reason;
  session.value = null;
}

let leaving = false;

/** Whether the user has signed out and the page is about to reload. */
export const left = () => leaving;

/** Functions that are called before the page reloads, with the session that ends. */
export const farewells = new Set();

// Reloading removes everything that was shown and typed.
function leave() {
  leaving = true;
  if (session.value) for (const farewell of farewells) farewell(session.value);
  sessionStorage.clear();
  location.reload();
}

channel.onmessage = () => {
  if (session.value || ended.value) leave();
};

/**
 * Resolves when somebody is signed in.
 * @param {AbortSignal} [aborted]
 * @param {string} [refused] credentials that the server no longer takes
 */
export function signedIn(aborted, refused) {
  if (refused && session.value?.authorization === refused) signOut('expired');
  return new Promise((resolve, reject) => {
    aborted?.addEventListener('abort', () => reject(aborted.reason));
    const stop = session.subscribe((now) => {
      if (now) queueMicrotask(() => (stop(), resolve()));
    });
  });
}

let last = session.value?.user;
let used = Date.now();

/** When somebody last used the page, in ms. */
export const lastUse = () => used;

for (const event of ['pointerdown', 'keydown']) {
  addEventListener(event, () => (used = Date.now()), { capture: true, passive: true });
}
setInterval(() => {
  if (session.value && Date.now() - used > minutes * 60_000) signOut('idle');
}, 10_000);

/** The header for a name and a password. */
export function basic(name, password) {
  const bytes = new TextEncoder().encode(`${name}:${password}`);
  return 'Basic ' + btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join(''));
}

/** The short name of a user: alice for account:alice. */
export const nameOf = (user = '') => {
  const [kind, ...rest] = user.split(':');
  if (!rest.length || kind === 'quinto') return user; // quinto:admin is not account:admin
  return kind === 'basicauth' ? rest.join(':').slice(0, 8) : rest.join(':');
};

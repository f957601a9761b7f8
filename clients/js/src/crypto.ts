// quinto/crypto: lists that the server cannot read. docs/adr/0028-keys-of-lists.md has the formats.
import { Identity, refuse, retried, tidy, unreachable } from "./identity.js";
import type { Cipher, Quinto, Refused, Right } from "./index.js";
import * as jwe from "./jwe.js";
import { letters, ListKeys } from "./ring.js";

/** The keys of a list. Give them to `list` as the option `keys`. */
export interface Keys extends Cipher {
  /**
   * Stands for the list's keys, its members and their public keys, and changes with them. If all
   * members see the same one, the server has replaced none of these.
   */
  readonly fingerprint: string;
  /** The ids of the users who have the newest key. */
  readonly members: string[];
  /**
   * Gives a name or a user id all keys and a right, by default "write". `null` takes the right
   * away, and makes a new key for the others. Members whose public key is not the one that they
   * have published do not get it. 404: this user has never called `unlock`, or is not a member.
   * `null`, and "read" for a member, also read each record to take all rights on it. After an error
   * such as 429 the user may be removed, but not all is checked yet; call it again later. 400: some
   * records fail the list's schema, and keep their rights until that is removed.
   */
  share(user: string, right?: Right | null): Promise<void>;
  /** Makes a new key for what is written from now on. */
  rotate(): Promise<void>;
}

/**
 * Returns the keys of a list as they are now, in the same object each time. It makes them if the
 * list has none. 400: the list has plain records. 403: the keys are not shared with this user.
 * 409: they do not continue those that this device knows, as after a restore. `trust` accepts them
 * all the same. It then removes former members again, makes a new key, and sends the edits that
 * were refused for this reason. The device can still read all that it could.
 */
export interface KeysOf {
  (path: string, options?: { trust?: boolean }): Promise<Keys>;
  /** Whether the user had a recovery code at the time of `unlock`. */
  readonly recoverable: boolean;
}

/** What a tab has unlocked. It is dropped when its user signs out. */
class Unlocked {
  #lists = new Map<string, ListKeys>();

  constructor(readonly me: Identity) {}

  /** Tells the core that there are keys, or new ones. */
  announce = () => {
    if (!this.me.gone) this.me.q.internal?.useKeys(this.#find);
  };

  async keysOf(path: string, trust?: boolean) {
    const { q } = this.me;
    const uri = q.uri(path);
    const keys = this.#at(uri);
    await keys.sync({ make: true, trust }).catch(async (error: Refused) => {
      if (!unreachable(error) || !(await keys.load())) throw error;
      trust = false;
    });
    await q.internal.markEncrypted(uri);
    for (const edit of trust ? await q.unsent() : []) {
      // The server's own 409 has an errno.
      if (edit.path === uri && edit.error.status === 409 && !edit.error.errno) await edit.retry();
    }
    return keys;
  }

  /** What the device knows is enough to read its edits, whatever the server says by now. */
  #find = async (uri: string) => {
    const keys = this.#at(uri);
    if (!(await keys.load())) await keys.sync();
    return keys;
  };

  #at(uri: string) {
    if (!this.#lists.has(uri)) this.#lists.set(uri, new ListKeys(this.me, uri, this.announce));
    return this.#lists.get(uri)!;
  }
}

const unlocked = new WeakMap<Quinto, Unlocked>();

/** Returns what the present user has unlocked, which may be nothing. */
function unlockedOf(q: Quinto): Unlocked {
  const id = q.user?.id ?? refuse(401, "Not signed in");
  if (unlocked.get(q)?.me.gone === false) return unlocked.get(q)!;
  const state = new Unlocked(new Identity(q, id));
  unlocked.set(q, state);
  let { token } = q;
  const stop = q.subscribe(() => {
    if (state.me.gone) {
      if (unlocked.get(q) === state) unlocked.delete(q);
      stop();
    } else if (token !== (token = q.token) && token) {
      // If this fails, the next `unlock` does it.
      state.me.republish().catch(() => {});
    }
  });
  return state;
}

/**
 * Opens the user's private key with the passphrase or the recovery code. The first call makes the
 * key. If the server has lost it, this device puts its copy back. It works offline if it has worked
 * on this device before. 403: the passphrase is wrong. 409: this device knows another key. `trust`
 * accepts the server's, or makes one if the server has none and the passphrase opens no copy.
 */
export async function unlock(
  q: Quinto,
  passphrase: string,
  { trust }: { trust?: boolean } = {},
): Promise<KeysOf> {
  await q.ready;
  const state = unlockedOf(q);
  const recoverable = await retried(() => state.me.unlock(passphrase, trust));
  state.announce();
  const keysOf = (path: string, options?: { trust?: boolean }) =>
    state.keysOf(path, options?.trust);
  return Object.assign(keysOf, { recoverable });
}

/** Returns a new code that `unlock` takes instead of the passphrase. It replaces the last one. */
export async function recoveryCode(q: Quinto): Promise<string> {
  const code = letters(jwe.random(24));
  await retried(() => unlockedOf(q).me.protect("recovery", tidy(code)));
  return code;
}

/** Replaces the passphrase, after `unlock`. The private key and the recovery code stay. */
export const changePassphrase = async (q: Quinto, passphrase: string): Promise<void> =>
  retried(() => unlockedOf(q).me.protect("passphrase", passphrase));

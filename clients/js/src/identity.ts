// A user's private key. The server and each device have it sealed under the passphrase and the
// recovery code. A restore can take it from the server, so a device never gives up its copies.
import type { JWK } from "jose";
import { type Quinto, Refused } from "./index.js";
import * as jwe from "./jwe.js";

/** The record `self`. In the headers, `kid` is the key's `x`, and `iat` the time of sealing. */
interface Sealed {
  passphrase?: string;
  recovery?: string;
  /** By these, a device that has opened one seal knows that the other one is genuine. */
  macs?: { [field in Field]?: string };
  last_modified?: number;
}

/** What a device keeps of a user. A key's `former` has, sealed for it, those that it replaced. */
interface Kept {
  accepted?: string;
  copies: Record<string, Sealed & { former?: string }>;
}

const SELF = "/buckets/default/collections/keys/records/self";
const FIELDS = ["passphrase", "recovery"] as const;
type Field = (typeof FIELDS)[number];
/** How often a change of keys is tried while others change them too. */
const TRIES = 10;

/** Throws a `Refused`. */
export function refuse(status: number, message: string): never {
  throw new Refused(status, { message });
}

/** Whether the server has not decided on a request. */
export const unreachable = ({ status }: Refused) =>
  status === 0 || status === 408 || status === 429 || status >= 500;

/** Runs `work` again while it fails because somebody else has written first. */
export const retried = <T>(work: () => Promise<T>, tries = TRIES): Promise<T> =>
  work().catch((error) =>
    error.status === 412 && tries > 1 ? retried(work, tries - 1) : Promise.reject(error),
  );

/** A recovery code counts without dashes and case, and with the usual misreadings. */
export const tidy = (code: string) =>
  code.toUpperCase().replace(/[\s-]/g, "").replace(/O/g, "0").replace(/[IL]/g, "1");

const nameOf = (sealed?: Sealed): string | undefined => jwe.headerOf(sealed?.passphrase).kid;

/** Returns the seals that `phrase` opens, as a passphrase or a recovery code, with their keys. */
async function tryPhrase(phrase: string, all: (Sealed | undefined)[]) {
  // Only a whole code is tried: somebody else could have sealed a key under less.
  const phrases = { passphrase: phrase, recovery: /^\w{24}$/.exec(tidy(phrase))?.[0] };
  const opened = new Map<string | undefined, JWK>();
  for (const field of FIELDS) {
    for (const seal of new Set(all.map((sealed) => sealed?.[field]))) {
      if (!seal || phrases[field] === undefined) continue;
      const key = await jwe.decryptBehind(phrases[field], seal).catch(() => undefined);
      if (key) opened.set(seal, key);
    }
  }
  return opened;
}

const macOf = (mine: JWK, sealed: Sealed, field: Field) => jwe.mac(mine, [field, sealed[field]]);

/** Returns the seals that the owner of `mine` has made. Anybody else's must replace no copy. */
async function genuine(mine: JWK, theirs: Sealed = {}, opened?: Map<string | undefined, JWK>) {
  const sealed: Sealed = {};
  for (const field of FIELDS) {
    const signed = theirs.macs?.[field] === (await macOf(mine, theirs, field));
    if (signed || opened?.get(theirs[field])?.x === mine.x) sealed[field] = theirs[field];
  }
  return sealed;
}

/** Returns the later seal of each field, so that a restore undoes no change. */
function newest(first: Sealed, second?: Sealed): Sealed {
  const time = (seal?: string) => (seal ? (jwe.headerOf(seal).iat ?? 0) : -1);
  const later = (a?: string, b?: string) => (time(b) > time(a) ? b : a);
  return {
    passphrase: later(first.passphrase, second?.passphrase),
    recovery: later(first.recovery, second?.recovery),
  };
}

/** The keys of one user in one tab. They are in memory only. */
export class Identity {
  /** The present key, and then those that it replaced. It is empty until `unlock` has worked. */
  keys: JWK[] = [];
  /** What passphrases have opened, by `x`, also if the device has not accepted it. */
  #opened = new Map<string | undefined, JWK>();
  #name: string;
  #visit?: string;

  constructor(
    readonly q: Quinto,
    readonly id: string,
  ) {
    this.#name = `self:${id}`;
    this.#visit = q.internal?.visit();
  }

  /** Whether the user has signed out, or is another. A page can still hold the keys then. */
  get gone() {
    return this.q.internal?.visit() !== this.#visit;
  }

  /** Sends a request, but never as the next user of the device. */
  request = async (
    method: string,
    path: string,
    body?: object,
    headers?: Record<string, string>,
  ) =>
    this.q.user && !this.gone
      ? this.q.request<any>(method, path, body, headers)
      : refuse(401, "Not signed in");

  /** Does the work of the function `unlock`, and returns whether there is a recovery code. */
  async unlock(phrase: string, trust?: boolean): Promise<boolean> {
    const { accepted, copies } = await this.#recall();
    let online = true;
    const theirs = await this.#fetch().catch((error) => {
      if (!accepted || !unreachable(error)) throw error;
      online = false;
      return copies[accepted];
    });
    const opened = await tryPhrase(phrase, [theirs, copies[accepted!], ...Object.values(copies)]);
    const found = [...opened.values()];
    const known = new Map([...this.#opened, ...found.map((key) => [key.x, key] as const)]);
    const offered = opened.get(theirs?.passphrase) ?? opened.get(theirs?.recovery);
    let mine = theirs ? (offered ?? known.get(nameOf(theirs))) : found[0];
    let sealed = mine && newest(await genuine(mine, theirs, opened), copies[mine.x!]);
    // A passphrase that has been changed does not count, although an older seal opens with it.
    const counts = ([seal, { x }]: [unknown, JWK]) =>
      x !== mine?.x || FIELDS.some((field) => seal === sealed![field]);
    if (![...opened].some(counts)) {
      if (theirs || found[0] || (accepted && !trust)) refuse(403, "Wrong passphrase");
      mine = await jwe.newPrivateKey();
      sealed = { passphrase: await this.#seal(mine, phrase) };
    }
    this.#opened = known;
    if (!mine || !sealed) refuse(409, "The key was replaced by one with another passphrase");
    if (!trust && (accepted ?? mine.x) !== mine.x) refuse(409, "The key was replaced");
    if (online) {
      await this.#store(mine, theirs, sealed);
      await this.#publish(mine, accepted === mine.x);
    }
    await this.#keep(mine, sealed);
    return !!sealed.recovery;
  }

  /** Seals the present key under a new passphrase or recovery code. */
  async protect(field: Field, phrase: string) {
    const mine = this.keys[0] ?? refuse(403, "Not unlocked");
    const theirs = await this.#fetch();
    if ((nameOf(theirs) ?? mine.x) !== mine.x) refuse(409, "The key was replaced");
    const sealed = newest(await genuine(mine, theirs), (await this.#recall()).copies[mine.x!]);
    sealed[field] = await this.#seal(mine, phrase, sealed[field]);
    await this.#store(mine, theirs, sealed);
    await this.#keep(mine, sealed);
  }

  /** The server drops the public key with each new password, because a thief can have set it. */
  async republish() {
    const [mine] = this.keys;
    if (!mine || (await this.request("GET", "/people/me")).data.key) return;
    await this.#publish(mine, false);
  }

  /** It is later than the one that it replaces, whatever the clocks say. */
  #seal(mine: JWK, phrase: string, replaced?: string) {
    const iat = Math.max(Math.floor(Date.now() / 1000), (jwe.headerOf(replaced).iat ?? 0) + 1);
    return jwe.encryptBehind(phrase, mine, { kid: mine.x, iat });
  }

  #fetch = (): Promise<Sealed | undefined> =>
    this.request("GET", SELF).then(
      ({ data }) => data,
      (error) => (error.status === 404 ? undefined : Promise.reject(error)),
    );

  async #store(mine: JWK, theirs: Sealed | undefined, sealed: Sealed) {
    const macs: Sealed["macs"] = {};
    for (const field of FIELDS) if (sealed[field]) macs[field] = await macOf(mine, sealed, field);
    const body = { data: { ...sealed, macs } };
    const differs = (field: Field) =>
      sealed[field] && (theirs![field] !== sealed[field] || theirs!.macs?.[field] !== macs[field]);
    if (!theirs) await this.request("PUT", SELF, body, { "If-None-Match": "*" });
    else if (FIELDS.some(differs)) {
      await this.request("PATCH", SELF, body, { "If-Match": `"${theirs.last_modified}"` });
    }
  }

  /** If the key was published `before`, this writes only what differs, and need not succeed. */
  async #publish(mine: JWK, before: boolean) {
    try {
      if (before && (await this.request("GET", "/people/me")).data.key?.x === mine.x) return;
      await this.request("PATCH", "/people/me", { data: { key: jwe.publicOf(mine) } });
    } catch (error) {
      if (!before || !unreachable(error as Refused)) throw error;
    }
  }

  // A stand-in for a connection, as tests make them, has no `internal`. It keeps nothing.
  #recall = async (): Promise<Kept> =>
    (await this.q.internal?.recall(this.#name)) ?? { copies: {} };

  /** Accepts a key on this device. From now on it opens all other keys that this tab has opened. */
  async #keep(mine: JWK, sealed: Sealed) {
    const all = new Map([[mine.x, mine], ...this.#opened]);
    await this.q.internal?.lock(this.#name, async () => {
      const kept = await this.#recall();
      const before = JSON.stringify(kept);
      let linked = 0;
      // This loop also visits the keys that it adds.
      for (const [x, key] of all) {
        const { former } = kept.copies[x!] ?? {};
        const replaced: JWK[] = former ? await jwe.decryptAs(key, former) : [];
        for (const other of replaced) all.set(other.x, other);
        if (x === mine.x) linked = replaced.length;
      }
      const others = [...all.values()].slice(1);
      const copy = kept.copies[mine.x!];
      const former = others.length > linked ? await jwe.encryptFor(mine, others) : copy?.former;
      kept.copies[mine.x!] = { ...newest(sealed, copy), former };
      kept.accepted = mine.x;
      if (JSON.stringify(kept) !== before) await this.q.internal.keep(this.#name, kept);
    });
    this.#opened = all;
    this.keys = [...all.values()];
  }
}

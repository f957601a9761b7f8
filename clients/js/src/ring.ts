// The keys of one list. A device accepts only a ring that continues the one it knows, unless its
// user trusts another. Then it goes on reading with the keys of both.
import type { JWK } from "jose";
import type { Keys } from "./crypto.js";
import { type Identity, refuse, retried, unreachable } from "./identity.js";
import type { Refused, Right } from "./index.js";
import * as jwe from "./jwe.js";
import { ignore, sleep } from "./tasks.js";

/** What the members of a list know. `removed` has the ids of former members. */
interface Ring {
  keys: string[];
  members: Record<string, JWK>;
  removed: string[];
}

/** The field `keys` of a collection: the ring under its newest key, and that key per member. */
interface SealedRing {
  ring: string;
  for: Record<string, string>;
}

/** What a device knows: the ring that it has accepted, and the keys of those that it has left. */
interface Known {
  ring: Ring;
  retired: string[][];
}

type Permissions = Partial<Record<Right, string[]>>;

/** What `sync` may do besides reading. */
interface Wish {
  /** Makes a ring for a list that has none, and mends what is out of date in one. */
  make?: boolean;
  trust?: boolean;
  change?(ring: Ring, permissions: Permissions): void;
}

/** A request for new keys, because a record could not be opened. */
interface Look {
  answered: Promise<unknown>;
  /** Another record has failed meanwhile. Its key may be newer than the answer. */
  again?: boolean;
}

/** How many ms a record waits for a look, and how many pass after one that has found nothing. */
const PAUSE = 2000;
/** How many such pauses in a row a removal waits for a rate limit. */
const RATE_PAUSES = 60;

const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b);
const continues = (keys: string[], older: string[]) => older.every((key, i) => key === keys[i]);

/** Returns 120 bits as 24 letters of Crockford's base 32, in groups of four. */
export const letters = (bytes: Uint8Array) =>
  Array.from(bytes.slice(0, 24), (byte) => "0123456789ABCDEFGHJKMNPQRSTVWXYZ"[byte % 32])
    .join("")
    .replace(/.{4}\B/g, "$&-");

/** Returns what the first of `attempts` gives that does not fail, or `undefined`. */
async function first<From, To>(attempts: Iterable<From>, open: (from: From) => Promise<To>) {
  for (const attempt of attempts) {
    const result = await open(attempt).catch(() => undefined);
    if (result) return result;
  }
}

/** Returns what a device knows once it has accepted `ring`. No key is ever left out. */
function accept(ring: Ring, before: (Known | undefined)[]): Known {
  const retired: string[][] = [];
  const older = before.flatMap((known) => (known ? [known.ring.keys, ...known.retired] : []));
  for (const keys of older) {
    if (![ring.keys, ...retired].some((kept) => continues(kept, keys))) retired.push(keys);
  }
  return { ring, retired };
}

/** It drops members whose public key is of no use, so that they hold up no change. */
async function sealRing(uri: string, ring: Ring): Promise<SealedRing> {
  const key = ring.keys.at(-1)!;
  const wrapped: SealedRing["for"] = {};
  for (const [id, theirs] of Object.entries(ring.members)) {
    await jwe.encryptFor(theirs, key).then(
      (sealed) => (wrapped[id] = sealed),
      () => delete ring.members[id],
    );
  }
  return { ring: await jwe.encrypt(key, ring, { uri }), for: wrapped };
}

/** Returns a ring in good order, whatever a member has written. It was sealed with `newest`. */
function tidied({ keys, members, removed }: Ring, newest: string): Ring {
  keys = keys.map((key) => (typeof key === "string" ? key : ""));
  if (keys.at(-1) !== newest) keys.push(newest);
  return { keys, members, removed: removed.filter((id) => typeof id === "string" && !members[id]) };
}

function grant(permissions: Permissions, id: string, right: Right | null) {
  for (const name of ["read", "write", ...Object.keys(permissions)] as Right[]) {
    permissions[name] = permissions[name]?.filter((other) => other !== id) ?? [];
  }
  if (right) permissions[right]!.push(id);
}

/** The caller must add a key. */
function expel(ring: Ring, permissions: Permissions, id: string) {
  grant(permissions, id, null);
  delete ring.members[id];
  if (!ring.removed.includes(id)) ring.removed.push(id);
}

/** The keys of the list at `uri`. It calls `changed` when records are worth another try. */
export class ListKeys implements Keys {
  fingerprint = "";
  members: string[] = [];
  #me: Identity;
  #uri: string;
  #changed: () => void;
  #known?: Known;
  /** What `#known` was read from: one text for each private key of the user. */
  #stored: (string | undefined)[] = [];
  #turn: Promise<unknown> = Promise.resolve();
  #look?: Look;
  /** The `x` of the public keys that the server has named, by user id. It limits searches. */
  #published = new Map<string, string>();
  /** Why the last look has failed. */
  #error?: Refused;
  #trusting?: Promise<unknown>;

  constructor(me: Identity, uri: string, changed: () => void) {
    this.#me = me;
    this.#uri = uri;
    this.#changed = changed;
  }

  seal = async (uri: string, data: object) => {
    this.#check(uri);
    const { keys } = this.#known!.ring;
    return { jwe: await jwe.encrypt(keys.at(-1)!, data, { kid: `${keys.length - 1}`, uri }) };
  };

  open = async (uri: string, stored: { jwe?: string }): Promise<object> => {
    this.#check(uri);
    const header = jwe.headerOf(stored.jwe);
    // Else the server could swap two records.
    if (header.uri !== uri) refuse(400, "Not sealed for this place");
    // After a restore, several rings have a key with this number. Only the right one opens it.
    const attempt = () => {
      const { ring, retired } = this.#known!;
      const keys = new Set([ring.keys, ...retired].map((keys) => keys[+header.kid]));
      return first(keys, (key) => jwe.decrypt(key, stored.jwe!));
    };
    const data = (await attempt()) ?? (await this.load().then(attempt));
    if (data) return data;
    const look = this.#lookForKeys();
    // Without a network, the other records must not wait again and again.
    if (!this.#error) await look.answered;
    return (await attempt()) ?? Promise.reject(this.#error ?? refuse(400, "No key opens it"));
  };

  refresh = async () => {
    const before = this.fingerprint;
    await this.sync().catch(async (error: Refused) => {
      if (error.status !== 409) throw error;
      // The user may have trusted these keys while we asked for them.
      await this.#trusting;
      await this.load();
      return this.fingerprint === before ? Promise.reject(error) : this.sync();
    });
    return letters(await jwe.digest(this.#known!.ring.keys.at(-1)));
  };

  rotate = () => this.sync({ change: (ring) => ring.keys.push(jwe.newKey()) });

  share = async (user: string, right: Right | null = "write") => {
    if (!right) {
      await this.#remove(user);
      return this.#dropImpostors().finally(() => this.#clearRecords());
    }
    const { id = user, key } = (await this.#find(user)) ?? {};
    const usable = await jwe.encryptFor(key, "").catch(ignore);
    let demoted = false;
    const change = (ring: Ring, permissions: Permissions) => {
      demoted = right === "read" && !!ring.members[id];
      // A member's public key is never taken from the server again.
      ring.members[id] ??= usable ? jwe.publicOf(key) : refuse(404, `${user} has no key`);
      ring.removed = ring.removed.filter((other) => other !== id);
      grant(permissions, id, right);
    };
    await this.sync({ change });
    if (demoted) await this.#clearRecords();
  };

  /** The server is not asked who is meant: it could name another, and keep this one in the ring. */
  #remove(user: string) {
    const change = (ring: Ring, permissions: Permissions) => {
      const { read = [], write = [] } = permissions;
      const name = user.includes(":") ? user : `account:${user}`;
      const like = (ids: string[]) =>
        ids.includes(name) ? name : ids.find((id) => id.toLowerCase() === name.toLowerCase());
      const id = like(Object.keys(ring.members)) ?? like([...ring.removed, ...read, ...write]);
      if (!id) refuse(404, `${user} is not a member`);
      if (id === this.#me.id) refuse(400, "You cannot remove yourself");
      expel(ring, permissions, id);
      ring.keys.push(jwe.newKey());
    };
    return this.sync({ change });
  }

  /** A writer may have left rights on single records. Members need none: they have the list's. */
  async #clearRecords() {
    const request = this.#patiently;
    // He may have made one record fail a schema, or a limit. That must not protect the others.
    let refused: Refused | undefined;
    const size = (await request("GET", "/")).settings.batch_max_requests || 25;
    for (let after = ""; ;) {
      const { data } = await request("GET", `${this.#uri}/records?_fields=id&_sort=id${after}`);
      if (!data[0]) break;
      after = `&gt_id=%22${data.at(-1).id}%22`;
      while (data[0]) {
        const requests = data.splice(0, size).map(({ id }: { id: string }) => ({
          method: "GET",
          path: `${this.#uri}/records/${id}`,
        }));
        // Large records can be too much for one answer. They are then read one by one.
        const answer = await request("POST", "/batch", { requests }).catch(ignore);
        for (const [i, { path }] of requests.entries()) {
          await this.#clearRecord(path, answer?.responses[i].body.permissions).catch((error) => {
            if (unreachable(error) || error.status === 401) throw error;
            if (error.status !== 404) refused ??= error;
          });
        }
      }
    }
    if (refused) throw refused;
  }

  async #clearRecord(path: string, known?: Permissions) {
    const [{ id }, request] = [this.#me, this.#patiently];
    const { read = [], write = [] } = known ?? (await request("GET", path)).permissions;
    if ([...read, ...write].every((other) => other === id)) return;
    await request("PATCH", path, { permissions: { read: [], write: [] } });
  }

  /** Sends a request, and waits out a rate limit. Beginning again would never reach the end. */
  #patiently: Identity["request"] = async (...request) => {
    for (let pauses = 0; ; pauses++) {
      try {
        return await this.#me.request(...request);
      } catch (error: any) {
        if (error.status !== 429 || pauses === RATE_PAUSES) throw error;
      }
      await sleep(PAUSE);
    }
  };

  async #find(user: string) {
    const [found] = (await this.#me.request("GET", `/people?id=${encodeURIComponent(user)}`)).data;
    if (found?.key) this.#published.set(found.id, found.key.x);
    return found;
  }

  /**
   * A former member may have left his own key under another name. So all whose key is not the one
   * that they have published lose it. By lying, the server can only lock somebody out.
   */
  async #dropImpostors() {
    const impostors: string[] = [];
    try {
      for (const [id, key] of Object.entries(this.#known!.ring.members)) {
        if (id === this.#me.id || this.#published.get(id) === key.x) continue;
        const found = await this.#find(id);
        // An id that is an address can be secret.
        if (found ? found.key?.x !== key.x : !id.includes("@")) impostors.push(id);
      }
    } finally {
      const change = (ring: Ring) => {
        for (const id of impostors) delete ring.members[id];
        ring.keys.push(jwe.newKey());
      };
      if (impostors[0]) await this.sync({ change });
    }
  }

  /** Reads what the tabs of this device have accepted. It needs no network. */
  load = () => this.#inTurn(() => this.#load());

  /** Brings the keys up to date. */
  sync(wish: Wish = {}): Promise<void> {
    const synced = retried(async () => {
      // It is read before the request, so that a late answer does not look like replaced keys.
      const known = await this.load();
      const ring = await this.#exchange(known?.ring, wish);
      // If the device has learned more meanwhile, we only ask again which ring is the newer one.
      wish = { trust: wish.trust };
      if (!(await this.#save(known, ring))) refuse(412, "The keys keep changing");
    });
    if (wish.trust) this.#trusting = synced.catch(ignore);
    return synced;
  }

  /** Returns the server's ring, after it has written what `wish` asks for. */
  async #exchange(known: Ring | undefined, { make, trust, change }: Wish): Promise<Ring> {
    const { id, keys, request } = this.#me;
    const { data, permissions } = await request("GET", this.#uri);
    const ring = data.keys ? await this.#openRing(data.keys) : undefined;
    // Anybody can encrypt a ring for us, also the server. But only members know the older keys.
    const replaced = known && !(ring && continues(ring.keys, known.keys));
    if (replaced && !trust) refuse(409, "The keys were replaced");
    if (!ring && !known && !make) refuse(403, "The list has no keys");
    const stale = make && (!data.quinto?.encrypted || ring?.members[id].x !== keys[0].x);
    if (ring && !change && !replaced && !stale) return ring;

    const next = structuredClone(ring) ?? (await this.#begin(known, permissions, trust));
    next.members[id] = jwe.publicOf(keys[0]);
    // A restore brings back members and keys that were given up for a reason.
    if (replaced) for (const former of known.removed) expel(next, permissions, former);
    if (replaced || !ring) next.keys.push(jwe.newKey());
    change?.(next, permissions);
    const quinto = { ...data.quinto, encrypted: true };
    const body = { data: { keys: await sealRing(this.#uri, next), quinto }, permissions };
    return request("PATCH", this.#uri, body, { "If-Match": `"${data.last_modified}"` }).then(
      () => next,
      // Who may only read takes the ring as it is.
      (error) => (error.status === 403 && ring && !change ? ring : Promise.reject(error)),
    );
  }

  /** Returns the start of a ring for a list that has none. What the device knows goes into it. */
  async #begin(known: Ring | undefined, { read = [], write = [] }: Permissions, trust?: boolean) {
    const has = async (sealed: boolean) =>
      (await this.#me.request("GET", `${this.#uri}/records?has_jwe=${sealed}&_limit=1`)).data[0];
    // They would be hidden, and the server has read them anyway.
    if (await has(false)) refuse(400, "The list has records that are not encrypted");
    if (!trust && (await has(true))) {
      const made = (await this.#me.request("GET", this.#uri)).data.keys;
      refuse(made ? 412 : 409, "The list has encrypted records, but has lost its keys");
    }
    // The first member has made the list, and can have the right from its bucket.
    const allowed = ([id]: [string, JWK], i: number) => !i || [...read, ...write].includes(id);
    const members = Object.fromEntries(Object.entries(known?.members ?? {}).filter(allowed));
    const removed = Object.keys(known?.members ?? {}).filter((id) => !members[id]);
    return { keys: [...(known?.keys ?? [])], members, removed } as Ring;
  }

  async #openRing(sealed: SealedRing): Promise<Ring> {
    const { id, keys } = this.#me;
    const open = async (mine: JWK) => {
      const key = `${await jwe.decryptAs(mine, sealed.for[id])}`;
      const ring = tidied(await jwe.decrypt(key, sealed.ring), key);
      const ours = jwe.headerOf(sealed.ring).uri === this.#uri && ring.members[id].x === mine.x;
      return ours ? ring : undefined;
    };
    return (await first(keys, open)) ?? refuse(403, "The keys are not shared with this user");
  }

  /** Asks for new keys. A writer who stores nonsense must not cause a request for each record. */
  #lookForKeys(): Look {
    if (this.#look) return Object.assign(this.#look, { again: true });
    const done = (error?: Refused) => {
      this.#error = error;
      setTimeout(() => {
        if (this.#look !== look) return;
        this.#look = undefined;
        // Lists that are still open then ask again. Another tab may have trusted the keys by now.
        if (error) this.#changed();
        else if (look.again) this.#lookForKeys();
      }, PAUSE);
    };
    const answered = this.sync().then(() => done(), done);
    const look: Look = { answered: Promise.race([answered, sleep(PAUSE)]) };
    return (this.#look = look);
  }

  #check(uri: string) {
    if (this.#me.gone) refuse(403, "The user of these keys has signed out");
    if (!uri.startsWith(`${this.#uri}/`)) refuse(400, "These are the keys of another list");
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return (this.#turn = this.#turn.then(work, work));
  }

  /** What a private key opens has a name of its own, so it is safe while that key is locked. */
  #nameFor = ({ x }: JWK) => `ring:${x}:${this.#uri}`;

  async #load() {
    const { q, keys } = this.#me;
    const stored = await Promise.all(keys.map((key) => q.internal.recall(this.#nameFor(key))));
    if (same(stored, this.#stored)) return this.#known;
    const all: (Known | undefined)[] = await Promise.all(
      stored.map((text, i) => text && jwe.decryptAs(keys[i], text)),
    );
    // The memory counts too, because the storage can be cleared under an open page.
    all.push(this.#known);
    const ring = all.find(Boolean)?.ring;
    if (ring) await this.#use(accept(ring, all));
    this.#stored = stored;
    return this.#known;
  }

  /** Accepts a ring and returns true, unless the device has accepted another since `before`. */
  async #save(before: Known | undefined, ring: Ring) {
    const { q, keys } = this.#me;
    if (this.#stored[0] && same(before?.ring, ring)) return true;
    const name = this.#nameFor(keys[0]);
    // The lock is never held during a request, so a tab that hangs there stops no other.
    const save = async () => {
      const now = await this.#load();
      if (!same(now?.ring, before?.ring)) return same(now?.ring, ring);
      // A key is on the disk before anything is sealed with it.
      await q.internal.keep(name, await jwe.encryptFor(keys[0], accept(ring, [now])));
      await this.#load();
      return true;
    };
    return q.internal.lock(name, () => this.#inTurn(save));
  }

  async #use(known: Known) {
    if (same(known, this.#known)) return;
    this.fingerprint = letters(await jwe.digest(known.ring));
    this.members = Object.keys(known.ring.members);
    this.#known = known;
    this.#look = this.#error = undefined;
    this.#changed();
  }
}

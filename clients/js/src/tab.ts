// One connection of an application: it wires the store, the queue, the streams and the other tabs.
import { indexedDBStorage, webLocks } from "./browser.js";
import { bearer } from "./credentials.js";
import { checkUser, Editor } from "./editor.js";
import { Follower } from "./follower.js";
import { aliased, type HeaderFields, Http, isError } from "./http.js";
import { memoryLocks, memoryStorage } from "./memory.js";
import { Outbox } from "./outbox.js";
import { type Member, Peers, type Status } from "./peers.js";
import type { Locks, Storage } from "./platform.js";
import { editsOf, type Sender } from "./queue.js";
import { Refused } from "./refused.js";
import { collectionsOf } from "./replica.js";
import { type Change, ownerOf, sessionOf, Store } from "./store.js";
import { nameOf } from "./subscription.js";
import { ignore, notify, offline, serial } from "./tasks.js";
import type { Cipher, Options, Transport, User } from "./types.js";
import { invalid } from "./values.js";
import { filterOf } from "./where.js";

/** How often the session is renewed and the nodes are looked up, in ms. */
const RENEW_EVERY = 3600_000;
/** How often the nearest node is looked for, in seconds, if the service has replicas. */
const NEAREST_EVERY = 300;
/** After how many ms without use a list and its table leave memory. */
export const IDLE = 60_000;
/** The server's limit of streams on one connection. */
const STREAMS_PER_CONNECTION = 100;
/** A browser has six connections to a host, and requests need some of them. */
const MAX_CONNECTIONS = 4;
/** After so many seconds in which the storage could not be read, lists say so. */
const STORAGE_PATIENCE = 5;
const TRANSPORTS: Transport[] = ["websocket", "events", "polling"];

/** A list that is in use. */
export interface Reader {
  /** Is called at once when the store has changed, or with nothing when the sync states have. */
  changed(changes: Change[]): void;
  /** Resolves when it shows what the store has now. */
  refresh(): Promise<void>;
  /** `Tab.failure` has changed. */
  failed(): void;
  /** Some records that could not be decrypted may be readable now. */
  unlocked(): void;
  /** Is called once a second. Returns the table that it needs, if it is still in use. */
  tick(): string | undefined;
  /** Returns the stream that it needs. */
  want(): [name: string, Status["wants"][string]] | undefined;
}

const locksOf = new WeakMap<Storage, Locks>();

function platformOf(name: string, { storage, locks }: Options): [Storage, Locks] {
  if (!storage && globalThis.indexedDB) {
    if (!locks && !globalThis.navigator?.locks) throw new Error("quinto needs https or localhost");
    return [indexedDBStorage(name), locks ?? webLocks()];
  }
  storage ??= memoryStorage();
  if (!locksOf.has(storage)) locksOf.set(storage, memoryLocks());
  return [storage, locks ?? locksOf.get(storage)!];
}

export class Tab implements Member {
  name: string;
  http: Http;
  locks: Locks;
  store: Store;
  transports: Transport[];
  /** The index of the transport, how often it has failed on a node that answers, and since when. */
  fallback = { index: 0, failures: 0, since: 0 };
  outbox = new Outbox(this);
  editor = new Editor(this);
  user: User | null = null;
  /** How the streams stand. The store is never behind what this says. */
  states: NonNullable<Status["syncStates"]> = {};
  /** Is set while the storage fails or hangs. All lists then have this error. */
  failure?: Refused;
  closed = false;
  ready: Promise<void>;
  /** Called when the user changes. */
  subscribers = new Set<() => void>();
  readers = new Set<Reader>();
  #peers: Peers;
  #followers: Follower[] = [];
  #timer: ReturnType<typeof setInterval>;
  #session = "";
  #owner?: string;
  #keys = new Map<string, Cipher>();
  #findKeys?: (uri: string) => Promise<Cipher>;
  #nextMaintenance = 0;
  #ticks = 0;

  constructor(nodes: string[], options: Options) {
    const { transports = TRANSPORTS } = options;
    this.transports = transports.filter((name) => name !== "websocket" || globalThis.WebSocket);
    if (!this.transports[0] || transports.some((name) => !TRANSPORTS.includes(name))) {
      throw invalid(`Choose transports that work here from: ${TRANSPORTS.join(", ")}`);
    }
    this.http = new Http(nodes, options.fetch);
    this.name = `quinto:${options.name ?? this.http.node}`;
    const [storage, locks] = platformOf(this.name, options);
    this.locks = locks;
    this.store = new Store(storage, locks, this.name, (...news) => this.#changed(...news));
    this.#peers = new Peers(locks, this.name, this);
    this.#timer = setInterval(() => this.#tick(), 1000);
    (this.#timer as any).unref?.(); // a script ends when it has nothing to send or to follow
    this.#listen("addEventListener");
    this.ready = this.store.sync().catch(console.error);
    this.ready.then(() => this.#peers.lead());
  }

  get head() {
    return this.store.head;
  }

  close = () => {
    this.closed = true;
    clearInterval(this.#timer);
    this.#listen("removeEventListener");
    this.#peers.close();
    this.http.close();
  };

  #listen(how: "addEventListener" | "removeEventListener") {
    for (const event of ["online", "offline"]) globalThis[how]?.(event, this.resume);
  }

  /** Starts over without any pause, because the network, the user or the leader has changed. */
  resume = () => {
    for (const follower of this.#followers.splice(0)) follower.close();
    this.http.resume();
    this.outbox.resume();
    this.announce();
  };

  led = this.resume;
  written = serial(() => this.store.sync());

  heard() {
    this.announce();
    this.outbox.step();
  }

  #changed(changes: Change[], own: boolean) {
    const { head } = this;
    if (own) this.#peers.wrote();
    this.http.learn(head.nodes);
    const before = this.user;
    const other = sessionOf(head) !== this.#session;
    // Another tab may have sent them.
    if (other || changes.some(([name]) => name === editsOf(head))) this.http.wrote = performance.now();
    if (other) {
      if (ownerOf(head) !== this.#owner) [this.#keys, this.#findKeys] = [new Map(), undefined];
      [this.#session, this.#owner] = [sessionOf(head), ownerOf(head)];
      this.user = head.token ? head.user! : null;
      this.states = {};
      this.resume();
    }
    for (const reader of [...this.readers]) reader.changed(changes);
    if (other && (before || this.user)) notify(this.subscribers);
    this.outbox.step();
  }

  #tick() {
    this.written(); // a tab may have died between its commit and its message
    if (this.announce.failed) this.announce();
    this.#checkStorage();
    this.#peers.tick();
    const needed = [...this.readers].flatMap((reader) => reader.tick() ?? []);
    this.store.evict(IDLE, [...needed, editsOf(this.head), collectionsOf(this.head)]);
    this.#maintain();
    if (this.head.replicas && !(this.#ticks++ % NEAREST_EVERY)) {
      const { node } = this.http;
      this.http.findNearest().then(() => node === this.http.node || this.resume(), ignore);
    }
  }

  /** It counts ticks and not time, because the storage of a tab that sleeps has not failed. */
  #checkStorage() {
    const silent = ++this.store.silence > STORAGE_PATIENCE;
    if (silent === !!this.failure) return;
    const message = "The storage of this device cannot be read";
    const { failed } = this.written;
    const failure = failed instanceof Refused ? failed : new Refused(0, { message });
    this.failure = silent ? failure : undefined;
    for (const reader of [...this.readers]) reader.failed();
    this.#peers.lead();
  }

  status(): Status {
    const syncStates = this.#peers.leads ? this.#ownSyncStates() : undefined;
    const unlocked = this.failure ? [] : [...this.#keys.keys(), ...(this.#findKeys ? [""] : [])];
    const wants = [...this.readers].map((reader) => reader.want()).filter((want) => !!want);
    const [session, owner] = [sessionOf(this.head), ownerOf(this.head)];
    return { session, owner, wants: Object.fromEntries(wants), unlocked, syncStates };
  }

  #ownSyncStates() {
    const syncStates: Tab["states"] = { "": [offline() ? "offline" : "cached"] };
    for (const { subscriptions, failures } of this.#followers) {
      for (const [name, { syncState }] of subscriptions) {
        syncStates[name] = syncState ?? (failures || offline() ? ["offline"] : ["cached"]);
      }
    }
    return syncStates;
  }

  /** Follows what is wanted if this tab leads, and brings all tabs up to date about that. */
  announce = serial(async () => {
    const session = sessionOf(this.head);
    const others = this.#peers.others("session", session);
    if (this.#peers.leads) await this.#follow([this.status(), ...others]);
    this.#peers.speak();
    const told = others.find((status) => status.syncStates)?.syncStates ?? {};
    const syncStates = this.#peers.leads ? this.#ownSyncStates() : told;
    if (JSON.stringify(syncStates) === JSON.stringify(this.states)) return;
    if (syncStates === told) await this.store.sync(); // the rows are stored before "live" is told
    if (session !== sessionOf(this.head)) return;
    this.states = syncStates;
    for (const reader of [...this.readers]) reader.changed([]);
  });

  /** Whether a stream of this name is being followed. */
  follows = (name: string) => this.#followers.some(({ subscriptions }) => subscriptions.has(name));

  async #follow(tabs: Status[]) {
    const wants = new Map(tabs.flatMap((tab) => Object.entries(tab.wants)));
    // The first write gives the local copy its id, and so starts all streams over.
    if (wants.size && !this.head.id) return this.store.write(ignore);
    const syncStates = this.#ownSyncStates();
    for (const [name, [uri]] of [...wants]) {
      // The whole list has all that a filter of it could bring.
      const whole = nameOf(uri, "");
      const state = syncStates[whole]?.[0];
      const covers = state === "live" || (state !== "storage-full" && !syncStates[name]);
      if (name !== whole && wants.has(whole) && covers) wants.delete(name);
    }
    for (const follower of this.#followers) {
      for (const name of follower.subscriptions.keys()) if (!wants.has(name)) follower.remove(name);
      if (!follower.subscriptions.size) follower.close();
    }
    const followers = (this.#followers = this.#followers.filter((f) => f.subscriptions.size));
    for (const [name, [uri, where]] of wants) {
      if (this.follows(name)) continue;
      const free = followers.find((f) => f.subscriptions.size < STREAMS_PER_CONNECTION);
      if (!free && followers.length === MAX_CONNECTIONS) break; // they wait for a place
      if (!free) followers.push(new Follower(this));
      (free ?? followers.at(-1)!).add(name, uri, filterOf(where));
    }
    this.#maintain();
  }

  /** Notes the keys of a list, or how to find those of all lists. */
  addKeys(keys: Cipher | ((uri: string) => Promise<Cipher>), uri?: string) {
    if (typeof keys === "function") {
      this.#findKeys = keys;
      for (const reader of [...this.readers]) reader.unlocked();
    } else if (this.#keys.get(uri!) !== keys) this.#keys.set(uri!, keys);
    else return;
    this.#peers.speak();
    this.outbox.step();
  }

  /** Whether no plain text of a list may leave, whatever the server says about it. */
  isEncrypted = (uri: string) => this.#keys.has(uri) || !!this.head.encrypted?.includes(uri);

  /** Returns the keys of an encrypted list. */
  keysOf = async (uri: string) =>
    this.#keys.get(uri) ??
    this.#findKeys?.(uri) ??
    Promise.reject(new Refused(401, { message: "The keys are locked" }));

  sender = (group: string): Sender => {
    if (!group) return this.#peers.leads ? "this" : "other";
    // `unlock` does not find the keys of a list whose application has a Cipher of its own.
    const has = (name: string) => (status: Status) => status.unlocked.includes(name);
    const peers = (below?: string) => this.#peers.others("owner", this.#owner, below);
    const name = this.#keys.has(group) || peers().some(has(group)) ? group : "";
    const hasKeys = name ? this.#keys.has(name) : this.#findKeys;
    // Only the first one sends: another's try would count as a retry, and could be refused as one.
    const others = peers(hasKeys ? this.#peers.id : undefined);
    return others.some(has(name)) ? "other" : hasKeys ? "this" : "nobody";
  };

  /** Sends a request as the user until it succeeds. Rejects with `Refused`. */
  async call(method: string, path: string, body?: unknown, headers?: HeaderFields) {
    await this.ready;
    const { head, http } = this;
    // With `Quinto-Sync`, a session that has ended gets 401, and is not taken for a stranger.
    headers = { ...bearer(head.token), "Quinto-Sync": "1", ...headers };
    const check = () => void (head.user && checkUser(head, this.head));
    const sent = http.call(method, aliased(path, head), body, headers, check);
    const answer = await sent.catch((error) => {
      if (error.status === 401) this.renew();
      throw error;
    });
    // The next user must not be shown it. A write that has been done must not look like a failure.
    if (/^(get|head)$/i.test(method)) check();
    return answer;
  }

  /** Renews the session. Only quinto's 401 for this request ends it: a stream's node may lag. */
  renew = serial(async () => {
    const { token } = this.head;
    if (!token) return;
    const answer = await this.http.send("PATCH", "/sessions/current", {}, bearer(token));
    await this.store.write(({ head }) => {
      if (head.token !== token) return;
      if (answer.status === 401 && isError(answer)) head.token = undefined;
      if (answer.status === 200) head.renewed = Date.now();
    });
  });

  async #maintain() {
    const inUse = this.head.token || this.#followers[0];
    if (!inUse || !this.#peers.leads || performance.now() < this.#nextMaintenance) return;
    this.#nextMaintenance = performance.now() + 5000; // in case no node answers
    const { data: nodes, replicas } = (await this.http.send("GET", "/__nodes__")).body ?? {};
    if (!Array.isArray(nodes)) return;
    this.#nextMaintenance = performance.now() + RENEW_EVERY;
    if (Math.abs(Date.now() - this.head.renewed!) > RENEW_EVERY) this.renew();
    this.store.write(({ head }) => Object.assign(head, { nodes, replicas })).catch(ignore);
  }
}

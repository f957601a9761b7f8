// Follows streams through one connection, and writes what they bring to the local copy.
import { aliased, isError } from "./http.js";
import { Replica, seenOf, streamOf } from "./replica.js";
import { type Head, sessionOf } from "./store.js";
import { store, type Subscription } from "./subscription.js";
import type { Tab } from "./tab.js";
import { backoff, ignore, serial, type Timer } from "./tasks.js";
import { connect, type Connection, type End, type Event } from "./transports.js";
import { randomHex } from "./values.js";
import type { Filter } from "./where.js";

/** How many events are stored at a time, so that the page can draw in between. */
const EVENTS_PER_WRITE = 500;
/** The pause before a list that did not fit the device is fetched again, in ms. */
const FULL_PAUSE = 10 * 60_000;
/** After this many ms with a fallback, a new connection tries the first transport again. */
const FALLBACK_TIME = 10 * 60_000;

export class Follower {
  /** By the names of their streams. */
  subscriptions = new Map<string, Subscription>();
  /** Connections that have failed since the last one worked. */
  failures = 0;
  #tab: Tab;
  #head: Head;
  #numbered = new Map<number, Subscription>();
  #count = 0;
  #connection?: Connection;
  /** The connection has to be replaced, to ask for other streams. */
  #outdated = false;
  #notBefore = 0;
  #timer?: Timer;
  #closed = false;
  /** The index of the transport of the last connection. */
  #transport = 0;

  /** It works for the present user, until it is closed. */
  constructor(tab: Tab) {
    this.#tab = tab;
    this.#head = tab.head;
  }

  add(name: string, uri: string, filter: Filter) {
    this.subscriptions.set(name, { uri, filter, writer: "", inbox: [], failures: 0, notBefore: 0 });
    this.#step();
  }

  remove(name: string) {
    this.#forget(this.subscriptions.get(name)!, true);
    this.subscriptions.delete(name);
    this.#step();
  }

  close() {
    this.#closed = true;
    this.#disconnect();
    clearTimeout(this.#timer);
  }

  /** Stops listening to a stream. With `drop`, the server still sends it and is told. */
  #forget(subscription: Subscription, drop = false) {
    const { n } = subscription;
    if (!n) return;
    if (drop && this.#connection?.send) this.#connection.send({ drop: n });
    else if (drop) this.#outdated = true;
    this.#numbered.delete(n);
    subscription.n = undefined;
  }

  #disconnect() {
    this.#connection?.close();
    this.#connection = undefined;
    this.#outdated = false;
    for (const subscription of this.#numbered.values()) this.#forget(subscription);
  }

  #step = serial(async () => {
    if (this.#closed) return;
    const all = [...this.subscriptions.values()];
    await this.#store(all.filter(({ inbox }) => inbox[0]));
    // What has come is stored first, so that the resume points are as new as they can be.
    if (all.some(({ inbox, n }) => inbox[0] && (!n || !this.#connection?.send))) this.#step();
    else await this.#ask().catch(() => this.#pause());
    if (all.some(({ inbox }) => inbox[0])) this.#step();
    this.#tab.announce();
  });

  /** While it is `looking` for the cause, the pause has no end, and counts as no failure. */
  #pause(looking?: boolean) {
    this.#notBefore = looking ? Infinity : performance.now() + backoff(this.failures++);
    for (const subscription of this.subscriptions.values()) {
      subscription.broken = true;
      if (subscription.syncState?.[0] === "live") subscription.syncState = undefined;
    }
    this.#step();
  }

  /** Asks for the streams that are not running, once their pause is over. */
  async #ask() {
    const now = performance.now();
    const all = [...this.subscriptions.values()];
    const due = ({ notBefore }: Subscription) => Math.max(notBefore, this.#notBefore) - now;
    const next = Math.min(...all.filter((s) => !s.n && due(s) > 0).map(due));
    clearTimeout(this.#timer);
    if (next < Infinity && !this.#closed)
      this.#timer = setTimeout(this.#step, Math.min(next, 5000));
    const missing = () => all.filter((s) => !s.n && !s.inbox[0] && due(s) <= 0);
    if (this.#outdated || (missing()[0] && !this.#connection?.send)) this.#disconnect();
    if (!missing()[0]) return;
    await this.#tab.store.read((state) => {
      // That reads all rows of a collection, which can have a hundred streams.
      const seen: Record<string, ReturnType<typeof seenOf>> = {};
      const points = missing().map((s) => {
        const from = streamOf(state, s.uri, s.filter.query)?.id;
        return [s, from, ...(seen[s.uri] ??= seenOf(state, s.uri))] as const;
      });
      const wanted = new Set(this.subscriptions.values());
      if (this.#closed || performance.now() < this.#notBefore) return;
      const asks = points.flatMap((point) => (wanted.has(point[0]) ? this.#number(...point) : []));
      if (this.#connection) for (const ask of asks) this.#connection.send!(ask);
      else if (asks[0]) this.#connect(asks);
    });
  }

  #number(subscription: Subscription, from?: string, seen?: string, setBacks?: number) {
    const n = ++this.#count;
    const writer = randomHex(8);
    const { uri, filter } = Object.assign(subscription, { n, from, setBacks, writer });
    subscription.started = subscription.broken = false;
    this.#numbered.set(n, subscription);
    // Also with a resume point: without _snapshot, nothing would follow a reset.
    const since = from && `_since_revision=${encodeURIComponent(from)}`;
    const query = ["_snapshot=true", since, seen, filter.query].filter(Boolean).join("&");
    return { n, get: `${aliased(uri, this.#head)}/records?${query}` };
  }

  #connect(asks: { n: number; get: string }[]) {
    const { http, fallback, transports } = this.#tab;
    const { node } = http;
    if (performance.now() - fallback.since > FALLBACK_TIME) fallback.index = 0;
    this.#transport = fallback.index;
    this.#connection = connect(transports[fallback.index], {
      http,
      token: this.#head.token,
      asks,
      waits: [...this.#numbered.values()].every(({ syncState }) => syncState?.[0] === "live"),
      hear: (n, event) => this.#hear(n, event, node),
      ended: (how) => this.#ended(how, node),
    });
  }

  #hear(n: number, event: Event, node: string) {
    if (!n && event.event === "end") return void this.#ended("broken", node);
    for (const subscription of n ? [this.#numbered.get(n)] : this.#numbered.values()) {
      if (subscription && (subscription.started ||= !!n)) subscription.inbox.push(event);
    }
    this.#tab.fallback.failures = 0;
    this.#step();
  }

  async #ended(how: End, node: string) {
    const { http, fallback, transports } = this.#tab;
    const used = this.#transport;
    this.#disconnect();
    if (how === "done") return this.#step();
    // A WebSocket shows nothing of a large message until it is whole, and a proxy can hold back an
    // event stream. A WebSocket that stalls with nothing to catch up on has only lost its network.
    const behind = [...this.subscriptions.values()].some(({ syncState }) => !syncState);
    if (how === "stalled" && (behind || transports[used] !== "websocket")) this.#fallBack(used);
    // Looking for a transport that works is not being offline.
    const looking = how === "failed" && !this.failures;
    this.#pause(looking);
    if (how === "broken" || how === "stalled") return http.failed(node);
    // Is it the node, or does the network only let other requests through?
    const answer = await http.send("GET", "/__nodes__");
    const answers = Array.isArray(answer.body?.data) || isError(answer);
    const next = answers && (++fallback.failures > 1 || how === "silent");
    if (!answers || (next && !this.#fallBack(used))) {
      http.failed(node);
      if (looking) this.#pause();
    } else if (next || looking) {
      this.#notBefore = 0;
      this.#step();
    }
  }

  /** Goes on to the transport after this one, unless another follower has. Returns its index. */
  #fallBack(used: number) {
    const { fallback, transports } = this.#tab;
    const index = (used + 1) % transports.length;
    const since = performance.now();
    if (fallback.index === used) Object.assign(fallback, { index, failures: 0, since });
    return index;
  }

  /** Stores what has come, in one transaction if that can be done. */
  async #store(subscriptions: Subscription[]) {
    if (!subscriptions[0]) return;
    const share = Math.ceil(EVENTS_PER_WRITE / subscriptions.length);
    const work = subscriptions.map((s) => [s, s.inbox.slice(0, share)] as const);
    try {
      const fits = await this.#tab.store.write((tx) =>
        sessionOf(tx.head) === sessionOf(this.#head)
          ? work.map(([subscription, events]) => store(tx, subscription, events, this.#tab.follows))
          : [],
      );
      for (const [i, [subscription, events]] of work.entries()) {
        if (fits[i]) this.#stored(subscription, subscription.inbox.splice(0, events.length));
        else this.#giveUp(subscription, undefined, backoff(subscription.failures++));
      }
    } catch (error: any) {
      // One list that does not fit must not stop the others.
      if (subscriptions[1]) for (const each of subscriptions) await this.#store([each]);
      else await this.#failed(subscriptions[0], error);
    }
  }

  async #failed(subscription: Subscription, error: { status?: number; message: string }) {
    const { status, message } = error;
    if (status !== 507) {
      console.error(error);
      return this.#giveUp(subscription, ["offline"], backoff(subscription.failures++));
    }
    const large = subscription.inbox.some(({ event }) => event === "snapshot");
    const pause = large ? FULL_PAUSE : backoff(Infinity);
    this.#giveUp(subscription, ["storage-full", status, { message }], pause);
    const abandon = this.#tab.store.insist((tx) => {
      if (sessionOf(tx.head) !== sessionOf(this.#head)) return;
      const replica = new Replica(tx, subscription.uri);
      replica.abandon(subscription.filter.query);
      replica.save();
    });
    await abandon.catch(ignore);
  }

  /** Later events would move the resume point past what was not stored. */
  #giveUp(subscription: Subscription, syncState: Subscription["syncState"], pause: number) {
    this.#forget(subscription, true);
    Object.assign(subscription, { inbox: [], syncState, notBefore: performance.now() + pause });
  }

  /** Draws the conclusions from events that are in the local copy now. */
  #stored(subscription: Subscription, events: Event[]) {
    for (const { event, id, data } of events) {
      if (event === "refused" || event === "end") return this.#refused(subscription, data);
      const current = !subscription.broken;
      if (event === "reset") subscription.syncState = undefined;
      if (event === "ready" && current) subscription.syncState = ["live"];
      if (event === "ready") subscription.failures = 0;
      if (event === "snapshot" || (event === "ready" && current)) this.failures = 0;
      if (id && subscription.syncState?.[0] === "live") this.#tab.outbox.saw(id);
    }
  }

  #refused(subscription: Subscription, data: { code?: number; status?: number }) {
    const status = data.code ?? data.status ?? 503;
    const final = status < 500 && status !== 429;
    const state = status === 401 ? "signed-out" : final ? "refused" : "offline";
    if (status === 401) this.#tab.renew();
    this.#forget(subscription);
    this.#giveUp(subscription, [state, status, data], backoff(subscription.failures++));
    if (final) this.failures = 0;
    // A node that is cut off from the others refuses everything. Another one may do better.
    const works = [...this.subscriptions.values()].some(({ syncState }) => syncState?.[0] === "live");
    if (!final && !works) this.#ended("broken", this.#tab.http.node);
  }
}

// The work that tabs share. The one that holds a Web Lock leads: it has the socket, and sends the
// edits. That only saves work. Nothing is lost or doubled if two tabs believe that they lead.
import { bearer } from "./credentials.js";
import { type Disk, type Head, openDisk } from "./disk.js";
import { Http } from "./http.js";
import { Outbox } from "./outbox.js";
import { Socket } from "./socket.js";
import { backoff, hold, ignore, notify, serial } from "./tasks.js";
import type { State, User } from "./types.js";

/** Each tab asks the leader once a second. After this many questions in vain it takes over. */
const PATIENCE = 5;
/** A tab does that at most once in this many seconds, or busy tabs would take turns forever. */
const STEAL_EVERY = 30;
/** How often the session is renewed and the nodes are looked up, in ms. */
const RENEW_EVERY = 3600_000;

/** The states of streams by their names. "" stands for all others. */
type States = Record<string, State | undefined>;

export class Tab {
  disk: Disk;
  http: Http;
  head: Head = { clock: -1 };
  user: User | null = null;
  states: States = {};
  leads = false;
  closed = false;
  ready: Promise<void>;
  /** Edits reach the disk in the order in which they were made. */
  lastEdit: Promise<unknown>;
  /** Called when the user changes. */
  subscribers = new Set<() => void>();
  /** Called when the disk or the states change. */
  readers: (() => unknown)[] = [];
  outboxes = [new Outbox(this, () => "")];
  #name: string;
  #channel: BroadcastChannel;
  #timer: number;
  #claim?: AbortController;
  #socket?: Socket;
  #unanswered = 0;
  #sinceSteal = STEAL_EVERY;
  #failures = 0;
  #notBefore = 0;
  #nextChores = 0;

  constructor(nodes: string[], name?: string) {
    this.http = new Http(nodes);
    this.#name = `quinto:${name ?? this.http.node}`;
    this.disk = openDisk(this.#name, () => this.#tell("written"));
    this.#channel = new BroadcastChannel(this.#name);
    this.#channel.onmessage = ({ data }) => this.#hear(data);
    this.#timer = setInterval(() => this.#tick(), 1000);
    for (const event of ["online", "offline"]) addEventListener(event, this.#reconnect);
    this.ready = this.lastEdit = this.look();
    this.ready.then(() => this.#lead());
  }

  close() {
    this.closed = true;
    clearInterval(this.#timer);
    for (const event of ["online", "offline"]) removeEventListener(event, this.#reconnect);
    this.#channel.close();
    this.#lead();
    notify(this.readers);
  }

  /** Asks the leader to follow a stream. The wish is a shared lock, so it ends with its tab. */
  want(stream: string, signal: AbortSignal) {
    hold(this.#name + stream, { mode: "shared" }, signal, () => this.#tell("ask"));
  }

  /** Reads the head, and starts the work that follows from a change. */
  look = serial(async () => {
    const before = this.head;
    const head = await this.disk.read((tx) => tx.head);
    if (head.clock === before.clock) return;
    this.head = head;
    this.http.learn(head.nodes);
    notify(this.readers);
    if (head.token !== before.token) {
      this.user = head.token ? head.user! : null;
      this.states = {};
      this.#reconnect();
      notify(this.subscribers);
    }
    for (const outbox of this.outboxes) outbox.step();
  });

  /** Renews the session. Only a 401 for this request ends it: a stream's node may lag. */
  renew = serial(async () => {
    const { token } = this.head;
    if (!token) return;
    const { status } = await this.http.send("PATCH", "/sessions/current", {}, bearer(token));
    await this.disk.write(({ head }) => {
      if (head.token !== token) return;
      if (status === 401) head.token = undefined;
      if (status === 200) head.renewed = Date.now();
    });
  });

  /** In the leader: follows the streams that any tab wants, and tells all how they stand. */
  follow = serial(async () => {
    const { held } = await navigator.locks.query();
    if (!this.leads) return;
    const wishes = held!.filter(({ name }) => name!.startsWith(`${this.#name}[`));
    const wanted = new Set(wishes.map(({ name }) => name!.slice(this.#name.length)));
    if (wanted.size && performance.now() > this.#notBefore) {
      this.#socket ??= new Socket(this, this.head, () => {
        if (this.#socket?.answered) this.#failures = 0;
        this.#socket = undefined;
        this.#notBefore = performance.now() + backoff(this.#failures++);
        this.follow();
      });
    }
    const offline = !navigator.onLine || (this.#failures && !this.#socket?.answered);
    const states: States = { "": offline ? "offline" : "cached" };
    for (const { name, state } of this.#socket?.streams.values() ?? []) states[name] = state;
    this.#tell(states);
    await this.#socket?.follow(wanted);
  });

  #tell(message: "written" | "ask" | States) {
    if (this.closed) return;
    this.#channel.postMessage(message);
    this.#hear(message);
  }

  #hear(message: "written" | "ask" | States) {
    if (message === "written") {
      this.look();
    } else if (message === "ask") {
      // Timers of a hidden leader run once a minute, but messages arrive at once.
      if (this.leads) this.follow();
    } else {
      this.#unanswered = 0;
      if (JSON.stringify(message) === JSON.stringify(this.states)) return;
      this.states = message;
      notify(this.readers);
    }
  }

  #tick() {
    this.look(); // a tab may have died between its commit and its message
    this.#tell("ask");
    for (const outbox of this.outboxes) outbox.step();
    this.#sinceSteal++;
    if (this.leads) return this.#chores();
    // A frozen tab keeps its lock.
    const silent = ++this.#unanswered > PATIENCE;
    if (silent && this.#sinceSteal > STEAL_EVERY && !globalThis.document?.hidden) {
      this.#sinceSteal = 0;
      this.#lead(true);
    }
  }

  /** Gives up the lead, and unless the tab is closed asks for it again. */
  #lead(steal = false) {
    this.#claim?.abort();
    this.leads = false;
    this.#unanswered = 0;
    this.#reconnect();
    if (this.closed) return;
    const { signal } = (this.#claim = new AbortController());
    hold(this.#name, steal ? { steal } : { signal }, signal, () => {
      this.leads = true;
      this.#chores();
      this.#reconnect();
    }).catch((error) => error.name === "AbortError" && !signal.aborted && this.#lead());
  }

  /** Starts over without any pause, because the network, the user or the leader has changed. */
  #reconnect = () => {
    this.#socket?.close();
    this.#socket = undefined;
    this.#failures = this.#notBefore = 0;
    this.follow();
    for (const outbox of this.outboxes) outbox.resume();
  };

  async #chores() {
    if (Date.now() < this.#nextChores) return;
    this.#nextChores = Date.now() + 30_000; // in case no node answers
    const found = await this.http.request("GET", "/__nodes__").catch(ignore);
    if (!found) return;
    this.#nextChores = Date.now() + RENEW_EVERY;
    if (Date.now() - this.head.renewed! > RENEW_EVERY) this.renew();
    this.disk.write(({ head }) => (head.nodes = found.data)).catch(ignore);
  }
}

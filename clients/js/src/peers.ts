// How tabs work together. The one that holds a lock leads: it follows the lists of all, and sends
// the edits. That only saves work. Nothing is lost or doubled if two tabs believe that they lead.
import type { Channel, Locks } from "./platform.js";
import type { SyncState } from "./subscription.js";
import { ignore } from "./tasks.js";
import { randomHex } from "./values.js";

/** A tab that has been silent for this many ticks of another one is closed or frozen. */
const PATIENCE = 5;
/** A tab takes the lead by force at most once in this many ticks, or busy ones would take turns. */
const STEAL_EVERY = 30;
/** Timers of hidden tabs run once a minute. So a tab also speaks when another does, after ms. */
const REPLY_AFTER = 900;

/** What a tab tells the others about itself. It never has records. */
export interface Status {
  /** `sessionOf` its head. Its streams only count for tabs with the same. */
  session: string;
  /** `ownerOf` its head. Its keys count for tabs with the same: they outlast a session. */
  owner: string;
  /** The URI and the `where` of each stream that it needs, by the stream's name. */
  wants: Record<string, [uri: string, where: object]>;
  /** The encrypted lists whose edits it can send. "" stands for all. */
  unlocked: string[];
  /** Only from the leader: how the streams stand. "" stands for those that are not named. */
  syncStates?: Record<string, SyncState | undefined>;
}

/** What `Peers` needs of its tab. */
export interface Member {
  /** Is set while it cannot lead. */
  failure?: unknown;
  status(): Status;
  /** Another tab has written to the store. */
  written(): void;
  /** The status of another tab has changed, or the tab is gone. */
  heard(): void;
  /** This tab has begun or ceased to lead. */
  led(): void;
}

export class Peers {
  leads = false;
  id = randomHex(8);
  #others = new Map<string, { status: Status; text: string; silence: number }>();
  #channel?: Channel;
  #claim?: AbortController;
  #said = "";
  #saidAt = 0;
  #leaderless = 0;
  #sinceSteal = STEAL_EVERY;
  #locks: Locks;
  #name: string;
  #member: Member;

  constructor(locks: Locks, name: string, member: Member) {
    this.#locks = locks;
    this.#name = name;
    this.#member = member;
    this.#channel = locks.channel(name, (message) => this.#hear(message));
  }

  /** Returns the last status of the other tabs of a session or owner, with ids `below` a text. */
  others = (field: "session" | "owner", value?: string, below = "z") =>
    [...this.#others].flatMap(([id, { status }]) =>
      id < below && status[field] === value ? status : [],
    );

  /** Tells the others to look at the store. */
  wrote = () => this.#channel?.post("");

  /** Tells the status if it has changed, or `anyway`. */
  speak(anyway = false) {
    const text = JSON.stringify([this.id, this.#member.status()]);
    if (text === this.#said && !anyway) return;
    [this.#said, this.#saidAt] = [text, Date.now()];
    this.#channel?.post(text);
  }

  #hear(text: string) {
    if (!text) return this.#member.written();
    const [id, status]: [string, Status?] = JSON.parse(text);
    const before = this.#others.get(id);
    if (status) this.#others.set(id, { status, text, silence: 0 });
    else this.#others.delete(id);
    if (status?.syncStates) this.#leaderless = 0;
    if (!before || Math.abs(Date.now() - this.#saidAt) > REPLY_AFTER) this.speak(!!status);
    if (text !== before?.text) this.#member.heard();
  }

  /** Is called once a second. */
  tick() {
    this.speak(true);
    for (const [id, other] of this.#others) {
      if (++other.silence <= PATIENCE) continue;
      this.#others.delete(id);
      this.#member.heard();
    }
    // A frozen tab keeps its lock.
    const silent = !this.leads && ++this.#leaderless > PATIENCE;
    if (++this.#sinceSteal > STEAL_EVERY && silent && !globalThis.document?.hidden) {
      this.#sinceSteal = 0;
      this.lead(true);
    }
  }

  /** Gives up the lead, and unless the tab is closed or fails asks for it again. */
  lead(steal = false) {
    this.#claim?.abort();
    this.#leaderless = 0;
    this.leads = false;
    this.#member.led();
    if (!this.#channel || this.#member.failure) return;
    const { signal } = (this.#claim = new AbortController());
    const hold = async () => {
      if (signal.aborted) return;
      const released = new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.leads = true;
      this.#member.led();
      await released;
    };
    const stolen = () => this.leads && !signal.aborted && this.lead();
    this.#locks.request(this.#name, steal ? { steal } : { signal }, hold).then(ignore, stolen);
  }

  close() {
    this.#channel?.post(JSON.stringify([this.id]));
    this.#channel?.close();
    this.#channel = undefined;
    this.#others.clear();
    this.lead();
  }
}

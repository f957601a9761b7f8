// The model of the devices: what they know of the server, and what they must therefore show.
//
// A live list has one right answer. For any other, each record must be as it was at some moment
// between the last time that the list was live and the last time that the device was online. For
// a list that was live when the network failed, that is again one answer.
import { isDeepStrictEqual } from "node:util";
import { editsOf, layOver } from "./queue.mjs";
import { IDS, matches, merge } from "./records.mjs";
import { emptyState, LISTS, mayList, readable, rightOf } from "./server.mjs";

const newDevice = (user, index) => ({
  name: `device ${index}`,
  user,
  /** Whether its network works. */
  up: true,
  /** "valid", "ended" if the server has ended it, or "none" after signing out. */
  session: "none",
  /** Each has `unlocked`, and the names of its `views`: `LIST FILTER`. */
  tabs: [],
  edits: [],
  /**
   * By record: the `choices` of what may be offered after a restore. null is no offer. `latest` has
   * those of the last loss alone.
   */
  offers: {},
  /** When it was last online, and when its local copy began. */
  heard: 0,
  born: 0,
  /** When the server has done an edit whose answer was lost. It gives that answer again later. */
  unanswered: [],
  /** By `LIST FILTER ID`: when such a list was last seen to have the server's version. */
  sure: {},
});

const distinct = (values) => [...new Map(values.map((v) => [JSON.stringify(v), v])).values()];

export class Model {
  server = emptyState();
  /** The state of the server after each step. The index is the model's time. */
  past = [emptyState()];
  /** The writes of this step, in their order. */
  writes = [];
  /** By `KEY STAMP`: the step of each write. */
  stamped = new Map();
  /** For each restore, its `time` and that of its `backup`. */
  restores = [];
  devices = ["alice", "bob", "alice"].map(newDevice);

  get time() {
    return this.past.length;
  }

  /** Returns a function that takes back all edits that are sent from now on. */
  checkpoint() {
    const { records } = this.server;
    const saved = this.devices.map(({ edits, offers }) => ({ edits, offers }));
    const writes = this.writes;
    const undo = () => {
      this.server.records = { ...records };
      this.writes = [...writes];
      for (const [i, device] of this.devices.entries()) Object.assign(device, saved[i]);
    };
    undo();
    return undo;
  }

  /** Ends a step, after which all online devices have been seen to agree with the server. */
  tick() {
    const { time, server } = this;
    this.past.push({ ...server, records: { ...server.records } });
    this.writes = [];
    this.rightsChanged = false;
    for (const device of this.devices.filter(isOnline)) {
      device.heard = time;
      for (const view of device.tabs.flatMap(({ views }) => views)) {
        const [list, filter] = parse(device, view);
        if (this.stateOf(device, list) !== "live" || !canRead(device, list)) continue;
        // An edit can hide whether the newest version has arrived.
        const plain = IDS.filter((id) => !editsOf(device, `${list}/${id}`).length);
        for (const id of plain) device.sure[`${list} ${filter} ${id}`] = time;
      }
    }
  }

  stateOf(device, list) {
    if (!device.up) return "offline";
    if (device.session !== "valid") return "signed-out";
    return mayList(this.server, device.user, list) ? "live" : "refused";
  }

  /** Returns the versions of a record from a time on, up to the device's last contact. */
  #heard({ user, born, heard }, list, id, since) {
    const versions = since === undefined ? [undefined] : [];
    for (let time = since ?? born; time <= heard; time++) {
      if (time !== since) versions.push(...this.#brief(user, list, id, time));
      versions.push(readable(this.past[time], user, list, id));
    }
    return versions;
  }

  /** Returns the versions that came and went within a step, and of which a user can have heard. */
  #brief(user, list, id, time) {
    const state = this.past[time] ?? this.server;
    const version = state.records[`${list}/${id}`];
    if (version?.time !== time) return [];
    const told = version.brief.filter(({ shared }) => shared || rightOf(state, user, list));
    return told.map((each) => (each.data ? each : undefined));
  }

  /** The same, with those that a device may be hearing of in this step. */
  #versions(device, list, id, since) {
    const versions = this.#heard(device, list, id, since);
    if (!isOnline(device)) return versions;
    const repeated = device.unanswered.filter((time) => time >= (since ?? device.born));
    const states = [...repeated.map((time) => this.past[time] ?? this.server), this.server];
    return [...versions, ...states.map((state) => readable(state, device.user, list, id))];
  }

  /** Returns the versions of a record that a list may be based on. `undefined` is none. */
  basesOf(device, list, filter, id, live) {
    const whole = device.sure[`${list} all ${id}`];
    const own = device.sure[`${list} ${filter} ${id}`];
    const since = live ? this.time : own > (whole ?? -1) ? own : whole;
    const bases = this.#versions(device, list, id, since);
    const brief = isOnline(device) ? this.#brief(device.user, list, id, this.time) : [];
    // A list that is refused in the middle of a step keeps what it has got until then.
    if (!live) bases.push(...brief);
    const chosen = (version) => matches(filter, version?.data, id);
    if (filter === "all" || bases.every(chosen)) return new Set(bases);
    const edits = editsOf(device, `${list}/${id}`);
    if (!edits.length) return new Set([undefined, ...bases]);
    // The stream of a filter tells nothing about the records that it does not choose. An edit that
    // makes one of them match is laid over the last version that the device has, if any.
    const missed = edits.findLast(({ status }) => status === 404)?.time;
    const older = this.#versions(device, list, id, missed > (whole ?? -1) ? missed : whole);
    return new Set([undefined, ...bases, ...older, ...brief, ...this.#resumed(device, list, id)]);
  }

  /** Returns the missed versions that the filters of a device get when their streams resume. */
  #resumed(device, list, id) {
    if (!isOnline(device)) return [];
    const views = device.tabs.flatMap(({ views }) => views).map((view) => parse(device, view));
    const missed = this.#heard({ ...device, heard: this.time - 1 }, list, id, device.heard);
    const gets = ({ data }) => views.some(([of, by]) => of === list && matches(by, data, id));
    return missed.slice(1).filter((version) => version && gets(version));
  }

  /**
   * Returns what a list may show of a record: `fields`, which are null for nothing, and `stamp`.
   */
  rowsOf(device, list, filter, id) {
    const edits = editsOf(device, `${list}/${id}`);
    const live = this.stateOf(device, list) === "live";
    return [...this.basesOf(device, list, filter, id, live)].map((base) => {
      const fields = layOver(base?.data, edits);
      return { fields: matches(filter, fields, id) ? fields : null, stamp: base?.stamp };
    });
  }

  /** Returns when a record got this `last_modified`: half a step early if it did not last. */
  timeOf(key, stamp) {
    const time = this.past.findIndex(({ records }) => records[key]?.stamp === stamp);
    return time < 0 ? this.stamped.get(`${key} ${stamp}`) - 0.5 : time;
  }

  /** Returns the restore that has lost what was written at a time, if any. */
  lossOf = (written) =>
    this.restores.find(({ backup, time }) => backup < written && written < time);

  /** Notes what a device must offer once it learns of the restores that it has missed. */
  noteRestores(device) {
    if (!(this.restores.at(-1)?.time > device.heard)) return;
    const lossOf = (version) => this.lossOf(version?.time);
    for (const list of LISTS) {
      for (const id of IDS) {
        const key = `${list}/${id}`;
        const held = this.heldBy(device, list, id);
        if (!held.some(lossOf)) continue;
        const earlier = device.offers[key]?.choices ?? [null];
        const choices = held.flatMap((version) => {
          if (!lossOf(version)) return earlier;
          // Both losses are offered as one.
          const { data, detached } = version;
          const patch = detached ? { attachment: null, ...data } : data;
          return earlier.map((fields) => (fields ? merge(fields, patch) : data));
        });
        const latest = held.filter(lossOf).map(({ data }) => data);
        device.offers = { ...device.offers, [key]: { choices: distinct(choices), latest } };
      }
    }
    device.sure = {};
    // The server no longer knows that it has done them.
    device.edits = device.edits.map((edit) =>
      this.lossOf(edit.doneAt) ? { ...edit, doneAt: undefined } : edit,
    );
  }

  /** Returns the versions of a record of which a device has one. `undefined` is none. */
  heldBy(device, list, id) {
    const last = readable(this.past[device.heard], device.user, list, id);
    for (const [name, time] of Object.entries(device.sure)) {
      const [itsList, filter, itsID] = name.split(" ");
      const shown = itsList === list && itsID === id && time === device.heard;
      if (shown && (filter === "all" || matches(filter, last?.data, id))) return [last];
    }
    return [...new Set(this.#heard(device, list, id, device.sure[`${list} all ${id}`]))];
  }

  /** An offer is hidden while the server has the same fields, and may end for good. */
  relaxOffers(device) {
    // A device that comes back may see the server before its own edits arrive.
    const before = this.restores.at(-1)?.time === this.time ? this.server : this.past.at(-1);
    for (const [key, offer] of Object.entries(device.offers)) {
      const stages = [
        before.records[key],
        this.server.records[key],
        ...this.writes.filter((write) => write.key === key),
      ];
      const isBack = offer.choices.some((fields) => {
        return stages.some((stage) => isDeepStrictEqual(fields, stage?.data));
      });
      if (!isBack || offer.choices.includes(null)) continue;
      device.offers = { ...device.offers, [key]: { ...offer, choices: [...offer.choices, null] } };
    }
  }
}

export const isOnline = (device) => device.up && device.session === "valid";

/** While a device does not trust the keys of the diary, it may lack the newest one. */
export const canRead = (device, list) => list !== "diary" || !device.distrusts;

/** Returns the list and the filter of a view. */
export function parse(device, view) {
  const [list, filter] = view.split(" ");
  return [list === "own" ? device.user : list, filter];
}

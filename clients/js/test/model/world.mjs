// One run: the real devices beside their model. After each change it waits until both are equal.
import assert from "node:assert/strict";
import * as compare from "./compare.mjs";
import { Device } from "./device.mjs";
import { isOnline, Model, parse } from "./model.mjs";
import { drain, joinNext, keyOf } from "./queue.mjs";
import { IDS } from "./records.mjs";
import { LISTS, mayList, rightOf } from "./server.mjs";

export class World {
  model = new Model();
  /** Numbers the titles and the files, so that each edit can be told from all others. */
  serial = 0;
  /** The devices that have met a failure in this step. Their pauses are cut short. */
  hurried = new Set();
  #wake;
  #woken = false;
  /** What the lists have shown at the notifications of this step. */
  #shown = [];
  /** The records that had edits after the last step. */
  #edited = [];

  /** A difference counts if it is still there after `patience` ms. */
  constructor(service, patience) {
    Object.assign(this, { service, patience });
    this.devices = this.model.devices.map((_, index) => new Device(service, this, index));
  }

  close() {
    this.closed = true;
    for (const device of this.devices) device.close();
  }

  /** Returns the state of the model and the real refusals, for whoever has to find a cause. */
  async describe() {
    const { time, restores, server, devices } = this.model;
    const lines = [{ time, restores, ...server, records: undefined }];
    // Versions share their ancestors, so JSON that followed these links would grow exponentially.
    const alone = ({ previous, brief, ...version }) => version;
    for (const [key, version] of Object.entries(server.records)) {
      lines.push({ key, ...alone(version), brief: version.brief.map(alone) });
    }
    for (const [i, { edits, sure, offers, ...device }] of devices.entries()) {
      const unsent = (await this.devices[i].tabs[0]?.q.unsent()) ?? [];
      const refusals = unsent.map(({ id, error }) => ({ real: id, ...error }));
      lines.push(device, ...edits, ...refusals, ...Object.entries(offers));
    }
    return lines.map((line) => JSON.stringify(line)).join("\n");
  }

  wake() {
    this.#woken = true;
    this.#wake?.();
  }

  /** Spares a device the pause after a failure that the test has caused. */
  hurry(real) {
    this.hurried.add(real);
    setTimeout(() => this.closed || real.reconnect(), 5);
    this.wake();
  }

  /** Is called at each notification of a list, and for all lists when the user changes. */
  saw(tab, name, list, turnedLive) {
    const device = this.model.devices[tab.device.index];
    // When a session ends by itself, its user's lists stay.
    const user = tab.q.user?.name ?? (device.session === "ended" ? device.user : undefined);
    const { records, unsent } = list;
    this.#shown.push({ device, user, name, records, unsent, turnedLive });
    this.wake();
  }

  /** Calls `check` after each notification until it no longer throws a `Difference`. */
  async until(check) {
    const begun = performance.now();
    for (let pause = 4, last = 0; ; pause = Math.min(pause * 2, 200)) {
      this.#woken = false;
      try {
        return await check();
      } catch (error) {
        const waited = performance.now() - begun;
        if (!(error instanceof compare.Difference) || waited > this.patience) throw error;
        if (waited > 2 * last + 100) {
          last = waited;
          for (const real of this.hurried) real.reconnect();
        }
      }
      // Not all that is compared has notifications.
      let timer;
      await new Promise((resolve) => {
        this.#wake = () => setImmediate(resolve);
        if (this.#woken) this.#wake();
        else timer = setTimeout(resolve, pause);
      });
      this.#wake = undefined;
      clearTimeout(timer);
    }
  }

  /** Waits until all is as the model says, and does what users do when their device asks for it. */
  async settle() {
    const { model, devices } = this;
    for (const [i, device] of model.devices.entries()) await this.#checkKeys(device, devices[i]);
    await this.#converge();
    this.hurried.clear();
    for (const [i, device] of model.devices.entries()) {
      if (device.up && device.session === "ended") await this.signIn(i);
      if (device.distrusts) await this.#trust(device, devices[i]);
    }
  }

  async signIn(index, user = this.model.devices[index].user) {
    const device = this.model.devices[index];
    device.user = user;
    await this.devices[index].signIn(user);
    Object.assign(device, { session: "valid", signedInAt: this.model.time });
    await this.settle();
  }

  /** Whether a device knows a key that a restore has lost depends on when it has last asked. */
  async #checkKeys(device, real) {
    const { server, restores, lostKeys } = this.model;
    const tab = real.tabs.find((_, i) => device.tabs[i].unlocked);
    const isMember = rightOf(server, device.user, "diary");
    const checked = (device.keysChecked ??= {});
    if (!lostKeys || checked[device.user] === restores.length) return;
    if (!tab || !isOnline(device) || !isMember) return;
    checked[device.user] = restores.length;
    device.distrusts = await tab.getKeys();
  }

  /** Accepts the server's keys. Who may write then makes a new key, and removes Bob if he was. */
  async #trust(device, real) {
    const { server } = this.model;
    const tab = real.tabs.find((_, i) => device.tabs[i].unlocked);
    device.distrusts = false;
    if (!rightOf(server, device.user, "diary")) {
      // Another device has just removed him. He is asked again once he is a member.
      await assert.rejects(tab.getKeys(true), { status: 403 });
      delete device.keysChecked?.[device.user];
      return this.settle();
    }
    await tab.getKeys(true);
    if (rightOf(server, device.user, "diary") === "write") server.kid++;
    if (this.model.bobWasRemoved && !tab.keys.members.includes("account:bob")) server.diary = null;
    device.edits = device.edits.map((edit) =>
      edit.status === 409 && !edit.undecided && !edit.outdone
        ? { ...edit, status: undefined, again: true }
        : edit,
    );
    await this.settle();
  }

  /**
   * Lets the model send what its devices can, and returns a function that keeps that up to date.
   * It calls `changed` each time that the model is another.
   */
  #predict(changed) {
    const { model, devices, service } = this;
    const undo = model.checkpoint();
    let known;
    return () => {
      const count = devices.reduce((sum, { network }) => sum + network.refusals.length, 0);
      if (known === (known = count)) return;
      undo();
      changed();
      for (const [i, device] of model.devices.entries()) {
        const told = devices[i].network.refusals.map(
          ([uri, status, batch]) => `${service.keyOf(uri, device.user)} ${status} ${batch}`,
        );
        if (isOnline(device)) drain(model, device, new Set(told));
      }
      for (const device of model.devices) model.relaxOffers(device);
    };
  }

  async #converge() {
    const { model, devices, service } = this;
    const edited = model.devices.flatMap(({ edits }) => edits.map(keyOf));
    const hidden = this.#unseenEdits();
    await this.#joinEarly();
    const agreed = new Map();
    const predict = this.#predict(() => agreed.clear());
    // The device that differed last time comes first, as it mostly still does.
    let first = 0;
    const compareDevices = () => {
      predict();
      for (let left = devices.length; left--; first = (first + 1) % devices.length) {
        compare.compareDevice(model, model.devices[first], devices[first], agreed);
      }
    };
    const compareServer = async () => {
      const found = await service.records("auditor", LISTS);
      predict();
      compare.compareServer(model, found);
      return found;
    };
    this.#wakeRefusedLists();
    this.#wakeIdleDevices();
    if (hidden.length) await this.until(compareServer);
    // Only a list tells whether edits that change nothing have been answered.
    for (const [i, tab, name] of hidden) devices[i].tabs[tab].open(name);
    await this.until(compareDevices);
    for (const [i, tab, name] of hidden) devices[i].tabs[tab].close(name);
    await this.until(() => this.#compareUnsent());

    const changed = model.writes.length || model.rightsChanged;
    const [found, changes, bobs] = await Promise.all([
      compareServer(),
      changed && service.changes(),
      changed && service.records("bob", ["tasks", "diary"]),
    ]);
    compare.learnStamps(model, found);
    for (const { key, stamp } of changes || []) model.stamped.set(`${key} ${stamp}`, model.time);
    agreed.clear();
    if (changed) compare.compareOrder(model, changes);
    if (changed) compare.compareRights(model, bobs);
    await this.until(() => this.#compareStored());
    if (changed) await this.until(compareDevices);
    for (const [i, real] of devices.entries()) await compare.compareFiles(model.devices[i], real);

    const busy = new Set([...edited, ...this.#edited, ...model.writes.map(({ key }) => key)]);
    for (const shown of this.#shown.splice(0)) {
      compare.compareSecrecy(model, shown);
      if (shown.turnedLive) compare.compareFirstLive(model, shown, busy);
    }
    for (const offer of this.#offers()) compare.narrowOffer(model, offer);
    this.#edited = model.devices.flatMap(({ edits }) => edits.map(keyOf));
    for (const { network } of devices) network.refusals = [];
    for (const { editing } of devices.flatMap(({ tabs }) => tabs)) editing.clear();
    model.tick();
  }

  /**
   * A device that does not yet know that it is offline may join its next edit with refused ones.
   */
  async #joinEarly() {
    for (const [i, device] of this.model.devices.entries()) {
      if (device.up || !joinNext({ ...device })) continue;
      await new Promise(setImmediate);
      const real = (await this.devices[i].tabs[0].q.unsent()).map(({ error }) => error.status);
      const refused = () => device.edits.flatMap(({ status }) => status ?? []);
      while (`${refused()}` !== `${real}` && joinNext(device));
    }
  }

  /** Returns a device, a tab and a view for each list that has edits to send, and is not shown. */
  #unseenEdits() {
    return this.model.devices.flatMap((device, i) =>
      LISTS.flatMap((list) => {
        const tab = device.tabs.findIndex(({ unlocked }) => unlocked || list !== "diary");
        const shown = device.tabs.some(({ views }) =>
          views.some((v) => parse(device, v)[0] === list),
        );
        const waits = device.edits.some((edit) => edit.list === list && !edit.status);
        const name = `${list === device.user ? "own" : list} none`;
        return isOnline(device) && waits && !shown && tab >= 0 ? [[i, tab, name]] : [];
      }),
    );
  }

  /** A list that was refused asks again within seconds, which is too slow for this test. */
  #wakeRefusedLists() {
    const { server, past, devices } = this.model;
    for (const [i, device] of devices.entries()) {
      const may = (state, view) => mayList(state, device.user, parse(device, view)[0]);
      const views = device.tabs.flatMap(({ views }) => views);
      if (views.some((view) => may(server, view) && !may(past.at(-1), view))) {
        this.devices[i].reconnect();
      }
    }
  }

  /** A device that shows no list learns only by its next request that its session has ended. */
  #wakeIdleDevices() {
    for (const [i, { up, session, tabs }] of this.model.devices.entries()) {
      if (!up || session !== "ended" || tabs.some(({ views }) => views.length)) continue;
      this.devices[i].tabs[0].q.request("GET", "/sessions").catch(() => {});
    }
  }

  async #compareUnsent() {
    for (const [i, device] of this.model.devices.entries()) {
      const unsent = await this.devices[i].tabs[0].q.unsent();
      const listOf = ({ path }) => this.service.keyOf(path);
      const { unlocked } = device.tabs[0];
      compare.compareUnsent(`${device.name}: q.unsent()`, unsent, device.edits, listOf, unlocked);
    }
  }

  /** Returns each record that may be on offer, for each list of all records that is live. */
  *#offers() {
    for (const [i, device] of this.model.devices.entries()) {
      const real = this.devices[i];
      for (const [name, view] of real.tabs.flatMap(({ views }) => [...views])) {
        const [list, filter] = parse(device, name);
        if (filter !== "all" || view.list.state !== "live" || device.distrusts) continue;
        for (const id of IDS) {
          if (device.offers[`${list}/${id}`]) yield { device, real, view, list, id };
        }
      }
    }
  }

  async #compareStored() {
    for (const offer of this.#offers()) await compare.compareStored(this.model, offer);
  }
}

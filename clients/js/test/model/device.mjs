// A real device: a storage and a network, with tabs that show lists.
import { Network } from "./network.mjs";
import { FILTERS } from "./records.mjs";
import { PASSPHRASE } from "./service.mjs";

/** One connection. A view is a list with a filter that somebody has subscribed to. */
class Tab {
  /** By `LIST FILTER`. "own" stands for the list of whoever is signed in. */
  views = new Map();
  /** All lists that it has ever shown. A page can still hold them. */
  held = new Map();
  /** By record: the `last_modified` that its last condition had. */
  forms = new Map();
  /** The lists through which edits were made in this step, with the model's names for them. */
  editing = new Map();

  constructor(device) {
    this.device = device;
    const { client } = device.service;
    this.q = client.connect(device.urls, device.options);
    this.q.subscribe(() => {
      for (const [name, list] of this.held) device.watcher.saw(this, name, list);
    });
  }

  list(name, filter = "all") {
    const { service } = this.device;
    const path = service.pathOf(name === "own" ? "alice" : name);
    const keys = name === "diary" ? this.keys : undefined;
    return this.q.list(path, { where: FILTERS[filter][0], keys });
  }

  open(name) {
    const { watcher } = this.device;
    const list = this.list(...name.split(" "));
    const view = { list, told: new Set() };
    let state;
    this.views.set(name, view);
    this.held.set(name, list);
    const unsubscribe = list.subscribe(() => {
      watcher.saw(this, name, list, list.state === "live" && state !== "live");
      state = list.state;
    });
    const stopOffers = list.onRestored((records) => {
      for (const { id } of records) view.told.add(id);
      watcher.wake();
    });
    /** Returns what a page would be offered that asks now. */
    view.offered = (found = []) => (list.onRestored((records) => (found = records))(), found);
    view.close = () => (unsubscribe(), stopOffers());
  }

  close(name) {
    this.views.get(name).close();
    this.views.delete(name);
  }

  /** Gets the keys of the diary. Returns whether they do not continue those that it knows. */
  async getKeys(trust) {
    const { client, uris } = this.device.service;
    this.keysOf ??= await client.unlock(this.q, PASSPHRASE);
    try {
      this.keys = await this.keysOf(uris.diary, { trust });
      return false;
    } catch (error) {
      if (error.status !== 409) throw error;
      return true;
    }
  }

  lock() {
    for (const name of this.views.keys()) if (name.startsWith("diary")) this.close(name);
    this.keys = this.keysOf = undefined;
    this.forms.clear();
  }
}

export class Device {
  tabs = [];
  /** The files whose content was compared. */
  checkedFiles = new Set();

  /** `watcher` has `wake()` and `saw(tab, name, list, turnedLive)`, for each notification. */
  constructor(service, watcher, index) {
    const { memoryStorage, memoryLocks } = service.client;
    const transport = ["websocket", "events", "polling"][index];
    const { urls } = service.cluster;
    Object.assign(this, { service, watcher, index });
    this.urls = [...urls.slice(index), ...urls.slice(0, index)];
    this.network = new Network(
      () => watcher.hurry(this),
      () => watcher.wake(),
    );
    if (transport === "websocket") this.network.carrySockets();
    const { fetch } = this.network;
    this.options = {
      storage: memoryStorage(),
      locks: memoryLocks(),
      fetch,
      transports: [transport],
    };
  }

  async openTab() {
    const tab = new Tab(this);
    this.tabs.push(tab);
    await tab.q.ready;
    return tab;
  }

  closeTab(index) {
    const [tab] = this.tabs.splice(index, 1);
    for (const name of tab.views.keys()) tab.close(name);
    tab.q.close();
  }

  async signIn(user) {
    this.token = await this.service.session(user);
    await this.tabs[0].q.signInWithToken(this.token);
  }

  /**
   * Returns what the storage has of a record: the `stamp` of the server's version, if any, and
   * whether it keeps a `lost` one. The format is that of src/pages.ts and src/replica.ts.
   */
  async stored(user, list, id) {
    const { uris, users } = this.service;
    const uri = uris[list].replace(users[user].bucket, "default");
    const table = ["user", `account:${user}`, "rows", uri].map(encodeURIComponent).join("/");
    const [pages] = await this.options.storage.read([[`${table}/`, `${table}0`]], Infinity);
    const entries = new Map(pages.flatMap((page) => JSON.parse(page)[1]));
    const { row, revision, lost } = entries.get(id) ?? {};
    // A row without a revision is one that the server no longer has.
    return { stamp: revision ? row?.last_modified : undefined, lost: !!lost };
  }

  /** Ends the pauses after failures, as the browser's event `online` does. */
  reconnect() {
    if (this.network.up) for (const { q } of this.tabs) q.internal.reconnect();
  }

  close() {
    while (this.tabs.length) this.closeTab(0);
    this.network.cut();
  }
}

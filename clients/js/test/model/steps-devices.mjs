// The steps that change a device: its lists, tabs, network and user. steps.mjs says what a step is.
import assert from "node:assert/strict";
import { any, filter, index, list, oneIn, pick, weighted } from "./draws.mjs";
import { isOnline } from "./model.mjs";
import { rightOf } from "./server.mjs";
import { fc } from "./tools.mjs";

export const online = ({ device }) => isOnline(device);
const mayUnlock = (at) => online(at) && rightOf(at.model.server, at.device.user, "diary");

export async function openTab({ device, real }, views) {
  const realTab = await real.openTab();
  const tab = { unlocked: false, views: views.filter((view) => !view.startsWith("diary")) };
  device.tabs.push(tab);
  for (const view of tab.views) realTab.open(view);
  return { tab, realTab };
}

function closeTab({ device, real, tab }) {
  real.closeTab(device.tabs.indexOf(tab));
  device.tabs = device.tabs.filter((other) => other !== tab);
}

/** Gets the keys of the diary, and shows it. */
export async function unlock({ world, device, tab, realTab }, filter = "all") {
  const distrusts = await realTab.getKeys();
  tab.unlocked = true;
  if (distrusts) {
    assert.ok(world.model.lostKeys, "the keys are said to be replaced, but none was lost");
    device.distrusts = true;
    await world.settle();
    await realTab.getKeys();
  }
  tab.views.push(`diary ${filter}`);
  realTab.open(`diary ${filter}`);
}

export async function reload(at, unlocks) {
  closeTab(at);
  const opened = await openTab(at, at.tab.views);
  if (!unlocks || !mayUnlock(at)) return;
  await at.world.settle();
  if (mayUnlock(at)) await unlock({ ...at, ...opened });
}

function connect({ model, device, real }) {
  model.noteRestores(device);
  device.up = real.network.up = true;
  real.reconnect();
}

/** Does `work` and settles. Meanwhile the device's streams break after so many messages. */
async function breaking({ world, real: { network }, count }, breakAfter, work) {
  network.breakAfter = breakAfter;
  await work();
  await world.settle();
  count(breakAfter !== undefined && network.breakAfter === undefined && "stream broken");
  network.breakAfter = undefined;
}

const upTo = (messages) => fc.option(fc.nat(messages), { nil: undefined, freq: 2 });

export const DEVICES = {
  // As long as a device shows a whole list, it needs no stream for a filter.
  "filter changed": {
    weight: 30,
    settles: true,
    draw: { list: weighted({ tasks: 3, own: 1 }), filter, breakAfter: upTo(5) },
    run: (at, { list, filter, breakAfter }) =>
      breaking(at, breakAfter, () => {
        for (const [i, realTab] of at.real.tabs.entries()) {
          const tab = at.device.tabs[i];
          for (const view of tab.views) if (view.startsWith(list)) realTab.close(view);
          if (tab === at.tab) realTab.open(`${list} ${filter}`);
          tab.views = [...realTab.views.keys()];
        }
      }),
  },

  "list opened or closed": {
    weight: 70,
    draw: { list, filter, which: index, closes: oneIn(3) },
    run({ tab, realTab }, { list, filter, which, closes }) {
      let view = `${list === "diary" && !tab.unlocked ? "tasks" : list} ${filter}`;
      if (tab.views.length >= (closes ? 2 : 5)) view = pick(tab.views, which);
      if (tab.views.includes(view)) realTab.close(view);
      else realTab.open(view);
      tab.views = [...realTab.views.keys()];
    },
  },

  "tab opened or closed": {
    weight: 20,
    draw: { filter },
    run: (at, { filter }) => (at.device.tabs[1] ? closeTab(at) : openTab(at, [`tasks ${filter}`])),
  },

  reload: { weight: 15, draw: { locked: oneIn(4) }, run: (at, { locked }) => reload(at, !locked) },

  unlock: {
    weight: 40,
    draw: { filter },
    possible: (at) => mayUnlock(at) && !at.tab.unlocked,
    run: (at, { filter }) => unlock(at, filter),
  },

  "network cut": {
    weight: 45,
    possible: ({ device }) => device.up,
    run({ device, real }) {
      device.up = false;
      real.network.cut();
    },
  },

  "network back": {
    weight: 130,
    settles: true,
    draw: { breakAfter: upTo(14), loses: oneIn(4) },
    possible: ({ device }) => !device.up,
    async run(at, { breakAfter, loses }) {
      at.real.network.lose = loses ? "answer" : undefined;
      await breaking(at, breakAfter, () => connect(at));
      at.real.network.lose = undefined;
    },
  },

  "sign-out and sign-in": {
    weight: 12,
    draw: { user: any("alice", "bob"), discard: fc.boolean(), breakAfter: upTo(8) },
    possible: online,
    async run(at, { user, discard, breakAfter }) {
      const { world, model, device, real, realTab, count } = at;
      if (device.edits.length && !discard) {
        count("sign-out refused because edits wait");
        return assert.rejects(realTab.q.signOut(), { status: 409 });
      }
      await realTab.q.signOut({ discard });
      Object.assign(device, { session: "none", edits: [], offers: {}, sure: {} });
      for (const tab of real.tabs) tab.lock();
      for (const [i, tab] of device.tabs.entries()) {
        Object.assign(tab, { unlocked: false, views: [...real.tabs[i].views.keys()] });
      }
      await world.settle();
      device.born = model.time;
      await breaking(at, breakAfter, () => world.signIn(real.index, user));
    },
  },

  "session ended by the server": {
    weight: 8,
    // An open stream would go on for up to ten seconds.
    possible: ({ device }) => !device.up && device.session === "valid",
    async run({ world, model, device, real }) {
      Object.assign(device, { session: "ended", endedAt: model.time });
      await world.service.cluster.api("DELETE", "/sessions/current", undefined, real.token);
    },
  },
};

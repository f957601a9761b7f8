// The steps in which a user edits. steps.mjs says what a step is.
import { Difference } from "./compare.mjs";
import { edit, edits, index, pick, weighted } from "./draws.mjs";
import { enqueue, plan } from "./edits.mjs";
import { editsOf, HELD, keyOf, mayHaveForgotten, outcomeOf } from "./queue.mjs";
import { release, replace, write } from "./queue.mjs";
import { rightOf } from "./server.mjs";
import { online, reload } from "./steps-devices.mjs";
import { fc } from "./tools.mjs";

const refusedOf = ({ device }) => device.edits.filter(({ status }) => status);

/** Makes edits in one turn of the event loop. */
export function makeEdits(at, drawn) {
  const made = drawn.map((each) => {
    const { what, edit, make } = plan(at.world, at, each);
    at.count(
      what,
      edit.list === "diary" && "edit of an encrypted list",
      !at.device.up && "edit offline",
    );
    enqueue(at.device, edit);
    return make();
  });
  return Promise.all(made);
}

function untilCut({ world, device, real }, edit) {
  device.up = false;
  return world.until(() => {
    if (real.network.up) throw new Difference(`${device.name} has sent`, undefined, edit);
  });
}

export const EDITS = {
  edit: { weight: 380, draw: { edit }, run: (at, { edit }) => makeEdits(at, [edit]) },

  "edits in one turn": {
    weight: 70,
    draw: { edits },
    run: (at, { edits }) => makeEdits(at, edits),
  },

  "edits whose answer is lost": {
    weight: 20,
    settles: true,
    draw: { edits },
    possible: online,
    async run(at, { edits }) {
      at.real.network.lose = "answer";
      await makeEdits(at, edits);
      await at.world.settle();
      at.real.network.lose = undefined;
    },
  },

  "edit whose answer is lost with the network": {
    weight: 35,
    draw: { edit },
    possible: (at) => online(at) && at.device.edits.every(({ status }) => status),
    async run(at, drawn) {
      const { world, model, device, real } = at;
      const { what, edit, make } = plan(world, at, drawn.edit);
      const alone = !editsOf(device, keyOf(edit)).length;
      const isSure = alone && !mayHaveForgotten(model, device, edit);
      const { data } = isSure ? outcomeOf(model, device, edit) : {};
      at.count(what);
      enqueue(device, data === undefined ? edit : { ...edit, doneAt: model.time });
      if (data !== undefined) device.unanswered.push(model.time);
      if (data === undefined) return make();
      at.count("answer lost until the device is online again");
      write(model, device, edit, data);
      real.network.lose = "cut";
      await make();
      await untilCut(at, edit);
    },
  },

  "edit whose request is lost with the network": {
    weight: 15,
    draw: { edit },
    possible: (at) => online(at) && at.device.edits.every(({ status }) => status),
    async run(at, drawn) {
      const { world, device, real } = at;
      const { what, edit, make } = plan(world, at, drawn.edit);
      const alone = !editsOf(device, keyOf(edit)).length;
      at.count(what);
      enqueue(device, edit);
      // Who may not read the keys of the diary sends nothing.
      const hasKeys = edit.list !== "diary" || rightOf(world.model.server, device.user, "diary");
      if (!alone || !hasKeys) return make();
      real.network.lose = "request";
      await make();
      await untilCut(at, edit);
    },
  },

  "edits in a tab that is closed at once": {
    weight: 12,
    draw: { edits, unlocks: fc.boolean() },
    async run(at, { edits, unlocks }) {
      // Whether an encrypted edit gets out before its keys are gone would be chance.
      const plain = edits.map((edit) => (edit.list === "diary" ? { ...edit, list: "own" } : edit));
      await makeEdits(at, plain);
      await reload(at, unlocks);
    },
  },

  "decision on a refused edit": {
    weight: 90,
    draw: { which: index, field: index, way: weighted({ discard: 3, retry: 3, field: 2 }) },
    // Whether it could still pass the edits that wait would depend on what the client has tried.
    possible: (at) =>
      refusedOf(at).length && (online(at) || refusedOf(at).length === at.device.edits.length),
    async run(at, { which, field, way }) {
      const { device, tab, realTab } = at;
      const edit = pick(refusedOf(at), which);
      const unsent = (await realTab.q.unsent())[refusedOf(at).indexOf(edit)];
      const again = { ...edit, status: undefined, undecided: false, outdone: false, again: true };
      const hasFields = edit.patches && (tab.unlocked || edit.list !== "diary");
      const names = hasFields ? Object.keys(Object.assign({}, ...edit.patches)) : [];
      const own = names.filter((name) => name !== "owner" && name in unsent.data);
      if (way === "retry") {
        at.count("retry");
        replace(device, edit, edit.status === 412 ? { ...again, expects: edit.conflict } : again);
        return unsent.retry();
      }
      if (way === "field" && own.length && names.length > 1) {
        at.count("discard of one field");
        const name = pick(own, field);
        const patches = edit.patches.map(({ [name]: _, ...rest }) => rest);
        replace(device, edit, { ...again, patches });
        return unsent.discard(name);
      }
      at.count("discard");
      replace(device, edit);
      if (edit.kind === "remove") release(device, keyOf(edit), [HELD]);
      return unsent.discard();
    },
  },
};

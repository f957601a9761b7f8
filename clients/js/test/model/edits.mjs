// Turns what fast-check has drawn into an edit that fits the moment, and makes it on both sides.
import { editsOf, keyOf, layOver } from "./queue.mjs";
import { contentOf, fieldsOf, isObject, merge } from "./records.mjs";
import { MAX_SIZE, readable } from "./server.mjs";

const shapeOf = (patch) => JSON.stringify(patch, (_, value) => (isObject(value) ? value : 0));

/** Returns a list of the tab that shows a record, if one does. */
const showing = ({ views }, name, id) =>
  [...views].find(([view, { list }]) => {
    return view.startsWith(name) && list.records.some((row) => row.id === id);
  })?.[1].list;

/**
 * The client may let an update replace the last one if both have the same fields. When it does is
 * its own affair, so this makes them differ where that could show.
 */
function keepApart(device, edit) {
  const last = device.edits.at(-1);
  const [patch] = edit.patches;
  const alike = last?.kind === "update" && keyOf(last) === keyOf(edit) && !last.status;
  if (!alike || shapeOf(last.patches[0]) !== shapeOf(patch)) return;
  // An update can be held, or can release edits that are, which then come before the next one.
  const earlier = editsOf(device, keyOf(edit));
  const held = earlier.some(
    ({ kind, restores }) => kind === "remove" || kind === "file" || restores,
  );
  // If it joins a refused creation, the next one can join what was refused before that.
  const parted = earlier.slice(1).some(({ kind }) => kind === "create");
  if (held || parted || patch.size > MAX_SIZE || edit.expects < last.expects) patch.note = "apart";
}

/**
 * Returns an `edit` for the model, and `make`, which makes it on a real list. Mostly the edit fits
 * what the device has last heard, but a `blind` one may create what exists or change what does not.
 */
export function plan(world, { device, tab, realTab }, drawn) {
  const { model } = world;
  const { id, blind } = drawn;
  const name = drawn.list === "diary" && !tab.unlocked ? "tasks" : drawn.list;
  const list = name === "own" ? device.user : name;
  const key = `${list}/${id}`;
  const earlier = editsOf(device, key);
  const exists = layOver(readable(model.past[device.heard], device.user, list, id)?.data, earlier);
  const held = model.heldBy(device, list, id);
  const edit = { list, id, base: held.length === 1 ? held[0]?.time : "unknown" };
  const number = ++world.serial;
  const fields = structuredClone(drawn.fields);
  if (fields.title) fields.title = `title ${number}`;
  const shownBy = showing(realTab, name, id);
  const through = shownBy ?? realTab.list(name);
  const on = (call) => () => (realTab.editing.set(through, list), call(through));

  let wish = exists || blind ? drawn.wish : "create";
  if (wish === "create" && exists && !blind) wish = "update";
  // To create a record that is offered is to put it back, so it must be known whether it is.
  const offer = device.offers[key];
  if (offer?.shown && offer.choices.every(Boolean) && (wish === "create" || drawn.takesOffer)) {
    const { shown } = offer;
    const restores = model.timeOf(key, shown.last_modified);
    const patches = [fieldsOf({ ...shown, attachment: null })];
    const make = on((list) => list.create(shown, id));
    return { what: "put back", edit: { ...edit, kind: "create", patches, restores }, make };
  }
  if (offer && wish === "create") wish = "update";

  if (wish === "create") {
    const data = merge({ owner: device.user }, fields);
    const make = on((list) => list.create(data, id));
    return { what: "create", edit: { ...edit, kind: "create", patches: [data] }, make };
  }
  if (wish === "remove") {
    return { what: wish, edit: { ...edit, kind: wish }, make: on((list) => list.remove(id)) };
  }
  if (wish === "attach" || wish === "detach") {
    const filename = `file${number}.txt`;
    const file = new File([contentOf(filename)], filename, { type: "text/plain" });
    const attachment = wish === "attach" ? { filename, size: file.size } : null;
    const make = on((list) => (attachment ? list.attach(id, file) : list.detach(id)));
    return { what: wish, edit: { ...edit, kind: "file", patches: [{ attachment }] }, make };
  }

  const options = {};
  const row = shownBy?.records.find((row) => row.id === id);
  if (drawn.condition && row && earlier.every(({ base }) => base !== "unknown")) {
    // A form that was opened some time ago has the version of then.
    const form = drawn.condition === "earlier" ? realTab.forms.get(key) : undefined;
    const stamp = form ?? row.last_modified;
    realTab.forms.set(key, (options.ifUnmodified = stamp));
    edit.expects = stamp ? model.timeOf(key, stamp) : 0;
  }
  Object.assign(edit, { kind: "update", patches: [fields] });
  keepApart(device, edit);
  const nested = Object.values(fields).some(isObject) ? "update of nested fields" : "update";
  const what = "expects" in edit ? "update with a condition" : nested;
  return { what, edit, make: on((list) => list.update(id, fields, options)) };
}

/** Adds an edit to the model's queue. */
export function enqueue(device, edit) {
  device.edits = [...device.edits, edit];
  const key = keyOf(edit);
  const offer = device.offers[key];
  if (!offer || (edit.kind !== "remove" && !edit.restores)) return;
  // A device learns of a restore list by list. A removal cannot decline a future offer.
  const wasLive = Object.keys(device.sure).some((name) => name.startsWith(`${edit.list} `));
  if (wasLive || offer.shown || edit.restores) delete device.offers[key];
  else device.offers[key] = { choices: [null, ...offer.latest], latest: offer.latest };
}

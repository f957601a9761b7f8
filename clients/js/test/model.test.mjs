// Cases of the model itself (see ./model) that its random runs seldom reach.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Model } from "./model/model.mjs";
import { store } from "./model/server.mjs";
import { World } from "./model/world.mjs";

/**
 * Bob may read only the records `shared`. Within one step, Alice changes "a", deletes it, and makes
 * a new one that is not shared. Returns the state of his list, and the titles that "a" may have.
 */
function afterReplacing(shared) {
  const model = new Model();
  const bob = model.devices[1];
  Object.assign(bob, { session: "valid", tabs: [{ views: ["tasks all"] }] });
  const write = (id, change) => store(model.server, `tasks/${id}`, change, "device 0", model.time);
  model.server.tasks = null;
  for (const id of shared) write(id, { data: { title: "old" }, shared: "read" });
  model.tick();
  for (const data of [{ title: "changed" }, null, { title: "private" }, { title: "private too" }]) {
    write("a", { data });
  }
  const rows = model.rowsOf(bob, "tasks", "all", "a");
  return [model.stateOf(bob, "tasks"), rows.flatMap(({ fields }) => fields?.title ?? [])];
}

test("a list that is refused during a step may keep what it was allowed to read", () => {
  assert.deepEqual(afterReplacing(["a"]), ["refused", ["old", "changed"]]);
});

test("a list that stays live may not keep a version that came and went", () => {
  assert.deepEqual(afterReplacing(["a", "b"]), ["live", []]);
});

test("the report of a difference has each version of a record's last step once", async () => {
  const world = { model: new Model(), devices: Array(3).fill({ tabs: [] }) };
  const { model } = world;
  for (const step of [1, 2]) {
    for (const write of [1, 2, 3]) {
      const data = { title: `v${step}.${write}` };
      store(model.server, "tasks/a", { data }, "office", model.time);
    }
    model.tick();
  }
  const report = await World.prototype.describe.call(world);
  assert.deepEqual(report.match(/v\d\.\d/g), ["v2.3", "v2.1", "v2.2"]);
});

/** Returns what may be offered of a lost version "old", if a step changes "old" to "new". */
function offeredAfter(step) {
  const model = new Model();
  const [device] = model.devices;
  const write = (title) => store(model.server, "tasks/a", { data: { title } }, "", model.time);
  write("old");
  model.tick();
  if (step === "restore") model.restores.push({ backup: 0, time: model.time });
  write("new");
  device.offers = { "tasks/a": { choices: [{ title: "old" }] } };
  model.relaxOffers(device);
  return device.offers["tasks/a"].choices;
}

test("an offer may end at a version that the server had when the step began", () => {
  assert.deepEqual(offeredAfter("edit"), [{ title: "old" }, null]);
});

test("an offer may not end at the version that the restore has just lost", () => {
  assert.deepEqual(offeredAfter("restore"), [{ title: "old" }]);
});

test("a device that comes back may keep a missed version, if one of its filters chose that", () => {
  const model = new Model();
  const [device] = model.devices;
  Object.assign(device, { session: "valid", up: false, tabs: [{ views: ["tasks small"] }] });
  for (const size of [3, 1, 2]) {
    store(model.server, "tasks/a", { data: { size } }, "", model.time);
    model.tick();
  }
  device.edits = [{ list: "tasks", id: "a", kind: "update", patches: [{ tags: ["red"] }] }];
  const sizes = () => [...model.basesOf(device, "tasks", "red", "a", device.up)].filter(Boolean);
  assert.deepEqual(sizes(), []);
  device.up = true;
  assert.deepEqual(sizes().map(({ data }) => data.size).sort(), [1, 2]);
});

// What the model (see ./model) allows in races that its random runs seldom reach.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Model } from "./model/model.mjs";
import { store } from "./model/server.mjs";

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

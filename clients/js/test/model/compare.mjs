// Compares the real server and devices with the model. Each function throws at the first
// difference.
import { inspect, isDeepStrictEqual as equal } from "node:util";
import { canRead, parse } from "./model.mjs";
import { editsOf, keyOf, layOver } from "./queue.mjs";
import { contentOf, fieldsOf, IDS, matches, merge } from "./records.mjs";
import { changesNothing, LISTS, mayList, readable, rightOf } from "./server.mjs";

/** It is not an Error, which is slow to make, because most differences are gone a moment later. */
export class Difference {
  constructor(what, real, expected) {
    Object.assign(this, { what, real, expected });
  }

  toString() {
    const show = (value) => inspect(value, { depth: 6, breakLength: 120, compact: 6 });
    return `${this.what}\n  real:  ${show(this.real)}\n  model: ${show(this.expected)}`;
  }
}

function expect(what, real, expected) {
  if (real !== expected && !equal(real, expected)) throw new Difference(what, real, expected);
}

const KEYS = LISTS.flatMap((list) => IDS.map((id) => `${list}/${id}`));

/** Compares the fields of all records. `found` is what `Service.records` gives to the auditor. */
export function compareServer({ server }, found) {
  const expected = KEYS.filter((key) => server.records[key]?.data);
  for (const key of new Set([...expected, ...Object.keys(found)])) {
    expect(
      `the server's ${key}`,
      found[key]?.data ?? found[key],
      server.records[key]?.data ?? undefined,
    );
  }
}

/**
 * Checks that nothing else was written, and gives the model the `last_modified` of new versions.
 */
export function learnStamps({ server, time }, found) {
  for (const [key, { stamp, kid, detached }] of Object.entries(found)) {
    const version = server.records[key];
    if (version.time !== time) {
      expect(`the server's last_modified of ${key}`, stamp, version.stamp);
    } else if (stamp === version.previous?.stamp && changesNothing(version)) {
      server.records[key] = version.previous;
    } else {
      version.stamp = stamp;
      version.detached &&= detached;
      if (kid !== undefined) expect(`the key of ${key} on the server`, kid, version.kid);
    }
  }
}

/** Compares what Bob gets of Alice's lists. */
export function compareRights({ server }, found) {
  for (const list of ["tasks", "diary"]) {
    expect(`Bob's GET of ${list}`, found[list], mayList(server, "bob", list) ? undefined : 403);
    for (const id of IDS) {
      const { data } = readable(server, "bob", list, id) ?? {};
      expect(`Bob's GET of ${list}/${id}`, found[`${list}/${id}`]?.data, data);
    }
  }
}

/**
 * Checks that the server has got the edits in their order, once, and with the right key. It may have
 * got fewer: an edit can replace the one before it, and a write that changes nothing is no change.
 */
export function compareOrder({ writes }, changes) {
  const fits = (write, { key, data, kid = write.kid }) =>
    key === write.key && kid === write.kid && equal(data, write.data);
  let matched = 0;
  for (const write of writes) if (changes[matched] && fits(write, changes[matched])) matched++;
  if (changes[matched]) throw new Difference("the order of the server's writes", changes, writes);
}

const pendingOf = (device, list) =>
  IDS.filter((id) => editsOf(device, `${list}/${id}`).some(({ status }) => !status)).length;

/**
 * Compares the user, the lists and the offers of each tab of a device. `agreed` has, by view, what
 * was found to fit the model as it is now.
 */
export function compareDevice(model, device, real, agreed) {
  for (const [i, tab] of real.tabs.entries()) {
    const signedIn = device.session === "valid" || (device.session === "ended" && !device.up);
    const where = `${device.name}, tab ${i}`;
    expect(`${where}: the user`, tab.q.user?.name, signedIn ? device.user : undefined);
    // Other lists count an edit a moment later, so their 0 may be from before it.
    for (const [{ pending }, list] of tab.editing) {
      expect(`${where}: pending of ${list}`, pending, pendingOf(device, list));
    }
    for (const [name, view] of tab.views) {
      const [list, filter] = parse(device, name);
      const what = `${where}, list "${name}"`;
      const state = model.stateOf(device, list);
      if (!canRead(device, list)) continue;
      // Without a network, the last answer is as true as anything.
      const wasRefused = !device.up && !mayList(model.past[device.heard], device.user, list);
      if (!wasRefused || view.list.state !== "refused") {
        expect(`${what}: the state`, view.list.state, state);
      }
      if (device.session === "none") {
        expect(`${what}: the records`, [...view.list.records], []);
        continue;
      }
      const { pending, records, unsent } = view.list;
      expect(`${what}: pending`, pending, pendingOf(device, list));
      if (agreed.get(view)?.records !== records || agreed.get(view).unsent !== unsent) {
        const edits = device.edits.filter((edit) => edit.list === list);
        compareUnsent(`${what}: unsent`, unsent, edits, () => list, true);
        compareRecords(model, device, what, records, list, filter);
        agreed.set(view, { records, unsent });
      }
      if (state === "live" && model.restores[0]) compareOffers(device, what, view, list, filter);
    }
  }
}

function compareRecords(model, device, what, records, list, filter) {
  const ids = records.map(({ id }) => id);
  expect(
    `${what}: the ids`,
    ids,
    IDS.filter((id) => ids.includes(id)),
  );
  for (const id of IDS) {
    const row = records.find((row) => row.id === id);
    const fields = row ? fieldsOf(row) : null;
    const edits = editsOf(device, `${list}/${id}`);
    // Beneath an edit, only last_modified may tell whether the newest version has arrived.
    const isNew = edits.some(({ kind }) => kind === "create");
    const rows = model.rowsOf(device, list, filter, id);
    const fits = (expected) =>
      equal(fields, expected.fields) &&
      (!row || isNew || (expected.stamp ?? row.last_modified) === row.last_modified);
    if (!rows.some(fits)) throw new Difference(`${what}: record ${id}`, row, rows);
    if (row) expect(`${what}: pending of record ${id}`, !!row.pending, edits.length > 0);
  }
}

/** Compares refused edits. `listOf` names the list of a real one. */
export function compareUnsent(what, unsent, edits, listOf, unlocked) {
  if (!unsent.length && !edits.some(({ status }) => status)) return;
  // Several patches can be written as one in several ways, so their effect and their fields count.
  const summary = (patches) => ({
    fields: Object.keys(fieldsOf(Object.assign({}, ...patches))).sort(),
    effect: fieldsOf(patches.reduce(merge, {})),
  });
  const real = unsent.map((edit) => [
    `${listOf(edit)}/${edit.id}`,
    edit.error.status,
    edit.data && summary([edit.data]),
  ]);
  const dataOf = (edit) => {
    if (edit.kind === "remove") return null;
    if (edit.list === "diary" && !unlocked) return summary([]);
    return summary(edit.kind === "create" ? [layOver(null, [edit])] : edit.patches);
  };
  const refused = edits.filter(({ status }) => status);
  const expected = refused.map((edit) => [keyOf(edit), edit.status, dataOf(edit)]);
  for (let i = 0; real[i] || expected[i]; i++) expect(`${what}, number ${i}`, real[i], expected[i]);
}

/** Returns the choices of an offer that fit what a list offers. */
function choicesFor(device, offered, list, filter, id) {
  const key = `${list}/${id}`;
  const row = offered.find((row) => row.id === id);
  return (device.offers[key]?.choices ?? [null]).filter((lost) => {
    const edits = editsOf(device, key).filter(({ kind, status = 404 }) => {
      return kind === "update" && status === 404;
    });
    const fields = lost && layOver(lost, edits);
    return equal(row ? fieldsOf(row) : null, matches(filter, fields, id) ? fields : null);
  });
}

/** Whether the server's version may have the fields of the lost one, which hides the offer. */
const isBack = (server, device, key) =>
  device.offers[key].choices.some((fields) => fields && equal(fields, server.records[key]?.data));

/**
 * Checks that a whole list is up to date beneath a creation that waits. The list does not show
 * which version that is, and an older one could hide an offer. So the storage is asked.
 */
export async function compareStored({ server }, { device, real, view, list, id }) {
  const key = `${list}/${id}`;
  if (!editsOf(device, key).some(({ kind }) => kind === "create")) return;
  const what = `${device.name}, beneath the creation of ${key}`;
  const { stamp, lost } = await real.stored(device.user, list, id);
  expect(`${what}: last_modified`, stamp, readable(server, device.user, list, id)?.stamp);
  if (isBack(server, device, key)) return;
  const offered = view.offered().some((row) => row.id === id);
  expect(`${what}: whether the lost version is offered`, offered, lost);
}

/** Once a whole list has shown what it offers, the other choices are no longer allowed. */
export function narrowOffer({ server }, { device, view, list, id }) {
  const key = `${list}/${id}`;
  const offer = device.offers[key];
  const offered = view.offered();
  const fitting = choicesFor(device, offered, list, "all", id);
  const choices = isBack(server, device, key) ? offer.choices : fitting;
  const shown = offered.find((row) => row.id === id);
  device.offers = { ...device.offers, [key]: { ...offer, choices, shown } };
  if (!choices.some(Boolean)) delete device.offers[key];
}

function compareOffers(device, what, view, list, filter) {
  const offered = view.offered();
  expect(
    `${what}: offers that were not told`,
    offered.filter(({ id }) => !view.told.has(id)),
    [],
  );
  for (const id of IDS) {
    if (choicesFor(device, offered, list, filter, id).length) continue;
    throw new Difference(`${what}: the offer of ${id}`, offered, device.offers[`${list}/${id}`]);
  }
}

/** Compares the content of each file that a device shows for the first time and can get. */
export async function compareFiles(device, real) {
  for (const tab of real.tabs) {
    for (const { list } of tab.views.values()) {
      for (const { attachment, pending } of list.records) {
        const reachable = attachment?.hash ? list.state === "live" && !pending : attachment;
        if (!reachable || real.checkedFiles.has(attachment.location)) continue;
        real.checkedFiles.add(attachment.location);
        const text = await (await real.service.client.readFile(tab.q, attachment)).text();
        expect(
          `${device.name}: the file ${attachment.filename}`,
          text,
          contentOf(attachment.filename),
        );
      }
    }
  }
}

/**
 * Checks what a list showed at the moment at which it became live. Records that somebody has
 * written or edited in this step are left out, since they may have been at any stage.
 */
export function compareFirstLive(model, { device, user, name, records }, busy) {
  const [list, filter] = parse({ user }, name);
  if (!canRead(device, list)) return;
  for (const id of IDS.filter((id) => !busy.has(`${list}/${id}`))) {
    const row = records.find((row) => row.id === id);
    const allowed = [model.past.at(-1), model.server].map((state) => {
      const data = readable(state, user, list, id)?.data;
      return matches(filter, data, id) ? data : undefined;
    });
    if (allowed.some((data) => equal(row && fieldsOf(row), data))) continue;
    throw new Difference(`${device.name}, list "${name}" became live with ${id}`, row, allowed);
  }
}

/** Checks that a list has shown nothing that the tab's user has never been allowed to read. */
export function compareSecrecy(model, { device, user, name, records, unsent }) {
  const what = `${device.name}, list "${name}" has shown to ${user ?? "nobody"}`;
  if (!user) return expect(what, [...records, ...unsent], []);
  const [list] = parse({ user }, name);
  for (const row of records) {
    const wasReadable = (state, time) => time >= device.born && readable(state, user, list, row.id);
    // A record may have come and gone within this step.
    const mayRead = rightOf(model.server, user, list, row.id) || model.past.findLast(wasReadable);
    const allowed = list === user ? row.owner === user : row.pending || mayRead;
    if (!allowed) throw new Difference(what, row, undefined);
  }
}

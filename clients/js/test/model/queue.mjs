// The model of a device's queue: edits are tried one by one, in the order in which they were made.
//
// An edit has `list`, `id` and `kind`: "create", "update", "file" or "remove". It may also have:
// - `patches`: merge patches. Those of a creation begin with an empty record.
// - `expects`: the time since which nobody else may have written.
// - `base`: the time of the version that it was made on, or "unknown" if that could be several.
// - `restores`: it puts back the version of that time, which a restore has lost.
// - `status`: it was refused at `time`, and stays until the user decides. A 412 has the time of the
//   version in `conflict`.
// - `outdone`: it is refused because its record was put back with another value.
// - `disowned`: it was refused because the device no longer knows its own write: see
//   `mayHaveForgotten`. When the user insists, that write still counts as somebody else's.
// - `again`: it was refused before.
// - `doneAt`: the server has done it at that time, but the device does not know.
import { isDeepStrictEqual } from "node:util";
import { disagree, isObject, merge, overlap } from "./records.mjs";
import { MAX_SIZE, onlyWrittenBy, rightOf, store, writtenBetween } from "./server.mjs";

/** The status of an edit that cannot be tried before a refused one. */
export const HELD = 424;

export const keyOf = ({ list, id }) => `${list}/${id}`;

export const editsOf = (device, key) => device.edits.filter((edit) => keyOf(edit) === key);

/** Returns the fields of a record after edits, or null. Only a creation brings a record back. */
export const layOver = (fields, edits) =>
  edits.reduce((fields, { kind, patches }) => {
    if (kind === "create") return patches.reduce(merge, {});
    return kind === "remove" ? null : fields && patches.reduce(merge, fields);
  }, fields ?? null);

/** Lets the refused edits of a record be tried again, if they have one of these statuses. */
export function release(device, key, statuses) {
  device.edits = device.edits.map((edit) =>
    keyOf(edit) === key && statuses.includes(edit.status) ? { ...edit, status: undefined } : edit,
  );
}

const oldest = (times) => times.filter(Number.isFinite).sort((a, b) => a - b)[0];

/**
 * Returns the `refused` edits that `edit` takes the place of, and what is tried instead: nothing if
 * they cancel each other out.
 */
function join(refused, edit) {
  const sum = (earlier, patches = edit.patches) => {
    const all = [...earlier, edit];
    // The user has not seen what others have written beneath a refused edit.
    const unseen = edit.expects === undefined ? [] : earlier.map(({ base }) => base);
    const expects = oldest([...all.map(({ expects }) => expects), ...unseen]);
    const bases = all.map(({ base }) => base);
    const base = bases.includes("unknown") ? "unknown" : oldest(bases);
    return [earlier, { ...edit, patches, expects, base }];
  };
  const whole = refused.find(({ kind }) => kind === "create" || kind === "remove");
  if (edit.kind === "remove") {
    // The record on the server may be somebody else's.
    if (whole?.undecided) edit = { ...edit, expects: 0 };
    const neverExisted = whole?.kind === "create" && !whole.restores && !whole.undecided;
    return neverExisted ? [refused] : sum(refused);
  }
  if (whole?.kind === "remove" || (whole && edit.kind === "file")) {
    return [[], { ...edit, status: HELD }];
  }
  if (whole) {
    const patches = edit.kind === "create" ? edit.patches : [...whole.patches, ...edit.patches];
    const { kind, expects, restores = edit.restores, disowned } = whole;
    return [[whole], { ...edit, kind, patches, expects, restores, disowned, again: true }];
  }
  if (edit.kind === "create") return [[], edit];
  const touches = ({ patches }) => patches.some((a) => edit.patches.some((b) => overlap(a, b)));
  const earlier = refused.filter(touches);
  return sum(
    earlier,
    [...earlier, edit].flatMap(({ patches }) => patches),
  );
}

const takesAway = ({ kind, patches }) =>
  kind === "remove" || (kind === "file" && !patches.at(-1).attachment);

/**
 * Whether a restore has lost a write of the device, and the edit would have to pass earlier ones.
 * The device knows only the last of them by its `last_modified`. To take any older version for its
 * own could overwrite what somebody else has written since, so it reports a conflict.
 */
export function mayHaveForgotten({ server, restores, past }, device, edit) {
  const key = keyOf(edit);
  const loss = restores.findLast(({ backup, time }) =>
    past.slice(backup, time).some(({ records }) => {
      return records[key]?.time > backup && records[key].by === device.name;
    }),
  );
  return writtenBetween(server.records[key], edit.expects ?? edit.restores, loss?.time);
}

/** Returns what the server makes of an edit: the record's new `data`, a refusal, or nothing. */
export function outcomeOf(model, device, edit, told) {
  const { server } = model;
  const { list, id, kind, expects, restores } = edit;
  const version = server.records[keyOf(edit)];
  const present = version?.data;
  const right = rightOf(server, device.user, list, id);
  const toldOf = (status) => [...(told ?? [])].find((t) => t.startsWith(`${list}/${id} ${status}`));
  if (list === "diary" && device.distrusts) return { status: 409 };
  if (!right || (right === "read" && kind === "file")) return { status: 403 };
  if (!present && kind !== "create") return takesAway(edit) ? {} : { status: 404 };
  // As in Kinto, the right on a record does not allow a creation in its place.
  const isNew = kind === "create" && expects === undefined && !restores;
  if ((isNew ? rightOf(server, device.user, list) : right) !== "write") return { status: 403 };
  // What the device has written since a restore stands for the version that was lost.
  const isGone = model.lossOf(expects) && version?.time < expects;
  const holds =
    expects === undefined
      ? !present || kind !== "create" || restores
      : present && !isGone && onlyWrittenBy(version, device.name, expects);
  const forgot = mayHaveForgotten(model, device, edit) && toldOf(412);
  if (!holds || (forgot && expects !== undefined)) {
    return { status: 412, conflict: present ? version.time : undefined };
  }
  // A creation that may have been sent before must not bring back what somebody has deleted since.
  if (version && !present && told?.delete(toldOf(409))) {
    return { status: 409, undecided: true };
  }

  let data = layOver(present, [edit]);
  if (restores) {
    // A file cannot come back, and what others have written since is not overwritten unasked.
    data = merge(data, { attachment: present?.attachment ?? null });
    const own = present && onlyWrittenBy(version, device.name, restores);
    if (present && (forgot || !own || (edit.disowned && version.time > restores))) {
      if (expects === undefined && disagree(data, present)) {
        return { status: 412, conflict: version.time, disowned: own || edit.disowned };
      }
      data = merge(present, data);
    }
  }
  return list === "tasks" && data?.size > MAX_SIZE ? { status: 400 } : { data };
}

/** Does an edit on the server. */
export function write(model, device, edit, data) {
  const { server, time } = model;
  // To take a file away needs no encryption.
  const kid = takesAway(edit) ? server.records[keyOf(edit)].kid : server.kid;
  const detached = data && (takesAway(edit) || server.records[keyOf(edit)]?.detached);
  store(server, keyOf(edit), { data, kid, detached }, device.name, time);
  model.writes.push({ key: keyOf(edit), data, kid });
}

/** Returns the edit whose turn it is. Others pass those of a diary that no tab has unlocked. */
function nextOf({ edits, tabs }) {
  const unlocked = tabs.some((tab) => tab.unlocked);
  return edits.find(({ status, list }) => !status && (unlocked || list !== "diary"));
}

/** Puts others, or nothing, in the place of an edit. */
export function replace(device, edit, ...others) {
  device.edits = device.edits.flatMap((each) => (each === edit ? others : [each]));
}

const keeps = (after, before) =>
  isObject(after) && isObject(before)
    ? Object.keys(before).every((name) => keeps(after[name], before[name]))
    : isDeepStrictEqual(after, before);

/** Whether an update that has missed its record would change a value that is being put back. */
function wouldUndo(edit, back) {
  const fields = layOver(null, [back]);
  return edit.kind === "update" && edit.status === 404 && !keeps(layOver(fields, [edit]), fields);
}

/**
 * Joins the next edit with the refused ones on which it depends. Returns whether there were any.
 */
export function joinNext(device) {
  const next = nextOf(device);
  if (!next || next.doneAt) return false;
  const before = device.edits.slice(0, device.edits.indexOf(next));
  const refused = before.filter((other) => other.status && keyOf(other) === keyOf(next));
  const outdone = next.restores && refused.find((other) => wouldUndo(other, next));
  if (outdone) {
    replace(device, outdone, { ...outdone, status: 409, outdone: true });
    return true;
  }
  const [replaced, ...sum] = join(refused, next);
  if (!replaced.length && !sum[0].status) return false;
  // A creation keeps its place, before the edits that wait for it.
  const place = sum[0]?.kind === "create" ? (replaced[0] ?? next) : next;
  for (const edit of [...replaced, next]) replace(device, edit, ...(edit === place ? sum : []));
  return true;
}

/**
 * Sends all edits that can be sent. `told` has `KEY STATUS BATCH` for refusals of the real server.
 * The model says when they may come. When they do depends on what the client had sent before the
 * network failed, or had heard before a restore.
 */
export function drain(model, device, told) {
  for (let edit; (edit = nextOf(device));) {
    if (joinNext(device)) continue;
    const { data, ...refusal } = edit.doneAt ? {} : outcomeOf(model, device, edit, told);
    if (refusal.status) {
      replace(device, edit, { ...edit, ...refusal, time: model.time });
    } else {
      replace(device, edit);
      if (data !== undefined) write(model, device, edit, data);
      done(device, edit);
    }
  }
}

function done(device, edit) {
  const key = keyOf(edit);
  if (edit.again) release(device, key, [HELD]);
  if (edit.restores) release(device, key, [HELD, 404]);
  // What the user has changed since a restore must not be undone when the offer is taken.
  const offer = device.offers[key];
  if (offer && (edit.kind === "update" || edit.kind === "remove")) {
    const choices = offer.choices.map((fields) => layOver(fields, [edit]));
    device.offers = { ...device.offers, [key]: { ...offer, choices } };
  }
}

// The model of the server: records, rights, and all states that it has had.
//
// There are four lists. "alice" and "bob" are in their users' own buckets, under the same name.
// "tasks" has a schema, and "diary" is encrypted. These two belong to Alice. Bob's right on "tasks"
// can come from the list, from a group, or from single records.
import { isDeepStrictEqual } from "node:util";
import { IDS } from "./records.mjs";

export const LISTS = ["alice", "bob", "tasks", "diary"];

/** The schema of "tasks" refuses a larger `size`. */
export const MAX_SIZE = 3;

/**
 * A state has `records["tasks/a"]`, which are versions, and Bob's rights. A version has:
 * - `data`: its fields, or null if it is deleted;
 * - `shared`: Bob's right on this record;
 * - `kid`: in the diary, the number of the key that it is encrypted with;
 * - `detached`: it has `attachment: null`, as its file was taken away;
 * - `by`, `time` and `previous`: who wrote it, in which step, and over which version;
 * - `brief`: the earlier versions of its step, which include deletions;
 * - `created`: there was no record before it;
 * - `stamp`: its `last_modified`, which the model cannot know and takes from the real server.
 */
export const emptyState = () => ({
  records: {},
  tasks: "write",
  diary: "write",
  group: null,
  member: false,
  kid: 0,
});

const best = (...rights) => ["write", "read"].find((right) => rights.includes(right));

/** Returns the right of a user on a list, or with `id` on one of its records. */
export function rightOf(state, user, list, id) {
  if (list === user || user === "alice") return "write";
  if (list === "diary") return state.diary;
  return best(state.tasks, state.member && state.group, state.records[`${list}/${id}`]?.shared);
}

/** Whether a GET of the list is answered. One readable record is enough. */
export const mayList = (state, user, list) => IDS.some((id) => rightOf(state, user, list, id));

/** Returns the version that a GET gives to the user, if any. */
export function readable(state, user, list, id) {
  const version = state.records[`${list}/${id}`];
  return version?.data && rightOf(state, user, list, id) ? version : undefined;
}

/**
 * Whether a record is the one of a time, and only `by` has written it since. The time 0 stands for
 * its creation.
 */
export function onlyWrittenBy(version, by, time) {
  for (; version.time > time; version = version.previous) {
    if (version.by !== by) return false;
    if (version.created) return time === 0;
  }
  return true;
}

/** Whether a record was written between two times. The time 0 stands for its creation. */
export function writtenBetween(version, from, to) {
  for (; version?.time > from; version = version.previous) {
    if (version.time < to) return true;
    if (version.created) break;
  }
  return false;
}

/**
 * Stores a new version. Several of one step count as one. But a device can keep an earlier one: the
 * stream of a filter does not tell what has become of a record that has left it, and any stream can
 * be reset between two writes.
 */
export function store(state, key, change, by, time) {
  const old = state.records[key];
  const previous = old?.time === time ? old.previous : old;
  const version = { ...old, stamp: undefined, ...change, by, time, previous };
  version.created = !old?.data || (old.time === time && old.created);
  version.brief = old?.time === time ? [...old.brief, old] : [];
  if (!version.data) version.shared = undefined;
  state.records[key] = version;
}

/** Whether a version says the same as the one before. The server need not have stored it then. */
export const changesNothing = ({ data, shared, previous }) =>
  isDeepStrictEqual(data, previous?.data ?? null) && shared === previous?.shared;

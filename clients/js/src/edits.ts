// What an edit is, what it does to a record, and which edits depend on each other.
import { type Fields, isObject, member, same } from "./values.js";

/** What the application has asked for. */
export interface Intent {
  kind: "create" | "update" | "add" | "remove" | "attach" | "detach";
  /** A whole record, a merge patch, amounts, or for `attach` the field `attachment`. */
  data?: Fields;
  /** A `last_modified`, since which nobody else may have written. 0: since its creation. */
  expects?: number;
}

/** An edit in the queue. */
export interface Edit extends Intent {
  /** Its place in the queue. */
  key: string;
  uri: string;
  id: string;
  /** The list is encrypted, and so is `data`. */
  sealed?: boolean;
  /** The `last_modified` of the version that the edit was made on. It hides later ones. */
  base?: number;
  /** For a `create` that puts a lost version back: the `last_modified` of that version. */
  restores?: number;
  /** The name of the stored bytes of an `attach`. */
  file?: string;
  /** It may have been sent before, not earlier than at this event id. */
  since?: string;
  /** It was refused before, so others may be waiting for it. */
  retried?: boolean;
  /** Why it was refused: a status, and an error as the server sends it. */
  error?: [status: number, body?: Fields];
}

/**
 * A merge patch cannot replace an object by another, which two patches can. When they are joined,
 * a `null` under this name removes all members that the patch does not name. It never leaves the
 * device, and no application can use it, because `json` refuses half a character.
 */
export const OTHERS = "\ud800";

/** Returns what a patch does to a member. */
const patchFor = (patch: Fields, name: string) =>
  member(patch, Object.hasOwn(patch, name) ? name : OTHERS);

/** Returns the members that `valueOf` gives for the names of two objects. */
const combine = (a: Fields, b: Fields, valueOf: (name: string) => unknown): Fields =>
  Object.fromEntries(
    Object.keys({ ...a, ...b })
      .map((name) => [name, valueOf(name)])
      .filter(([, value]) => value !== undefined),
  );

/** Returns a patch of RFC 7396 that does to `target` what `patch` does. */
export const standard = (patch: any, target?: unknown): any =>
  isObject(patch)
    ? combine(isObject(target) ? target : {}, patch, (name) =>
        name === OTHERS ? undefined : standard(patchFor(patch, name), member(target, name)),
      )
    : patch;

/** Whether a patch replaces an object, so that its request depends on the server's version. */
export const replacesObject = (patch?: Fields) => !same(patch, standard(patch));

/** Applies a merge patch (RFC 7396) to a copy. */
export const merge = (target: unknown, patch: any): any =>
  isObject(patch) ? mergeAll(OTHERS in patch ? {} : target, [patch]) : patch;

/** Applies several merge patches in turn, and copies the target only once. */
export function mergeAll(target: unknown, patches: Fields[]): Fields {
  const fields = new Map(Object.entries(isObject(target) ? target : {}));
  for (const [name, value] of patches.flatMap(Object.entries)) {
    if (value === null) fields.delete(name);
    else fields.set(name, merge(fields.get(name), value));
  }
  return Object.fromEntries(fields);
}

/** Returns a record after an edit. Only `create` brings a missing record into being. */
export function apply(record: Fields | undefined, { kind, data }: Intent): Fields | undefined {
  if (kind === "create" || kind === "remove") return data;
  if (!record) return;
  if (kind === "update") return merge(record, data);
  if (kind === "add") {
    const sum = (name: string) => (member(record, name) ?? 0) + data![name];
    return { ...record, ...combine({}, data!, sum) };
  }
  return { ...record, attachment: data?.attachment ?? null };
}

export const isFileEdit = ({ kind }: Intent) => kind === "attach" || kind === "detach";

/** Returns the names of all fields in a patch. It overwrites all that one of its shape did. */
export const shapeOf = (patch: Fields) =>
  JSON.stringify(patch, (_, value) => (isObject(value) ? value : 0));

/**
 * Whether two patches change the same field, or one changes a field inside the other's. Values
 * that `agree` do not count.
 */
export const overlap = (a: unknown, b: unknown, agree?: typeof same): boolean =>
  isObject(a) && isObject(b)
    ? Object.keys({ ...a, ...b }).some((name) =>
        overlap(patchFor(a, name), patchFor(b, name), agree),
      )
    : a !== undefined && b !== undefined && !agree?.(a, b);

/** Returns one patch that does what two do. */
function compose(first: unknown, second: unknown = first): any {
  if (!isObject(second) || first === undefined) return second;
  const earlier = isObject(first) ? first : { [OTHERS]: null };
  return combine(earlier, second, (name) =>
    compose(patchFor(earlier, name), patchFor(second, name)),
  );
}

/** Returns the least of the times that are given. */
export const oldest = (times: (number | undefined)[]) =>
  times.sort((a, b) => a! - b!)[0]; // `sort` puts `undefined` last

/** What becomes of an edit that depends on refused ones. */
export interface Sum {
  /** The refused edits that it takes the place of. */
  replaces: Edit[];
  /** What is tried instead of them and the edit. It is missing if they cancel each other out. */
  edit?: Edit;
}

/** The status of an edit that waits for a refused one, as in a transaction of the server. */
export const HELD = 424;

/**
 * Joins an edit with the refused edits of its record on which it depends, so that the user can
 * mend a refused value by typing on. Returns nothing if it is independent. All are decrypted.
 */
export function join(refused: Edit[], edit: Edit): Sum | undefined {
  const whole = refused.find(({ kind }) => kind === "create" || kind === "remove");
  if (edit.kind === "remove") {
    if (whole?.kind !== "create" || whole.restores) return sum(refused, edit);
    // If the record was never this device's, the one on the server is somebody else's. If nobody
    // knows, it is a conflict, which the user decides.
    const unknown = whole.error![1]?.details?.outcome;
    return unknown ? sum(refused, { ...edit, expects: 0 }) : { replaces: refused };
  }
  if (whole?.kind === "remove" || (whole && isFileEdit(edit))) {
    const message = "An earlier edit of this record was refused";
    return { replaces: [], edit: { ...edit, error: [HELD, { errno: 122, message }] } };
  }
  if (whole) {
    // It keeps its place, before the edits that wait for it.
    const { key, kind, expects, restores = edit.restores } = whole;
    const fields = { key, kind, expects, restores, data: apply(whole.data, edit), retried: true };
    return { replaces: [whole], edit: { ...edit, ...fields } };
  }
  if (isFileEdit(edit)) return sum(refused.filter(isFileEdit), edit);
  if (edit.kind !== "update") return;
  const earlier = refused.filter(({ kind, data }) =>
    kind === "add"
      ? Object.keys(data!).every((name) => member(edit.data, name) !== undefined)
      : kind === "update" && overlap(data, edit.data),
  );
  // The edit has a value for each field of an addition, which leaves nothing of that.
  const patches = [...earlier, edit].map(({ kind, data }) => (kind === "add" ? {} : data));
  return sum(earlier, { ...edit, data: patches.reduce(compose) });
}

/** The oldest condition stays. What the refused edits have hidden, the user has never seen. */
function sum(replaces: Edit[], edit: Edit): Sum | undefined {
  if (!replaces[0]) return;
  const all = [...replaces, edit];
  const base = oldest(all.map(({ base }) => base));
  const expects = all.map(({ expects }) => expects);
  const hidden = edit.expects === undefined ? [] : replaces.map(({ base }) => base);
  return { replaces, edit: { ...edit, base, expects: oldest([...expects, ...hidden]) } };
}

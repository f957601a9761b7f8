// Works out how an object would be if one user had not changed it.
import { isObject } from '../../api/json.js';
import { differences } from '../../objects/edit/merge.js';

/**
 * An object at one time; undefined while it does not exist.
 * @typedef {{data: any, access: Record<string, Record<string, true>>} | undefined} State
 */

/** @typedef {{before: {value: any} | null, members: Map<string, Node>}} Node */

/** @returns {Node} */
const empty = () => ({ before: null, members: new Map() });

const changed = (node) => Boolean(node.before) || [...node.members.values()].some(changed);

/** Returns the value with everything put back that the node remembers. */
function restored({ before, members }, value) {
  if (before) return before.value;
  if (!members.size || !isObject(value)) return value;
  const result = new Map(Object.entries(value));
  for (const [name, node] of members) {
    const member = restored(node, result.get(name));
    if (member === undefined) result.delete(name);
    else result.set(name, member);
  }
  return Object.fromEntries(result);
}

/**
 * Follows an object from version to version. It remembers the value that each member had before the user
 * changed it, until somebody else changes the same member.
 */
export class Without {
  /** The members of the user that others have changed since: their path, and who changed them last. */
  kept = new Map();
  #tree = empty();

  /** @param {State} before the object before the first change */
  constructor(before) {
    this.now = before;
  }

  /** The object without the changes of the user. */
  get result() {
    return restored(this.#tree, this.now);
  }

  /**
   * Takes the next version.
   * @param {State} next
   * @param {boolean} mine whether it is a change to leave out
   * @param {string} who
   */
  step(next, mine, who) {
    for (const { path, from } of differences(this.now, next)) {
      if (mine) this.#remember(path, from);
      else this.#keep(path, who);
    }
    this.now = next;
  }

  #remember(path, value) {
    let node = this.#tree;
    for (const name of path) {
      if (node.before) return;
      if (!node.members.has(name)) node.members.set(name, empty());
      node = node.members.get(name);
    }
    this.kept.delete(path.join('\n'));
    if (node.before) return;
    node.before = { value: restored(node, value) };
    node.members.clear();
  }

  #keep(path, who) {
    let node = this.#tree;
    let depth = 0;
    while (node && !node.before && depth < path.length) node = node.members.get(path[depth++]);
    if (!node || !changed(node)) return;
    node.before = null;
    node.members.clear();
    const lost = path.slice(0, depth);
    this.kept.set(lost.join('\n'), { path: lost, who });
  }
}

// What a listener's numbers mean for the people who look after it.
import { needsHelp } from './help.js';

/**
 * @typedef {object} Hook
 * @property {string} name
 * @property {'delivering' | 'standby' | 'paused' | 'missing'} state
 * @property {number} lag in revisions
 * @property {number} partitions lists with changes that are not delivered yet
 * @property {number} failing
 * @property {number} delivered
 * @property {number} dead_letters changes that were given up
 * @property {{partition: string, revision: number, failures: number, error: string, next:
 * string}[]} [worst]
 * @property {{time: number, reason: string, by?: string}} [paused]
 * @property {{from: number, to: number, told: boolean}} [lagged] changes that were lost
 * @property {string[]} [asked] commands that are not carried out yet
 * @property {{of: string, hook: string, url: string}} [declared]
 */

/**
 * The most important thing about a listener.
 * @param {Hook} hook
 * @returns {{kind: string, bad: boolean, icon: string}} bad: somebody has to do something
 */
export function conditionOf(hook) {
  const kind = kindOf(hook);
  const bad = needsHelp(hook);
  return { kind, bad, icon: bad ? 'warning' : hook.state === 'paused' ? 'pause' : 'check' };
}

function kindOf(hook) {
  if (hook.state === 'missing') return 'missing';
  if (hook.state === 'paused') return hook.paused ? 'paused' : 'resuming';
  if (hook.failing) return 'failing';
  if (hook.lagged && !hook.lagged.told) return 'lost';
  if (hook.dead_letters) return 'dead';
  if (hook.state === 'standby') return 'starting';
  return hook.partitions ? 'busy' : 'fine';
}

/** Sorts those that need help first. */
export function byNeed(a, b) {
  const rank = (hook) => {
    const { kind, bad } = conditionOf(hook);
    return bad ? 0 : kind === 'paused' ? 1 : 2;
  };
  return rank(a) - rank(b) || a.name.localeCompare(b.name);
}

/** The error without what only matters to quinto, such as the name of the plugin. */
export const plainError = (error) => error.replace(/^(not to be tried again: )?(webhook|exec|queue|mail): /, '');

/** The time of the next attempt, in ms, and the newest error of a listener that fails. */
export function soonest(hook) {
  const worst = hook.worst ?? [];
  return { next: Math.min(...worst.map(({ next }) => Date.parse(next))), error: worst[0]?.error ?? '' };
}

// What the votes of a cluster allow. A member is one of GET /__cluster__.

/** Whether a member answers the others. */
export const answers = (member) => Boolean(member.feature_level);

/**
 * Counts the votes.
 * @returns {{votes: number, alive: number, spare: number}} spare: how many more may be away; below 0: there is no majority
 */
export function count(members) {
  const voters = members.filter(({ suffrage }) => suffrage === 'voter');
  const alive = voters.filter(answers).length;
  return { votes: voters.length, alive, spare: alive - Math.floor(voters.length / 2) - 1 };
}

/** Returns the members as they are after a command. */
export function after(members, action, name) {
  const suffrage = { promote: 'voter', demote: 'nonvoter' }[action];
  if (action === 'remove') return members.filter((member) => member.name !== name);
  return members.map((member) => (suffrage && member.name === name ? { ...member, suffrage } : member));
}

/**
 * Says which node to restart next: the leader last, and only while the others can spare one.
 * @param {any[]} members
 * @param {Record<string, number>} begun when each node had started when the user began
 * @returns {{done?: boolean, wait?: string, unsafe?: boolean, next?: string, leads?: boolean}}
 */
export function nextRestart(members, begun) {
  const away = members.find((member) => !member.ready);
  if (away) return { wait: away.name };
  const left = members.filter(({ name, started }) => started === begun[name]);
  if (!left.length) return { done: true };
  const next = left.find(({ role }) => role !== 'leader') ?? left[0];
  const unsafe = members.length > 1 && next.suffrage === 'voter' && count(members).spare < 1;
  return unsafe ? { unsafe } : { next: next.name, leads: next.role === 'leader' };
}

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { after, count, nextRestart } from './votes.js';

const node = (name, more) => ({
  name,
  role: 'follower',
  suffrage: 'voter',
  feature_level: 1,
  ready: true,
  started: 1,
  ...more,
});
const silent = { feature_level: 0, ready: false, started: undefined };

test('a command shows beforehand how many nodes may be away', () => {
  const members = [node('a', { role: 'leader' }), node('b'), node('c')];
  assert.deepEqual(count(members), { votes: 3, alive: 3, spare: 1 });
  assert.deepEqual(count(after(members, 'remove', 'c')), { votes: 2, alive: 2, spare: 0 });
  assert.deepEqual(count(after(members, 'demote', 'c')), { votes: 2, alive: 2, spare: 0 });
  const two = [members[0], members[1], node('c', silent)];
  assert.equal(count(two).spare, 0);
  assert.equal(count(after(two, 'remove', 'b')).spare, -1);
  assert.equal(count(after(two, 'remove', 'c')).spare, 0);
  assert.equal(count(after([...members, node('d', { suffrage: 'nonvoter' })], 'promote', 'd')).votes, 4);
});

test('the leader is restarted last, and only one node is away', () => {
  const members = [node('a', { role: 'leader' }), node('b'), node('c')];
  const begun = { a: 1, b: 1, c: 1 };
  assert.deepEqual(nextRestart(members, begun), { next: 'b', leads: false });
  members[1] = node('b', silent);
  assert.deepEqual(nextRestart(members, begun), { wait: 'b' });
  members[1] = node('b', { started: 2 });
  assert.deepEqual(nextRestart(members, begun), { next: 'c', leads: false });
  members[2] = node('c', { started: 2 });
  assert.deepEqual(nextRestart(members, begun), { next: 'a', leads: true });
  members[0] = node('a', { started: 2 });
  assert.deepEqual(nextRestart(members, begun), { done: true });
  assert.deepEqual(nextRestart([node('a'), node('b')], begun), { unsafe: true });
  assert.deepEqual(nextRestart([node('a', { role: 'leader' })], begun), { next: 'a', leads: true });
});

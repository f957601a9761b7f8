import assert from 'node:assert/strict';
import test from 'node:test';
import { planOf, stateOf } from './plan.js';
import { Without } from './without.js';

/** Plans the undo of what bob did. Each version is a user, the data, and the permissions. */
function plan(before, versions, kind = 'record') {
  const without = new Without(before && stateOf(...before));
  for (const [who, ...state] of versions)
    without.step(state.length ? stateOf(...state) : undefined, who === 'bob', who);
  const { write, reason } = planOf({ id: 'r', path: '/r', kind, modified: 7 }, without, 'bob', (who) => who);
  return [write && [write.method, write.headers, write.body], reason];
}

test('what was deleted is created again with its permissions', () => {
  const write = ['PUT', { 'If-None-Match': '*' }, { data: { a: 1 }, permissions: { write: ['eve'] } }];
  assert.deepEqual(plan([{ a: 1 }, { write: ['eve'] }], [['bob']]), [write, '']);
});

test('permissions that the user gave are taken back, those of others stay', () => {
  const versions = [
    ['bob', { a: 1 }, { write: ['eve', 'bob'], read: ['all'] }],
    ['eve', { a: 1 }, { write: ['eve', 'bob'], read: ['all', 'ann'] }],
  ];
  const body = { data: { a: 1 }, permissions: { read: ['ann'], write: ['eve'] } };
  assert.deepEqual(plan([{ a: 1 }, { write: ['eve'] }], versions), [['PUT', { 'If-Match': '"7"' }, body], '']);
});

test('nothing is written only because the server let the user write', () => {
  const versions = [
    ['bob', { a: 2 }, { write: ['eve', 'bob'] }],
    ['eve', { a: 3 }, { write: ['eve', 'bob'] }],
  ];
  const [write, reason] = plan([{ a: 1 }, { write: ['eve'] }], versions);
  assert.equal(write, null);
  assert.match(reason, /eve.*: a\./);
});

test('what the user created is deleted, but no collection', () => {
  assert.deepEqual(plan(undefined, [['bob', { a: 1 }, {}]]), [['DELETE', { 'If-Match': '"7"' }, undefined], '']);
  const [write, reason] = plan(undefined, [['bob', { a: 1 }, {}]], 'collection');
  assert.equal(write, null);
  assert.match(reason, /others/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { byNeed, conditionOf, plainError, soonest } from './condition.js';

const hook = (changes) => ({ name: 'a', state: 'delivering', partitions: 0, failing: 0, dead_letters: 0, ...changes });

test('the most important thing about a listener comes first', () => {
  const kinds = [
    ['fine', {}],
    ['busy', { partitions: 3 }],
    ['dead', { dead_letters: 1, partitions: 3 }],
    ['lost', { lagged: { from: 1, to: 2, told: false }, dead_letters: 1 }],
    ['fine', { lagged: { from: 1, to: 2, told: true } }],
    ['failing', { failing: 1, partitions: 3, dead_letters: 1 }],
    ['paused', { state: 'paused', paused: { reason: 'x' }, failing: 1 }],
    ['resuming', { state: 'paused', failing: 1 }],
    ['missing', { state: 'missing' }],
  ];
  for (const [kind, changes] of kinds) assert.equal(conditionOf(hook(changes)).kind, kind);
});

test('listeners that need help come first, then paused ones', () => {
  const all = [
    hook({ name: 'b' }),
    hook({ name: 'p', state: 'paused', paused: { reason: 'x' } }),
    hook({ name: 'z', failing: 1 }),
    hook({}),
  ];
  assert.deepEqual(
    all.sort(byNeed).map(({ name }) => name),
    ['z', 'p', 'a', 'b'],
  );
});

test('the next attempt is that of the list whose turn is first', () => {
  const worst = [
    { next: '2026-01-01T10:00:00Z', error: 'webhook: receiver answered 500' },
    { next: '2026-01-01T09:00:00Z', error: 'other' },
  ];
  const { next, error } = soonest(hook({ worst }));
  assert.equal(next, Date.parse(worst[1].next));
  assert.equal(plainError(error), 'receiver answered 500');
  assert.equal(plainError('not to be tried again: exec: exit status 65'), 'exit status 65');
});

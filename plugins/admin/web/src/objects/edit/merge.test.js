import assert from 'node:assert/strict';
import test from 'node:test';
import { differences, merge, putAt, words } from './merge.js';

test('changes of different members are joined', () => {
  const base = { a: 1, b: 1, gone: 1, o: { x: 1, y: 1 }, n: null };
  const { merged, conflicts } = merge(
    base,
    { ...base, a: 2, o: { x: 2, y: 1 } },
    { a: 1, b: 3, o: { x: 1, y: 3 }, n: null, new: 4 },
  );
  assert.deepEqual(conflicts, []);
  assert.deepEqual(merged, { a: 2, b: 3, o: { x: 2, y: 3 }, n: null, new: 4 });
});

test('a member that I took away stays away, null is a value', () => {
  const { merged, conflicts } = merge({ a: 1, b: 1, c: 1 }, { b: null, c: 1 }, { a: 1, b: 1, c: 2 });
  assert.deepEqual(conflicts, []);
  assert.deepEqual(merged, { b: null, c: 2 });
});

test('both changed the same member', () => {
  const { conflicts } = merge({ a: 1, l: [1], d: 1 }, { a: 2, l: [2] }, { a: 3, l: [1, 2], d: 5 });
  assert.deepEqual(
    conflicts.map(({ path, mine, theirs }) => [path.join(), mine, theirs]),
    [
      ['a', 2, 3],
      ['l', [2], [1, 2]],
      ['d', undefined, 5],
    ],
  );
  assert.deepEqual(merge({ a: 1 }, { a: 2 }, { a: 2 }).conflicts, []);
});

test('differences', () => {
  const found = differences({ a: { b: 1, c: 2 }, d: 1 }, { a: { b: 1, c: 3 }, e: null });
  assert.deepEqual(found, [
    { path: ['a', 'c'], from: 2, to: 3 },
    { path: ['d'], from: 1, to: undefined },
    { path: ['e'], from: undefined, to: null },
  ]);
});

test('a value at a path', () => {
  assert.deepEqual(putAt({ a: { b: 1 } }, ['a', 'c'], 2), { a: { b: 1, c: 2 } });
  assert.deepEqual(putAt({ a: { b: 1 } }, ['a', 'b'], undefined), { a: {} });
  assert.deepEqual(putAt({}, ['a', 'b'], 1), { a: { b: 1 } });
});

test('words', () => {
  const parts = words('the quick brown fox', 'the slow brown fox jumps');
  const side = (name) =>
    parts
      .filter((part) => part.in === 'both' || part.in === name)
      .map((part) => part.text)
      .join('');
  assert.equal(side('from'), 'the quick brown fox');
  assert.equal(side('to'), 'the slow brown fox jumps');
  assert.ok(parts.some((part) => part.in === 'from' && part.text === 'quick '));
});

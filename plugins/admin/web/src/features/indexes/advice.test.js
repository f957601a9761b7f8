import assert from 'node:assert/strict';
import { test } from 'node:test';
import { advise, nameFor, withIndex } from './advice.js';

test('equal fields come first, then the order or a range', () => {
  assert.deepEqual(advise({}, 'min_n=1&status=open', '-price'), { fields: ['status', 'price'] });
  assert.deepEqual(advise({}, 'min_n=1&status=open', '-last_modified'), { fields: ['status', 'n'] });
  assert.deepEqual(advise({}, '"due-date"=1&eq_"-n"=2', '-"a,b"'), { fields: ['due-date', '"-n"', 'a,b'] });
  assert.deepEqual(advise({}, 'a=1&contains_tags=["x"]', ''), { fields: ['tags', 'a'], each: true });
});

test('nothing is offered that does not help, or that exists', () => {
  assert.equal(advise({}, 'like_title=x&not_a=1&_since=1&any=[{"a":1}]', ''), null);
  assert.equal(advise(withIndex({}, 'x', { fields: ['a', 'b'] }), 'a=1', ''), null);
  assert.equal(advise(withIndex({}, 'find', { text: ['a'] }), 'find=fox', '-find'), null);
});

test('a new index replaces nothing', () => {
  assert.equal(nameFor(['a.b'], ['by_a_b']), 'by_a_b_2');
  const meta = { quinto: { webhooks: { w: {} }, indexes: { x: {} } } };
  assert.deepEqual(withIndex(withIndex(meta, 'y', { fields: ['y'] }), 'y'), meta);
});

import assert from 'node:assert/strict';
import test from 'node:test';
import { compare, planBack } from './compare.js';

const editable = ({ id: _, last_modified: __, ...data }) => data;
const then = [
  { id: 'same', last_modified: 1, a: 1 },
  { id: 'changed', last_modified: 2, a: 1 },
  { id: 'deleted', last_modified: 3, a: 1 },
  { id: 'touched', last_modified: 4, a: 1 },
];
const since = [
  { id: 'changed', last_modified: 12, a: 2 },
  { id: 'deleted', last_modified: 13, deleted: true },
  { id: 'touched', last_modified: 14, a: 1 },
  { id: 'added', last_modified: 15, a: 3 },
  { id: 'brief', last_modified: 16, deleted: true },
];

test('what has changed since', () => {
  const states = compare(then, since, editable).map(({ id, state }) => `${id}: ${state}`);
  assert.deepEqual(states, ['same: same', 'changed: changed', 'deleted: deleted', 'touched: same', 'added: added']);
});

test('the writes that bring records back expect them as they are now', () => {
  const permissions = new Map([['/added', { read: ['bob'] }]]);
  const writes = compare(then, since, editable).map((row) => planBack(row, `/${row.id}`, editable, permissions).write);
  const seen = writes.map((write) => write && [write.method, write.headers, write.body]);
  assert.deepEqual(seen, [
    null,
    ['PUT', { 'If-Match': '"12"' }, { data: { a: 1 } }],
    ['PUT', { 'If-None-Match': '*' }, { data: { a: 1 } }],
    null,
    ['DELETE', { 'If-Match': '"15"' }, undefined],
  ]);
  assert.deepEqual(writes[4].undo().body, { data: { a: 3 }, permissions: { read: ['bob'] } });
});

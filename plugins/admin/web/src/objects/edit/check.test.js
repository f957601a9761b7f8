import assert from 'node:assert/strict';
import { test } from 'node:test';
import { check } from './check.js';

test('errors are found in every draft that the server takes', () => {
  const drafts = ['draft-04/schema#', 'draft-06/schema#', 'draft-07/schema#', 'schema#'].map((end) => `http://json-schema.org/${end}`);
  for (const $schema of [undefined, ...drafts, 'https://json-schema.org/draft/2020-12/schema']) {
    const schema = { $schema, required: ['a'], properties: { n: { type: 'integer' } } };
    assert.deepEqual({ ...check(schema, { n: 'x' }) }, { a: 'This is required.', n: 'This must be a whole number.' }, $schema);
  }
});

test('a format is not checked, as on the server', () => {
  const schema = { required: ['a'], properties: { to: { format: 'email' } } };
  assert.deepEqual(Object.keys(check(schema, { to: 'nobody' })), ['a']);
});

test('without $schema, the draft is that of the server', () => {
  const schema = { properties: { pair: { prefixItems: [{ type: 'integer' }], items: false } }, dependentRequired: { a: ['b'] } };
  assert.deepEqual(Object.keys(check(schema, { pair: [1] })), []);
  assert.notDeepEqual(Object.keys(check(schema, { a: 1 })), []);
});

test("the server's own fields are not required", () => {
  assert.deepEqual(Object.keys(check({ required: ['id', 'last_modified', 'a'] }, {})), ['a']);
});

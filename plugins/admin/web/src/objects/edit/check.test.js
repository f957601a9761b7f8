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

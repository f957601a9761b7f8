import assert from 'node:assert/strict';
import { test } from 'node:test';
import { check, checker, lenient } from './check.js';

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

// The results are those of Python's re.search, which the server follows.
test('a pattern means what it does on the server', () => {
  for (const [pattern, fits, fails] of [
    ['^\\w+$', 'José', 'a b'],
    ['^[\\w.-]+$', '東京-1.a', 'a]'],
    ['^[^\\w]\\W$', '+ ', 'é '],
    ['^\\d\\D[\\D]$', '٣ab', '3a٣'],
    ['^\\s[\\s]\\S$', '\x1c\x85\ufeff', '\ufeff a'],
    ['(?i)^abc$', 'ABC', 'ABD'],
    ['^a$', 'a\n', 'a\nb'],
    ['^a.b$', 'a\rb', 'a\nb'],
    ['^\\\\w[$.]\\$$', '\\w$$', '\\wx$'],
  ]) {
    const errors = (text) => Object.keys(checker({ properties: { a: { pattern } } })({ a: text }));
    assert.deepEqual([errors(fits), errors(fails)], [[], ['a']], pattern);
  }
});

test('a pattern that would mean something else here is not checked', () => {
  for (const pattern of ['a\\b', 'a\\B', '[\\W]', '[\\S]', '(?s:.)', '(?m)a$', '[]a]', '[^][]', '(a)?b\\1']) {
    assert.throws(() => checker({ pattern })('aé'), SyntaxError, pattern);
  }
});

test('an import leaves to the server what cannot be checked here', () => {
  const errors = lenient({ required: ['a'], properties: { a: { pattern: '\\bx' } } });
  assert.deepEqual([Object.keys(errors({ a: 'x' })), Object.keys(errors({}))], [[], ['a']]);
  assert.deepEqual(lenient({ $ref: 7 })({}), {});
});

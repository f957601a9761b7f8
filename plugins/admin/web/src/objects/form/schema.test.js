import assert from 'node:assert/strict';
import test from 'node:test';
import { choices, fits, initial, mainType, resolve, schemaFor, variants } from './schema.js';

test('references and allOf', () => {
  const root = {
    $defs: { 'a/b': { type: 'string', title: 'A' }, loop: { $ref: '#/$defs/loop' } },
    definitions: { o: { properties: { x: {} } } },
  };
  assert.deepEqual(resolve({ $ref: '#/$defs/a~1b', title: 'B' }, root), { type: 'string', title: 'B' });
  assert.deepEqual(resolve({ $ref: '#/$defs/loop' }, root), {});
  assert.deepEqual(resolve({ $ref: 'https://example.org/x' }, root), {});
  const joined = resolve(
    { allOf: [{ $ref: '#/definitions/o' }, { properties: { y: {} }, required: ['y'] }], title: 'T' },
    root,
  );
  assert.deepEqual(Object.keys(joined.properties), ['x', 'y']);
  assert.deepEqual([joined.title, joined.required], ['T', ['y']]);
});

test('types and choices', () => {
  assert.equal(mainType({ type: ['null', 'integer'] }), 'integer');
  assert.equal(mainType({ type: ['string', 'integer'] }), undefined);
  assert.equal(mainType({ properties: {} }), 'object');
  assert.deepEqual(choices({ enum: [1, null], enumNames: ['One'] }), [
    { value: 1, title: 'One' },
    { value: null, title: 'null' },
  ]);
  assert.deepEqual(choices({ oneOf: [{ const: 'a', title: 'A' }] }), [{ value: 'a', title: 'A' }]);
  assert.equal(choices({ oneOf: [{ type: 'string' }] }), null);
});

test('the variant that a value has', () => {
  const schema = {
    oneOf: [{ properties: { kind: { const: 'a' } } }, { properties: { kind: { const: 'b' } }, required: ['size'] }],
  };
  const all = variants(schema, schema);
  assert.deepEqual(
    all.map((one) => fits(one, { kind: 'b', size: 1 }, schema)),
    [false, true],
  );
});

test('a schema from a value, and a value from a schema', () => {
  assert.deepEqual(schemaFor({ a: 'x', b: [1, 2], c: null }), {
    type: 'object',
    properties: { a: { type: 'string' }, b: { type: 'array', items: { type: 'number' } }, c: {} },
  });
  const schema = {
    type: 'object',
    properties: { a: { default: 1 }, o: { type: 'object', properties: { b: { default: 2 } } } },
  };
  assert.deepEqual(initial(schema, schema), { a: 1 });
  assert.deepEqual(initial({ ...schema, required: ['o'] }, schema), { a: 1, o: { b: 2 } });
});

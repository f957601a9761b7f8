import assert from 'node:assert/strict';
import test from 'node:test';
import { changeField, moveField, propose, typeName, withType } from './fields.js';

test('types of the table', () => {
  assert.equal(typeName({ type: 'string' }), 'text');
  assert.equal(typeName({ type: 'string' }, { 'ui:widget': 'textarea' }), 'long');
  assert.equal(typeName({ type: 'string', format: 'email', title: 'E' }), 'other');
  assert.equal(typeName({ type: 'string', format: 'ipv4' }), 'other');
  assert.equal(typeName({ oneOf: [] }), 'other');
  assert.deepEqual(withType({ type: 'string', enum: ['a'], title: 'T' }, 'number'), { title: 'T', type: 'number' });
});

test('fields are renamed in their place, with what is required', () => {
  const schema = { properties: { a: { type: 'string' }, b: {} }, required: ['a'] };
  assert.deepEqual(Object.keys(changeField(schema, 'a', 'c').properties), ['c', 'b']);
  assert.deepEqual(changeField(schema, 'a', 'c').required, ['c']);
  assert.equal('required' in changeField(schema, 'a', undefined), false);
  assert.deepEqual(Object.keys(moveField(schema, 'b', -1).properties), ['b', 'a']);
});

test('a schema made of records', () => {
  const records = Array.from({ length: 30 }, (_, i) => ({
    id: `r${i}`,
    last_modified: i,
    n: i,
    price: i + 0.5,
    mail: `a${i}@example.org`,
    state: i % 2 ? 'new' : 'paid',
    note: i ? `note ${i}` : null,
    tags: ['x'],
    ...(i ? { extra: { city: 'Oslo' } } : {}),
  }));
  const { properties, required } = propose(records);
  assert.deepEqual(properties.n, { type: 'integer' });
  assert.deepEqual(properties.price, { type: 'number' });
  assert.deepEqual(properties.mail, { type: 'string' });
  assert.deepEqual(properties.state, { type: 'string', enum: ['new', 'paid'] });
  assert.deepEqual(properties.note, { type: ['string', 'null'] });
  assert.deepEqual(properties.tags, { type: 'array', items: { type: 'string' } });
  assert.deepEqual(properties.extra, { type: 'object', properties: { city: { type: 'string' } } });
  assert.deepEqual(required, ['n', 'price', 'mail', 'state', 'note', 'tags']);
});

test('a part of the records makes no closed list, and no field required', () => {
  const records = Array.from({ length: 30 }, (_, i) => ({ country: i % 2 ? 'NO' : 'SE' }));
  assert.deepEqual(propose(records).properties.country.enum, ['NO', 'SE']);
  assert.deepEqual(propose(records, false), { type: 'object', properties: { country: { type: 'string' } } });
});

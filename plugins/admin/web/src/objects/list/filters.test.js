import assert from 'node:assert/strict';
import test from 'node:test';
import { decodeValue, encodeValue, formatFilters, parseFilters, splitNames } from './filters.js';

test('a query string and its parts', () => {
  const query = 'status=paid&min_total=100&contains_any_tags=%5B%22a%22%5D&like_customer=Ada%20%26%20Co';
  const parts = parseFilters(query);
  assert.deepEqual(
    parts.map(({ field, comparison, value }) => [field, comparison, value]),
    [
      ['status', '', 'paid'],
      ['total', 'min_', '100'],
      ['tags', 'contains_any_', '["a"]'],
      ['customer', 'like_', 'Ada & Co'],
    ],
  );
  assert.equal(formatFilters(parts), query);
});

test('each field can be compared, whatever its name is', () => {
  for (const [field, comparison, name] of [
    ['US Gross', 'min_', 'min_"US Gross"'],
    ['Name ', '', '"Name "'],
    ['min_age', '', 'eq_min_age'],
    ['_id', '', 'eq__id'],
    ['search', '', 'eq_search'],
    ['any_tag', 'contains_', 'contains_"any_tag"'],
  ]) {
    const one = { field, comparison, value: '3' };
    assert.deepEqual(parseFilters(formatFilters([one])), [{ ...one, name }]);
  }
  assert.equal(formatFilters(parseFilters('search=fox&_since=1')), 'search=fox&_since=1');
  assert.deepEqual(splitNames('a b, -"c,d",27" e'), ['a b', '-"c,d"', '27" e']);
});

test('values as the API reads them', () => {
  assert.equal(encodeValue('100', 'string'), '"100"');
  assert.equal(encodeValue('100', 'number'), '100');
  assert.equal(encodeValue('paid', 'string'), 'paid');
  assert.equal(encodeValue('a, 2', 'string', 'in_'), 'a,"2"');
  assert.equal(encodeValue('vip', 'array', 'contains_'), '["vip"]');
  assert.equal(encodeValue('true', 'boolean'), 'true');
  for (const text of ['100', 'paid', 'a "b"', '{x']) assert.equal(decodeValue(encodeValue(text, 'string')), text);
});

test('a part of a text can look like a number, and a list is shown as it was typed', () => {
  assert.equal(encodeValue('2024', 'string', 'like_'), '"2024"');
  assert.equal(encodeValue('true', undefined, 'like_'), '"true"');
  for (const comparison of ['in_', 'exclude_', 'contains_any_', 'contains_', 'like_', ''])
    for (const text of ['10001, 10002', 'a, 2', '"x"', '[1]'])
      assert.equal(decodeValue(encodeValue(text, 'string', comparison), comparison), text, comparison);
});

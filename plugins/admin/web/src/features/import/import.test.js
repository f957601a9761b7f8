import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { parse, same, stringify } from '../../api/json.js';
import { formats } from '../../objects/formats/formats.js';
import { candidates, decode } from '../../objects/formats/decode.js';
import { decimalIn, matchFields, recordsOf } from '../../objects/formats/match.js';
import { named, planner } from './plan.js';
import { readRecords } from '../../objects/formats/read.js';

const read = (text) =>
  readRecords(text).lines.map(({ line, record, problem }) => [line, problem ? 'wrong' : stringify(record)]);

test('JSON in all its forms, with the line of each record', () => {
  assert.deepEqual(read('{"a":1.0}\n\n{"a":}\n{"b":"}\\"{"}\n'), [
    [1, '{"a":1.0}'],
    [3, 'wrong'],
    [4, '{"b":"}\\"{"}'],
  ]);
  assert.deepEqual(read('[\n{"a":{"b":[1]}},\n{"a":2}\n]\n'), [
    [2, '{"a":{"b":[1]}}'],
    [3, '{"a":2}'],
  ]);
  assert.deepEqual(read('{\n  "a": 1\n}\n{\n  "a": 2\n}'), [
    [1, '{"a":1}'],
    [4, '{"a":2}'],
  ]);
  assert.deepEqual(read('\n{"data": [\n{"a":1}]}'), [[3, '{"a":1}']]);
  assert.deepEqual(read('[{"a":1},\n{"a":'), [
    [1, '{"a":1}'],
    [2, 'wrong'],
  ]);
});

test('nothing in JSON is passed over', () => {
  const wrong = (text) => read(text).flatMap(([line, record]) => (record === 'wrong' ? line : []));
  assert.deepEqual(wrong('[{"a":1},\n7,\n"x",\n[{"a":2}],\nnull]'), [2, 3, 4, 5]);
  assert.deepEqual(wrong('[{"a":1},\n{"a":2}'), [2]);
  assert.deepEqual(wrong('{"data":[{"id":"a"},\n{"id":"b","last_modified":5,"deleted":true}]}'), [2]);
  assert.deepEqual(wrong('[{"a":1}]\nmore'), [2]);
  assert.deepEqual(wrong('{"a":\n{"a":1}\n{"a":2}'), [1]);
  assert.deepEqual(read('{"data":[{"a":1}],"id":"x"}'), [[1, '{"data":[{"a":1}],"id":"x"}']]);
});

/** Returns the records of a file as the page makes them; for one that is refused, its line. */
function imported(file, { schema, fields, decimal, newest, ...known } = {}) {
  const source = readRecords(file, known);
  fields ??= matchFields(source, schema);
  decimal ??= source.separator && decimalIn(source);
  return recordsOf(source, { fields, schema, decimal, newest, stamped: Boolean(schema) }).map(({ line, id, data, problem }) =>
    problem ? line : { ...(id && { id }), ...data },
  );
}

const equal = (got, want, note = '') => assert.ok(same(got, want), `${stringify(got)}\n${stringify(want)}\n${note}`);

// The commands are tested with the same files, so that both follow the same rules.
const examples = parse(readFileSync(new URL('../../../../../../node/importexport/sheet/testdata/examples.json', import.meta.url), 'utf8'));

for (const { name, file, records, written, ...options } of examples) {
  test(name, () => {
    equal(imported(file, options), records);
    if (written) assert.equal(formats[written].write(records, options).join(''), file);
  });
}

test('a field that only the last of many records has is imported', () => {
  assert.deepEqual(imported('{"a":1}\n'.repeat(2000) + '{"b":2}').at(-1), { b: 2 });
});

test('fields are renamed or left out, but never overwritten', () => {
  equal(imported('{"a":1,"b":2,"c":3}', { fields: ['x.y', '', 'c'] }), [{ 'x.y': 1, c: 3 }]);
  equal(imported('{"a":1,"b":2}', { fields: ['b', 'b'] }), [1]);
  equal(imported('a,a,b\n1,2,3', { fields: ['a', 'x.y', ''] }), [{ a: 1, x: { y: 2 } }]);
});

test('a further sheet keeps the names and texts of stored records', () => {
  const newest = [{ zip: '01234', 'Sepal.Length': 5, n: 1 }];
  equal(imported('zip,Sepal.Length,n\n10002,6,2', { newest }), [{ zip: '10002', 'Sepal.Length': 6, n: 2 }]);
});

test('Unicode is recognised, and a code page is asked for', () => {
  const text = 'city\nKöln €';
  const little = Buffer.from(`\uFEFF${text}`, 'utf16le');
  for (const bytes of [Buffer.from(text), little, little.subarray(2), Buffer.from(little).swap16()])
    assert.equal(decode(bytes), text);
  const windows = Buffer.from('city\nK\xf6ln \x80', 'latin1');
  assert.equal(decode(windows), undefined);
  assert.deepEqual(candidates(windows)[0], { name: 'windows-1252', sample: 'Köln €' });
  assert.equal(decode(windows, 'windows-1252'), text);
  const workbook = Buffer.from('PK\x03\x04\x14\0\xff', 'latin1');
  assert.deepEqual([decode(workbook), candidates(workbook)], [undefined, []]);
});

test('random JSON with hostile names comes back equal through each export', () => {
  let seed = Number(process.env.SEED ?? 1) % 2147483647 || 1;
  const below = (n) => (seed = (seed * 48271) % 2147483647) % n;
  const some = (most, make) => Array.from({ length: below(most + 1) }, make);
  const pick = (all) => all[below(all.length)];
  const pieces = parse(readFileSync(new URL('../../../../../../node/importexport/sheet/testdata/pieces.json', import.meta.url), 'utf8'));
  const text = () => some(2, () => pick(pieces.texts)).join('');
  const object = (depth) => Object.fromEntries(some(3, () => [text(), value(depth)]));
  const makers = [text, () => pick(pieces.values), (depth) => some(2, () => value(depth + 1)), (depth) => object(depth + 1)];
  const value = (depth) => makers[below(depth < 2 ? 4 : 2)](depth);
  for (let round = 0; round < 400; round++) {
    const columns = some(4, () => [text(), pick([...makers, value])]);
    const records = Array.from({ length: 1 + below(3) }, (_, i) => ({
      ...Object.fromEntries(columns.filter(() => below(5)).map(([name, make]) => [name, make(0)])),
      id: pick(['r', '0', '1']) + i,
    }));
    const types = ['string', 'number', 'boolean', 'array', 'object'];
    const properties = Object.fromEntries(columns.map(([name]) => [pick([name, text()]), { type: pick(types), title: text() }]));
    for (const { write, end } of Object.values(formats)) {
      const file = decode(Buffer.from(write(records, { schema: { properties } }).join('')));
      for (const schema of [undefined, { properties }]) equal(imported(file, { schema }), records, file);
      if (end !== 'csv') continue;
      const { columns: head, lines, separator } = readRecords(file);
      assert.doesNotMatch(file, new RegExp(`[${';,'.replace(separator, '')}\t\r\n] *[=+@]`));
      for (const cell of [head, ...lines.map(({ cells }) => cells)].flat())
        assert.doesNotMatch(cell, /^(?!-[\d.,e+-]+$)[=+\-@\t\r]/i);
    }
  }
});

test('what a user has stored cannot stall an export', () => {
  const records = [{ id: 'a', note: `[${'"\\'.repeat(200_000)}` }];
  assert.equal(formats.csv.write(records).length, 3);
  const wide = Array.from({ length: 6000 }, (_, i) => ({ id: 'a', [i]: 1 }));
  assert.throws(() => formats.csv.write(wide), /Too many cells/);
});

test('a column such as address.city is exported so that it nests again', () => {
  const records = [{ id: 'a', address: { zip: '10001' } }];
  const parts = formats.csv.write(records, { fields: ['id', 'address.zip'], at: ({ address }) => address.zip });
  equal(imported(parts.join('')), records);
});

test('the plan: what is new, differs, is the same, or is refused', () => {
  const rows = named([
    { line: 2, id: 'new', data: { a: 1 } },
    { line: 3, id: 'old', data: { a: 2, b: { c: 2 } } },
    { line: 4, id: 'same', data: { a: 3 } },
    { line: 5, id: 'new', data: { a: 4 } },
    { line: 6, id: 'no/id', data: {} },
    { line: 7, id: 'bad', data: { a: 'x' } },
    { line: 8, data: { a: 5 } },
  ]);
  const stored = new Map(
    [
      { id: 'old', path: 'old', modified: 1, data: { a: 1, b: { c: 1, d: 1 } } },
      { id: 'same', path: 'same', modified: 1, data: { a: 3 } },
    ].map((one) => [one.id, one]),
  );
  const plan = (way) => {
    const check = ({ a }) => (a === 'x' ? { a: 'is wrong' } : {});
    const made = planner(stored, { way, check, path: (id) => id });
    rows.forEach(made.add);
    return made.plan;
  };
  const { refused, writes, stale, ...numbers } = plan('replace');
  assert.deepEqual(numbers, { fresh: 2, different: 1, same: 1 });
  assert.deepEqual(
    refused.map(({ line }) => line),
    [5, 6, 7],
  );
  assert.deepEqual(writes[1].body, { data: { a: 2, b: { c: 2 } } });
  assert.match(rows[6].id, /^[0-9a-f]{32}$/);
  assert.deepEqual(plan('merge').writes[1].body, { data: { a: 2, b: { c: 2, d: 1 } } });
  assert.equal(plan('skip').writes.length, 2);
});

test('replacing names rows that are older than their record, and keeps its file', () => {
  const data = { n: 0, attachment: { hash: 'h' } };
  const { plan, add } = planner(new Map([['a', { id: 'a', modified: 6, data }]]), { way: 'replace', check: () => ({}) });
  recordsOf(readRecords('id,n,last_modified\na,5,5'), { fields: ['id', 'n', 'last_modified'] }).forEach(add);
  assert.deepEqual([plan.stale, plan.writes[0].body.data], [[2], { ...data, n: 5 }]);
});

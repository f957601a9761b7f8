import assert from 'node:assert/strict';
import test from 'node:test';
import { Exact } from '../../api/json.js';
import { Work } from './work.js';
import { change, create, edited, patchOf, remove } from './writes.js';

/** A server with records, which does each key once. */
function server(records) {
  const seen = new Map();
  const one = ({ method, path, headers, body }) => {
    const now = records.get(path);
    const wanted = headers['If-Match'];
    if (headers['If-None-Match'] && now) return { status: 412, body: { details: { existing: now } } };
    if (wanted && !now) return { status: 404, body: { message: 'gone' } };
    if (wanted && wanted !== `"${now.last_modified}"`) return { status: 412, body: { details: { existing: now } } };
    const next = { id: path, last_modified: (now?.last_modified ?? 0) + 1 };
    if (method === 'DELETE') return (records.delete(path), { status: 200, body: { data: next } });
    const data = method === 'PUT' ? { ...body.data } : { ...now };
    if (method === 'PATCH')
      for (const { op, path: at, value } of body) {
        if (op === 'remove') delete data[at.slice(6)];
        else data[at.slice(6)] = value;
      }
    records.set(path, { ...data, ...next });
    return { status: 200, body: { data: records.get(path) } };
  };
  const self = {
    batches: 0,
    lost: false,
    size: 3,
    send: async (writes, key) => {
      self.batches++;
      const answers = seen.get(key) ?? writes.map(one);
      seen.set(key, answers);
      if (self.lost) throw Object.assign(new Error('no answer'), { status: 0 });
      return answers;
    },
  };
  return self;
}

const read = (records) =>
  [...records.values()].map(({ id, last_modified: modified, ...data }) => ({ id, path: id, modified, data }));
const some = (n) =>
  new Map(Array.from({ length: n }, (_, i) => [`r${i}`, { id: `r${i}`, last_modified: 5, a: i, b: null }]));

test('edits: set, remove, and rename unless the new name is taken', () => {
  const data = { a: 1, b: null };
  const edits = [
    { action: 'set', field: 'c', value: new Exact('1.0') },
    { action: 'rename', field: 'b', to: 'd' },
    { action: 'rename', field: 'a', to: 'c' },
    { action: 'remove', field: 'absent' },
  ];
  const to = edited(data, edits);
  assert.deepEqual(to, { a: 1, c: new Exact('1.0'), d: null });
  assert.deepEqual(patchOf(data, to), [
    { op: 'remove', path: '/data/b' },
    { op: 'add', path: '/data/c', value: new Exact('1.0') },
    { op: 'add', path: '/data/d', value: null },
  ]);
  assert.equal(patchOf({}, { 'a/b~': 1 })[0].path, '/data/a~1b~0');
});

test('edits of a member inside an object keep its neighbours, and never replace another value', () => {
  const path = ['address', 'city'];
  const set = [{ action: 'set', field: 'address.city', path, value: 'Oslo' }];
  assert.deepEqual(edited({ address: { zip: '1', city: 'x' } }, set), { address: { zip: '1', city: 'Oslo' } });
  assert.deepEqual(edited({}, set), { address: { city: 'Oslo' } });
  assert.deepEqual(edited({ address: 'a text' }, set), { address: 'a text' });
  const remove = [{ action: 'remove', field: 'address.city', path }];
  assert.deepEqual(edited({ address: { zip: '1', city: 'x' } }, remove), { address: { zip: '1' } });
  assert.deepEqual(edited({ a: 1 }, remove), { a: 1 });
});

test('what others change meanwhile is skipped, and the undo keeps their changes', async () => {
  const records = some(10);
  const writes = read(records).map((record) => change(record, { ...record.data, a: 'mine' }));
  records.set('r4', { id: 'r4', last_modified: 9, a: 'theirs' });
  const work = new Work(writes, server(records));
  await work.run();
  assert.deepEqual([work.done, work.skipped.map(({ write }) => write.id), work.finished], [9, ['r4'], true]);
  records.set('r1', { ...records.get('r1'), last_modified: 20, c: 'theirs' });
  records.set('r2', { ...records.get('r2'), last_modified: 20, a: 'theirs' });
  const undo = work.undo();
  await undo.run();
  assert.deepEqual([undo.done, undo.skipped.map(({ write }) => write.id)], [8, ['r2']]);
  assert.deepEqual([records.get('r0').a, records.get('r1').a, records.get('r1').c], [0, 1, 'theirs']);
});

test('a batch without an answer is sent again with its key, after a stop too', async () => {
  const records = new Map();
  const to = server(records);
  const work = new Work(
    Array.from({ length: 7 }, (_, i) => create(`n${i}`, `n${i}`, { i })),
    to,
  );
  work.changed = () => work.done >= 3 && work.stop();
  await work.run();
  assert.deepEqual([work.done, work.finished], [3, false]);
  to.lost = true;
  await work.run();
  assert.equal(work.failure.message, 'no answer');
  assert.equal(records.size, 6);
  to.lost = false;
  work.changed = () => {};
  await work.run();
  assert.deepEqual([work.done, work.skipped, records.size, work.finished], [7, [], 7, true]);
});

test('a deleted record comes back with its permissions', async () => {
  const records = some(1);
  const work = new Work(
    read(records).map((record) => remove({ ...record, permissions: { read: ['bob'] } })),
    server(records),
  );
  await work.run();
  assert.equal(records.size, 0);
  const sent = [];
  const undo = work.undo();
  undo.options.send = async (writes) => (sent.push(...writes), writes.map(() => ({ status: 201, body: { data: {} } })));
  await undo.run();
  assert.deepEqual(sent[0].body, { data: { a: 0, b: null }, permissions: { read: ['bob'] } });
});

test('a batch that is too large is sent in smaller ones; a single write that is refused is skipped', async () => {
  const records = new Map();
  const { send } = server(records);
  const fussy = async (writes, key) => {
    if (writes.length > 4 || writes.some(({ id }) => id === 'n1'))
      throw Object.assign(new Error('too large'), { status: 413 });
    return send(writes, key);
  };
  const writes = Array.from({ length: 6 }, (_, i) => create(`n${i}`, `n${i}`, { i }));
  const work = new Work(writes, { send: fussy, size: 5 });
  await work.run();
  const [{ write, status, message }] = work.skipped;
  assert.deepEqual([work.done, write.id, status, message], [5, 'n1', 413, 'too large']);
});

test('one failure undoes everything that fits into one batch', async () => {
  const send = async (writes, key, transaction) => {
    assert.ok(transaction);
    return [{ status: 412, body: { message: 'changed' } }, { status: 424 }];
  };
  const work = new Work([create('a', 'a', {}), create('b', 'b', {})], { send, size: 25, whole: true });
  await work.run();
  assert.deepEqual([work.done, work.refused, work.skipped.length], [0, true, 1]);
});

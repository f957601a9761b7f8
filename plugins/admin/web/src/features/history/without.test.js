import assert from 'node:assert/strict';
import test from 'node:test';
import { put, same } from '../../api/json.js';
import { putAt } from '../../objects/edit/merge.js';
import { Without } from './without.js';

const state = (data) => data && { data, access: {} };

/** Returns the data without the steps of bob, and the fields that were kept. */
function undone(before, steps) {
  const one = new Without(state(before));
  for (const [who, data] of steps) one.step(state(data), who === 'bob', who);
  return [one.result?.data, [...one.kept.values()].map(({ path, who }) => `${path.slice(1).join('.')} ${who}`)];
}

/** Random numbers that a seed repeats. */
function random(seed) {
  return (below) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * below);
  };
}
const seed = Number(process.env.SEED ?? 1);

test('a field goes back to what it was before the user', () => {
  assert.deepEqual(undone({ a: 1, b: 1 }, [['bob', { a: 2 }], ['bob', { a: 3, c: 1 }]]), [{ a: 1, b: 1 }, []]); // prettier-ignore
});

test('what others have changed since is kept, also if they wrote the old value again', () => {
  const steps = [
    ['bob', { a: 2, b: 2 }],
    ['eve', { a: 3, b: 2 }],
    ['eve', { a: 2, b: 2 }],
  ];
  assert.deepEqual(undone({ a: 1, b: 1 }, steps), [{ a: 2, b: 1 }, ['a eve']]);
  assert.deepEqual(undone({ a: 1, b: 1 }, [...steps, ['bob', { a: 9, b: 2 }]]), [{ a: 2, b: 1 }, []]);
});

test('a change inside an object that the user made keeps all of it', () => {
  const steps = [
    ['bob', { place: { city: 'Oslo', zip: '1' } }],
    ['eve', { place: { city: 'Bergen', zip: '1' } }],
  ];
  assert.deepEqual(undone({}, steps), [{ place: { city: 'Bergen', zip: '1' } }, ['place eve']]);
});

test('created, deleted and created again', () => {
  assert.deepEqual(undone(undefined, [['bob', { a: 1 }], ['bob', { a: 2 }]]), [undefined, []]); // prettier-ignore
  assert.deepEqual(undone(undefined, [['bob', { a: 1 }], ['eve', { a: 1, b: 1 }]]), [{ a: 1, b: 1 }, [' eve']]); // prettier-ignore
  assert.deepEqual(undone({ a: 1 }, [['bob', { a: 2 }], ['bob', undefined]]), [{ a: 1 }, []]); // prettier-ignore
  assert.deepEqual(undone({ a: 1 }, [['bob', undefined], ['eve', { a: 5 }]]), [{ a: 5 }, [' eve']]); // prettier-ignore
  assert.deepEqual(undone({ a: 1 }, [['eve', undefined], ['bob', { a: 5 }]]), [undefined, []]); // prettier-ignore
});

test('random histories: like a replay without the user, where nobody else touched the same fields', () => {
  const pick = random(seed);
  const paths = [['a'], ['b'], ['in', 'c'], ['in', 'd'], ['in', 'deep', 'e'], ['__proto__']];
  for (let round = 0; round < 500; round++) {
    const owner = paths.map(() => ['bob', 'eve', 'ann'][pick(3)]);
    const before = { in: { deep: {} }, a: 0 };
    let all = before;
    let replayed = before;
    const steps = [];
    for (let i = 0; i < 12; i++) {
      const at = pick(paths.length);
      const value = [undefined, null, pick(4), [pick(2)]][pick(4)];
      all = putAt(all, paths[at], value);
      if (owner[at] !== 'bob') replayed = putAt(replayed, paths[at], value);
      steps.push([owner[at], all]);
    }
    const [result, kept] = undone(before, steps);
    assert.ok(same(result, replayed), `seed ${seed}, round ${round}: ${JSON.stringify([steps, result, replayed])}`);
    assert.deepEqual(kept, []);
  }
});

test('random histories: each field has the last value that somebody else wrote', () => {
  const pick = random(seed);
  for (let round = 0; round < 500; round++) {
    let all = { a: 0, b: 0 };
    let wanted = all;
    const steps = [];
    for (let i = 0; i < 12; i++) {
      const who = ['bob', 'eve'][pick(2)];
      const field = 'abc'[pick(3)];
      const value = i + 1;
      all = put(all, field, value);
      if (who === 'eve') wanted = put(wanted, field, value);
      steps.push([who, all]);
    }
    const [result] = undone({ a: 0, b: 0 }, steps);
    assert.ok(same(result, wanted), `seed ${seed}, round ${round}: ${JSON.stringify([steps, result, wanted])}`);
  }
});

test('a record with many fields takes no long time', () => {
  const fields = (n) => Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`f${i}`, n]));
  const steps = Array.from({ length: 5 }, (_, i) => ['bob', fields(i + 1)]);
  assert.ok(same(undone(fields(0), steps)[0], fields(0)));
});

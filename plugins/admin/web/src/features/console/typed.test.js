import assert from 'node:assert/strict';
import test from 'node:test';
import { readHeaders, withoutSecrets } from './typed.js';

test('kept requests have no credentials', () => {
  const headers = 'If-Match: "1"\n authorization : Basic abc\nCookie: a=b';
  assert.deepEqual(withoutSecrets({ method: 'GET', path: '/buckets?a=1&_ticket=x', headers, body: '' }), {
    method: 'GET',
    path: '/buckets?a=1',
    headers: 'If-Match: "1"',
    body: '',
  });
  const body = '{"data": {"password": "x"}}';
  assert.equal(withoutSecrets({ method: 'PUT', path: '/accounts/a', headers: '', body }).body, '');
});

test('headers are read line by line', () => {
  assert.deepEqual(readHeaders('If-Match: "a:b"\n\n'), { headers: { 'If-Match': '"a:b"' }, wrong: undefined });
  assert.equal(readHeaders('no header').wrong, 'no header');
});

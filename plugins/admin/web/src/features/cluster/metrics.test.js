import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durations, quantile } from './metrics.js';

const text = (fast, all) => `# TYPE kinto_request_duration_seconds histogram
kinto_request_duration_seconds_bucket{endpoint="a",le="0.1",method="get"} ${fast}
kinto_request_duration_seconds_bucket{endpoint="a",le="1"} ${all}
kinto_request_duration_seconds_bucket{endpoint="a",le="+Inf"} ${all}
kinto_request_duration_seconds_bucket{endpoint="b",le="0.1"} 0
kinto_request_duration_seconds_bucket{endpoint="b",le="+Inf"} 0
kinto_request_size_count 3
`;

test('the slowest requests are those since the last measurement', () => {
  const before = durations(text(10, 10), 'kinto_');
  assert.deepEqual(
    [...before],
    [
      [0.1, 10],
      [1, 10],
      [Infinity, 10],
    ],
  );
  assert.equal(quantile(before, durations(text(110, 110), 'kinto_'), 0.5), 50);
  assert.equal(Math.round(quantile(before, durations(text(60, 110), 'kinto_'), 0.75)), 550);
  assert.equal(quantile(before, before, 0.99), null);
});

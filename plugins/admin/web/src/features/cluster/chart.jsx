import { cluster as text } from '../../text.js';

const width = 160;
const height = 36;
const minutes = 15;

/**
 * A small line over the last 15 minutes.
 * @param {object} props
 * @param {string} props.label
 * @param {{at: number, value: number}[]} props.points the newest last
 * @param {(value: number) => string} props.show writes a value
 */
export function Chart({ label, points, show }) {
  if (!points.length) return null;
  const now = points.at(-1);
  const most = Math.max(...points.map(({ value }) => value));
  const x = (at) => (width * (1 - (now.at - at) / (minutes * 60_000))).toFixed(1);
  const y = (value) => (height - 2 - ((height - 4) * value) / (most || 1)).toFixed(1);
  return (
    <figure class="chart">
      <figcaption>
        {label} <b>{show(now.value)}</b>
      </figcaption>
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={text.chart(label, show(now.value), show(most))}>
        <polyline points={points.map(({ at, value }) => `${x(at)},${y(value)}`).join(' ')} />
      </svg>
    </figure>
  );
}

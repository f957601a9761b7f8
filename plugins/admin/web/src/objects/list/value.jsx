// Shows values in one line.
import { signal } from '@preact/signals';
import { Exact, isNumber, stringify } from '../../api/json.js';
import { time as text } from '../../text.js';
import { isFile } from '../attachment/file.js';

const longest = 200; // characters

/** Returns a value as a short text. */
export function brief(value) {
  if (value === undefined) return '';
  if (typeof value === 'string') return value.length > longest ? value.slice(0, longest) + '…' : value;
  if (value === null || typeof value === 'boolean' || isNumber(value)) return String(value);
  const json = stringify(value);
  return json.length > longest ? json.slice(0, longest) + '…' : json;
}

/** A value in a cell. */
export function Value({ value }) {
  if (isFile(value)) return <bdi>{brief(value.filename)}</bdi>;
  if (value === null || typeof value === 'boolean') return <span class="dim">{String(value)}</span>;
  if (Array.isArray(value) && value.length && value.every((item) => typeof item === 'string'))
    return <bdi>{brief(value.join(', '))}</bdi>;
  if (value !== undefined && typeof value === 'object' && !(value instanceof Exact))
    return <code class="dim">{brief(value)}</code>;
  return <bdi>{brief(value)}</bdi>;
}

/** Returns the member at a path such as 'address.city'. */
export function at(record, field) {
  if (Object.hasOwn(record, field)) return record[field];
  let value = record;
  for (const part of field.split('.')) {
    if (value === null || typeof value !== 'object' || !Object.hasOwn(value, part)) return undefined;
    value = value[part];
  }
  return value;
}

/** Makes the format when it is first used: the browser loads its locale then, which would delay the first page. */
function format(options) {
  let made;
  return (ms) => (made ??= new Intl.DateTimeFormat(undefined, options)).format(ms);
}

const day = format({ dateStyle: 'medium' });

/** Returns a date and time. */
export const moment = format({ dateStyle: 'medium', timeStyle: 'medium' });

/** Returns how long ago something was, or the date after a week. */
export function ago(ms, now = Date.now()) {
  const seconds = (now - ms) / 1000;
  if (seconds < 45) return text.now;
  if (seconds < 90 * 60) return text.minutes(Math.round(seconds / 60));
  if (seconds < 36 * 3600) return text.hours(Math.round(seconds / 3600));
  if (seconds < 7 * 86_400) return text.days(Math.round(seconds / 86_400));
  return day(ms);
}

const clock = signal(Date.now());
setInterval(() => (clock.value = Date.now()), 30_000);

/** Shows how long ago something was, with the exact time as tooltip. */
export function Ago({ ms }) {
  const tip = (event) => (event.currentTarget.title = moment(ms));
  return (
    <time dateTime={new Date(ms).toISOString()} onMouseEnter={tip}>
      {ago(ms, Math.max(clock.value, ms))}
    </time>
  );
}

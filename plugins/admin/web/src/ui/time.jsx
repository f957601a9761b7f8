// Shows dates and times.
import { signal } from '@preact/signals';
import { time as text } from '../text.js';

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

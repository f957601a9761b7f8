// Reads a whole list as it is at one moment. The server streams it.
import { ApiError } from './client.js';
import { splitDates } from './dates.js';
import { parse } from './json.js';
import { stream } from './stream.js';

/**
 * Reads all objects of a list.
 * @param {string} path of the list, with its filter
 * @param {AbortSignal} signal
 * @yields {{objects: any[], bytes: number}} some at a time, and how much was read so far
 */
export async function* snapshot(path, signal) {
  const [list, query = ''] = path.split(/\?(.*)/s);
  const { rest: accepted, fits } = splitDates(query);
  const whole = `${list}?${accepted && `${accepted}&`}_snapshot=true`;
  for await (const { parts, bytes } of stream(whole, '\n\n', { headers: { Accept: 'text/event-stream' }, signal })) {
    const found = parts.map(event);
    const objects = found.filter(({ name }) => name === 'snapshot').map(({ data }) => data.data);
    yield { objects: objects.filter(fits), bytes };
    const end = found.find(({ name }) => name === 'end');
    if (end) throw new ApiError(end.data.status ?? 0, { message: end.data.reason }, 'GET', path);
    if (found.some(({ name }) => name === 'ready')) return;
  }
}

function event(text) {
  const name = /^event: (.*)$/m.exec(text)?.[1];
  const data = /^data: (.*)$/m.exec(text)?.[1];
  return { name, data: data && name !== 'heartbeat' ? parse(data) : null };
}

// The state of the cluster, asked for every two seconds while the page is visible, and what the charts show.
import { signal } from '@preact/signals';
import { get, request } from '../../api/client.js';
import { can, hello } from '../../api/service.js';
import { cluster as text } from '../../text.js';
import { say } from '../../ui/toast.jsx';
import { durations, quantile } from './metrics.js';
import { checkHealth, mayOperate } from './rights.js';

const every = 2000; // ms
const measureEvery = 10_000; // ms
const kept = 15 * 60_000; // ms

/** The newest answer of GET /__cluster__; null before it has arrived. */
export const status = signal(null);

/** Why there is no newer answer; null: there is one. */
export const failure = signal(null);

/** The names of removed nodes that are still taken. */
export const former = signal([]);

/** What the charts show. @type {import('@preact/signals').Signal<{at: number, writes?: number, lag?: number, slow?: number}[]>} */
export const samples = signal([]);

const pause = (ms, stop) =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    stop.addEventListener('abort', () => (clearTimeout(timer), resolve()));
  });

/** Follows the cluster until the signal is aborted. */
export async function follow(stop) {
  let last = null;
  let measured = null;
  while (!stop.aborted) {
    if (!document.hidden) {
      last = await look(stop, last);
      if (can('prometheus') && Date.now() - (measured?.at ?? 0) >= measureEvery)
        measured = await measure(stop, measured);
    }
    await pause(every, stop);
  }
}

const add = (sample) => (samples.value = [...samples.value.filter(({ at }) => at > sample.at - kept), sample]);

async function look(stop, last) {
  try {
    const { json } = await get('/__cluster__', { signal: stop });
    const at = Date.now();
    const revision = Number(json.revision);
    const lag = Math.max(0, ...json.members.filter((member) => member.revision).map((member) => Number(member.lag)));
    const sample = { at, lag };
    // After a pause, the mean would hide what happened. After a restore, revisions jump.
    if (last && at - last.at < 5 * every && revision >= last.revision && revision - last.revision < 1e9)
      sample.writes = ((revision - last.revision) * 1000) / (at - last.at);
    add(sample);
    checkHealth(json);
    status.value = json;
    failure.value = null;
    return { at, revision };
  } catch (error) {
    if (!stop.aborted) failure.value = error;
    return last;
  }
}

async function measure(stop, before) {
  try {
    const response = await request('GET', '/__metrics__', { signal: stop, stream: true });
    const { prefix } = hello.value.capabilities.prometheus;
    const now = { at: Date.now(), durations: durations(await response.text(), prefix) };
    const slow = before && quantile(before.durations, now.durations, 0.99);
    if (typeof slow === 'number') add({ at: now.at, slow });
    return now;
  } catch {
    return { at: Date.now(), durations: new Map() };
  }
}

/** Reads the names of removed nodes. */
export async function loadFormer() {
  if (!mayOperate.value) return;
  const { json } = await get('/__cluster__/members');
  former.value = json.former.map(({ name }) => name);
}

/**
 * Gives a command to the cluster, and shows what was done.
 * @param {'transfer' | 'promote' | 'demote' | 'remove' | 'forget'} action
 * @param {string} [name] of the node; without it, 'transfer' takes the best one
 */
export async function order(action, name) {
  const leader = status.value?.leader;
  const transfers = action === 'transfer';
  const path = transfers ? '/__cluster__/transfer' : `/__cluster__/members/${encodeURIComponent(name)}/${action}`;
  try {
    // All others can be repeated, because what is done already is not done again.
    const { json } = await request('POST', path, { body: transfers && name ? { to: name } : {}, once: transfers });
    say(json.done);
  } catch (error) {
    if (!transfers || (error.status && error.status !== 503)) say(error.message, { bad: true });
    else await tellLeader(leader);
  }
  loadFormer().catch(() => {});
}

/** Finds out what became of a handover whose answer was lost. */
async function tellLeader(before) {
  const { json } = await get('/__cluster__').catch(() => ({ json: status.value }));
  status.value = json;
  if (json.leader && json.leader !== before) say(text.leads(json.leader));
  else say(`${text.unclear} ${json.leader ? text.same(json.leader) : text.noLeader}`, { bad: true });
}

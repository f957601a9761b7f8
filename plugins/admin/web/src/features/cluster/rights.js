// Whether the user may see the cluster, and operate it. The sections for operators depend on it.
import { effect, signal } from '@preact/signals';
import { get } from '../../api/client.js';
import { session } from '../../api/session.js';

/** Whether the user may see the cluster. */
export const sees = signal(false);

/** Whether the user is one of quinto.cluster_principals. */
export const mayOperate = signal(false);

/** Whether there is no leader, or a node is not ready or has an alarm. */
export const troubled = signal(false);

const every = 15_000; // ms, for the mark at the section

/** Sets troubled from an answer of GET /__cluster__. */
export function checkHealth({ leader, members }) {
  troubled.value = !leader || members.some(({ ready, alarms }) => !ready || alarms?.length > 0);
}

const look = () => get('/__cluster__').then(({ json }) => checkHealth(json));

async function may(request) {
  try {
    await request;
    return true;
  } catch {
    return false;
  }
}

let asked = null;
effect(() => {
  const user = session.value?.user;
  if (!user || user === asked) return;
  asked = user;
  may(look()).then(async (seen) => {
    sees.value = seen;
    mayOperate.value = seen && (await may(get('/__cluster__/members')));
  });
});
setInterval(() => session.value && sees.value && !document.hidden && may(look()), every);

// Whether a bucket or a collection has the tab Webhooks.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { path } from '../../api/paths.js';
import { can } from '../../api/service.js';

/** Only people who can write an object can see its webhooks. */
export function useWebhooks(ids) {
  const [seen, setSeen] = useState(false);
  const on = can('webhooks');
  useEffect(() => {
    if (!on) return;
    get(`${path(...ids)}/webhooks`, { once: true }).then(
      () => setSeen(true),
      () => setSeen(false),
    );
  }, [on, ids.join('/')]);
  return seen;
}

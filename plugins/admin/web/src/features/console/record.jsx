// Requests about a record, ready to copy.
import { list, path } from '../../api/paths.js';
import { api as text } from '../../text.js';
import { Request } from './copyas.jsx';

export function Api({ ids, value, record }) {
  const at = path(...ids);
  const match = { 'If-Match': `"${record.last_modified}"` };
  const requests = [
    { label: text.read, method: 'GET', path: at },
    { label: text.replace, method: 'PUT', path: at, body: { data: value }, headers: match },
    { label: text.change, method: 'PATCH', path: at, body: { data: {} } },
    { label: text.remove, method: 'DELETE', path: at, headers: match },
    {
      label: text.since,
      method: 'GET',
      path: `${list('records', ...ids.slice(0, 2))}?_since=${record.last_modified}`,
    },
    { label: text.follow, method: 'GET', path: at, headers: { Accept: 'text/event-stream' }, stream: true },
  ];
  return (
    <div class="requests">
      {requests.map((request) => (
        <Request key={request.label} {...request} />
      ))}
    </div>
  );
}

// The requests about the file of a record.
import { base, get, ifMatch, ifNew, request } from '../../api/client.js';
import { same, stringify } from '../../api/json.js';
import { can, hello } from '../../api/service.js';
import { attachment as text, common } from '../../text.js';
import { ask } from '../../ui/dialog.jsx';

const tries = 3; // while others change other members of the record

/** Returns a link that needs no credentials, also for a private file. It works for some minutes. */
export async function linkTo({ location }) {
  const start = hello.value.capabilities.attachments.base_url;
  const parts = (location.startsWith(start) ? location.slice(start.length) : location).split('/');
  if (parts.includes('..')) throw new Error(text.missing); // it would lead to another endpoint
  const path = parts.map(encodeURIComponent).join('/');
  const { json } = await get(`/attachment-links/${path}`);
  return `${base}/attachments/${path}${new URL(json.url).search}`; // the page's policy allows no other host
}

/** Sends a file, and shows in the draft how far it is. */
async function send(draft, path, headers, file, data) {
  const body = new FormData();
  if (data) body.set('data', stringify(data));
  body.set('attachment', file);
  const stop = new AbortController();
  const onProgress = (part) =>
    (draft.sending.value = { name: file.name, part, stop: () => stop.abort(new Error(text.stopped)) });
  onProgress(0);
  try {
    await request('POST', `${path}/attachment`, { body, headers, signal: stop.signal, onProgress });
  } finally {
    draft.sending.value = null;
  }
}

/** A UUID. crypto.randomUUID is missing without HTTPS. */
const newId = () =>
  'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replace(/x/g, () =>
    (crypto.getRandomValues(new Uint8Array(1))[0] % 16).toString(16),
  );

/** Creates a record together with the file of its draft, and returns it. */
export async function createWithFile(draft, data) {
  const path = `${draft.path}/${encodeURIComponent(draft.id.value || newId())}`;
  await get('/buckets?_limit=1').catch(() => {}); // finds an expired login before the file is sent
  await send(draft, path, ifNew, draft.file.value, data);
  return (await get(path)).json;
}

/**
 * Replaces the file of a record, or removes it, and returns the record. It never harms a file that the user has not
 * seen.
 * @param {any} seen the member attachment as it was shown
 * @param {File | null} file
 */
export async function change(draft, seen, file) {
  for (let attempt = 1; ; attempt++) {
    const { data } = (await get(draft.path)).json;
    draft.follow(data);
    if (!same(data.attachment ?? null, seen ?? null)) throw new Error(text.changed);
    const headers = ifMatch(data.last_modified);
    try {
      await (file
        ? send(draft, draft.path, headers, file)
        : request('DELETE', `${draft.path}/attachment`, { headers }));
      return (await get(draft.path)).json;
    } catch (problem) {
      if (problem.status !== 412 || attempt === tries) throw problem;
    }
  }
}

/** Asks before records with so many files are deleted. */
export const mayLose = async (files) =>
  !files ||
  !can('attachments') ||
  ask({ title: text.loseTitle(files), text: text.lose, action: common.remove, danger: true });

// All requests to the server. A request is repeated if its answer was lost, a write is done only once,
// and if the login has expired, the user can sign in again without losing anything.
import { failed } from '../text.js';
import { parse, randomText, stringify } from './json.js';
import { session, signedIn } from './session.js';
import { answered, stale, wait } from './trouble.js';
import { upload } from './upload.js';

/** The path of the API, usually /v1. A proxy can put another path in front of it. */
export const base = new URL('..', location.href.replace(/[?#].*/, '')).pathname.replace(/\/$/, '');

/** The URL of the API, for requests that users copy. */
export const origin = location.origin + base;

const patience = 8;
const uploadPatience = 3; // each attempt sends the whole file
/** After these answers the same request can succeed later: no leader, too much load, or a full disk. */
const passing = [503, 507];
const probeEvery = 5000; // ms between attempts to find out whether there is a leader again
let probed = 0;

/**
 * An error answer of the server. The status is 0 if there was no answer. If a transaction failed, responses
 * has the answer to each part.
 */
export class ApiError extends Error {
  constructor(status, body, method, path) {
    super(body?.message || body?.error || (status ? failed.status(status) : failed.silent));
    Object.assign(this, {
      status,
      errno: body?.errno,
      details: body?.details,
      responses: body?.responses,
      method,
      path,
    });
  }
}

/**
 * @typedef {object} Options
 * @property {any} [body] is sent as JSON, unless it is a FormData
 * @property {(part: number) => void} [onProgress] is told how much of a FormData was sent
 * @property {Record<string, string>} [headers]
 * @property {AbortSignal} [signal]
 * @property {string} [authorization] used instead of the session's; '' sends none
 * @property {boolean} [once] do not try again
 * @property {boolean} [keepalive] send it even if the page is closed meanwhile
 * @property {boolean} [stream] returns the Response, for api/stream.js
 */

/**
 * @typedef {object} Answer
 * @property {any} json
 * @property {string | null} next the path of the next page
 * @property {number | null} total
 * @property {string | null} etag
 * @property {number} status
 * @property {string | null} revision of the service, which a stream can go on from
 * @property {string | null} cost how a list was read: 'scan read=5000'
 * @property {number} date the clock of the server, in ms
 */

/**
 * Sends a request, and repeats it until there is an answer.
 * @param {string} method
 * @param {string} path below /v1
 * @param {Options} [options]
 * @returns {Promise<Answer>}
 */
export async function request(method, path, options = {}) {
  const reads = method === 'GET' || method === 'HEAD';
  const headers = { Accept: 'application/json', ...options.headers };
  const form = options.body instanceof FormData;
  if (options.body !== undefined && !form) headers['Content-Type'] ??= 'application/json';
  if (!reads) headers['Idempotency-Key'] ??= randomText();
  const init = { method, headers, signal: options.signal, credentials: 'omit', cache: 'no-store' };
  if (options.keepalive) init.keepalive = true;
  if (options.body !== undefined) init.body = form ? options.body : stringify(options.body);
  if (reads) headers[level] ??= 'linearizable'; // also with quinto.anonymous_staleness_ms
  if (reads && stale.value !== null && Date.now() - probed < probeEvery) headers[level] = 'stale';

  for (let attempt = 1; ; attempt++) {
    if (options.authorization === undefined && !session.value) await signedIn(options.signal);
    const authorization = options.authorization ?? session.value.authorization;
    if (authorization) headers.Authorization = authorization;
    const response = await (form ? upload(base + path, init, options.onProgress) : send(base + path, init));
    if (response && !passing.includes(response.status)) {
      answered(response.headers);
      if (response.status === 401 && options.authorization === undefined) {
        await signedIn(options.signal, authorization);
        continue;
      }
      return options.stream && response.ok ? response : read(response, method, path);
    }
    if (options.once || attempt >= (form ? uploadPatience : patience)) return read(response, method, path);
    if (response?.status === 503 && reads && headers[level] !== 'stale') {
      headers[level] = 'stale'; // without a leader, this node can still answer from its own state
      if (Date.now() - probed >= probeEvery) setTimeout(() => get('/').catch(() => {}), probeEvery);
      probed = Date.now();
      continue;
    }
    await pause(response, attempt);
    options.signal?.throwIfAborted();
  }
}

const level = 'Quinto-Consistency';

async function send(url, init) {
  try {
    return await fetch(url, init);
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    return null;
  }
}

async function pause(response, attempt) {
  const seconds = Number(response?.headers.get('Retry-After')) || Math.min(2 ** (attempt - 1), 10);
  const body = response && parse((await response.text()) || 'null');
  await wait(seconds, body?.message ?? '');
}

/**
 * Sends a request as it is, once, and returns the answer as it is, whatever its status.
 * @param {string} method
 * @param {string} path
 * @param {{headers: Record<string, string>, body?: string}} request the session is used if there is no Authorization
 * @returns {Promise<{status: number, headers: [string, string][], text: string, took: number}>} took: ms
 */
export async function raw(method, path, { headers, body }) {
  const all = new Headers(headers);
  if (!all.has('Authorization')) all.set('Authorization', session.value.authorization);
  const begun = performance.now();
  const response = await send(base + path, { method, headers: all, body, credentials: 'omit', cache: 'no-store' });
  if (!response) throw new ApiError(0, null, method, path);
  const text = await response.text();
  return { status: response.status, headers: [...response.headers], text, took: performance.now() - begun };
}

async function read(response, method, path) {
  if (!response) throw new ApiError(0, null, method, path);
  const text = method === 'HEAD' ? '' : await response.text();
  let json = null;
  try {
    json = text ? parse(text) : null;
  } catch {
    throw new ApiError(response.status, { message: failed.noJson }, method, path);
  }
  if (!response.ok && response.status !== 304) throw new ApiError(response.status, json, method, path);
  const total = response.headers.get('Total-Objects');
  return {
    json,
    status: response.status,
    next: nextPage(response.headers.get('Next-Page')),
    total: total === null ? null : Number(total),
    etag: response.headers.get('ETag'),
    revision: response.headers.get('Quinto-Revision'),
    cost: response.headers.get('Quinto-Query'),
    date: Date.parse(response.headers.get('Date')),
  };
}

/** Returns the path of the next page, from the header Next-Page; null if there is none. */
export const nextPage = (header) => header?.replace(/^.*?\/v1(?=\/)/, '') ?? null;

export const get = (path, options) => request('GET', path, options);
export const head = (path, options) => request('HEAD', path, options);

export { ifMatch, ifNew } from './conditions.js';

/**
 * Sends several requests at once, in batches that the server accepts.
 * @param {{method?: string, path: string, body?: any, headers?: object}[]} requests
 * @returns {Promise<{status: number, body: any, headers: object, path: string}[]>} in the same order
 */
export async function batch(requests, options = {}) {
  const size = service.batch;
  const answers = [];
  for (let from = 0; from < requests.length; from += size) {
    const body = { requests: requests.slice(from, from + size), ...options.more };
    const { json } = await request('POST', '/batch', { ...options, body });
    answers.push(...json.responses);
  }
  return answers;
}

/** What the client has to know about the server. api/service.js sets it. */
export const service = { batch: 25 };

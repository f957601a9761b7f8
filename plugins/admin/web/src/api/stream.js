// Reads long answers while the server still sends them.
import { failed } from '../text.js';
import { ApiError, request } from './client.js';
import { Pieces } from './pieces.js';

/** Yields the text of an answer as it comes, and how much was read so far. */
async function* texts(path, options) {
  const response = await request('GET', path, { ...options, stream: true });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let bytes = 0;
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      bytes += value.length;
      yield { text: value, bytes };
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

const lost = (path) => new ApiError(0, { message: failed.cut }, 'GET', path);

/**
 * Yields an answer in parts, as they come. The caller has to stop at the last one: the end of the answer is
 * an error, because a lost connection looks the same.
 * @param {string} path below /v1
 * @param {string} separator between the parts
 * @param {{headers?: object, signal: AbortSignal}} options
 * @yields {{parts: string[], bytes: number}} the next parts, and how much was read so far
 */
export async function* stream(path, separator, options) {
  let rest = '';
  for await (const { text, bytes } of texts(path, options)) {
    const parts = (rest + text).split(separator);
    rest = parts.pop();
    yield { parts, bytes };
  }
  throw lost(path);
}

/**
 * Yields the objects of a list that the server sends in one answer.
 * @param {string} path below /v1
 * @param {AbortSignal} signal
 * @yields {{objects: any[], bytes: number}} some at a time, and how much was read so far
 */
export async function* objects(path, signal) {
  const pieces = new Pieces();
  for await (const { text, bytes } of texts(path, { signal })) yield { objects: pieces.add(text), bytes };
  if (!pieces.whole) throw lost(path);
}

/**
 * Like fetch, which cannot tell how much of a body it has sent. Returns null if there is no answer.
 * @param {(part: number) => void} onProgress gets 0 to 1
 * @returns {Promise<Response | null>}
 */
export const upload = (url, { method, headers, body, signal }, onProgress) =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = new XMLHttpRequest();
    request.open(method, url);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded, total }) => onProgress(loaded / total);
    request.onload = () => {
      const fields = [...request.getAllResponseHeaders().matchAll(/^(.+?): (.*)/gm)].map((found) => found.slice(1));
      resolve(new Response(request.responseText || null, { status: request.status, headers: fields }));
    };
    request.onerror = () => resolve(null);
    request.onabort = () => reject(signal?.reason);
    signal?.addEventListener('abort', () => request.abort());
    request.send(body);
  });

// tus-js-client, unmodified: one client stops in the middle of a file, and another goes on.
// node tus.cjs URL USER:PASSWORD BUCKET
const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const tus = require("tus-js-client");

const [url, user, bucket] = process.argv.slice(2);
const headers = { Authorization: `Basic ${btoa(user)}` };
const collection = `${url}/buckets/${bucket}/collections/films`;
const attachment = `${collection}/records/r/attachment`;
const file = randomBytes(6 << 20); // more than other bodies may have, in quinto and in nginx
const chunkSize = 100_000;

async function ask(to, options) {
  const answer = await fetch(to, { headers, ...options });
  assert(answer.ok, `${to}: ${answer.status}`);
  return answer;
}

// Resolves to the URL of the upload, when it is complete or has stopAt bytes.
function send(options, stopAt) {
  return new Promise((resolve, onError) => {
    const upload = new tus.Upload(file, {
      headers,
      metadata: { filename: "été.txt", filetype: "text/plain" },
      onError,
      onSuccess: () => resolve(upload.url),
      onChunkComplete: (_, arrived) => arrived >= stopAt && upload.abort().then(() => resolve(upload.url)),
      ...options,
    });
    upload.start();
  });
}

async function attach(...part) {
  const body = new FormData();
  body.set(...part);
  const { location, filename, hash } = await (await ask(attachment, { method: "POST", body })).json();
  assert.equal(filename, "été.txt");
  const back = await ask((await (await ask(`${url}/attachment-links/${location}`)).json()).url);
  assert.equal(back.headers.get("ETag"), `"${hash}"`);
  assert(file.equals(Buffer.from(await back.arrayBuffer())), "other bytes came back");
}

async function main() {
  await ask(collection, { method: "PUT" });
  const begin = { endpoint: `${attachment}/uploads`, chunkSize };
  await tus.Upload.terminate(await send({ ...begin, overridePatchMethod: true }, chunkSize), { headers });
  const uploadUrl = await send(begin, 3 * chunkSize);
  const offsets = [];
  await send({ uploadUrl, onBeforeRequest: (request) => offsets.push(request.getHeader("Upload-Offset")) });
  assert.equal(Number(offsets.find(Boolean)), 3 * chunkSize);
  await attach("upload", uploadUrl);
  await attach("attachment", new Blob([file]), "été.txt");
}

main();

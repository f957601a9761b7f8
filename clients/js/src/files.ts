// The entry `quinto/files`: the files of records. The server needs `kinto_attachment`.
import { cryptFile, WAITING } from "./attachments.js";
import { type Attachment, type Cipher, type List, type Quinto, Refused } from "./index.js";

export type { Attachment };

/** An encrypted list needs its keys. */
export interface FileOptions {
  keys?: Cipher;
}

type WithFile = { attachment: Attachment };

/** Waits for the answer to the last edit of the file of the list's only record. */
function answered(list: List<WithFile>, id: string, earlier: Set<string>) {
  let stop!: () => void;
  return new Promise<Attachment>((resolve, reject) => {
    stop = list.subscribe(() => {
      const { state, pending, records, unsent } = list;
      const [record] = records;
      const refused = unsent.find(
        (edit) => edit.id === id && !earlier.has(edit.key) && edit.data?.attachment !== undefined,
      );
      const status = state === "offline" ? 0 : 401;
      if (refused) reject(refused.error);
      else if (state === "loading") return;
      else if (!pending || (record && !record.pending)) resolve(record?.attachment);
      else if (state === "offline" || state === "signed-out") {
        reject(new Refused(status, { message: "Not sent yet: the edit waits in the queue" }));
      }
    });
  }).finally(stop);
}

async function change(q: Quinto, path: string, id: string, { keys }: FileOptions, file?: File) {
  const list = q.list<WithFile>(path, { where: { id }, keys });
  const earlier = new Set((await q.unsent()).map(({ key }) => key));
  await (file ? list.attach(id, file) : list.detach(id));
  return answered(list, id, earlier);
}

/**
 * Does `list.attach`, and waits until the server has the file. If no node answers, it rejects with
 * status 0, and the file goes on waiting in the queue. If the server refuses the file, it rejects
 * with that error, and the edit is in `unsent`.
 */
export const attach = (
  q: Quinto,
  path: string,
  id: string,
  file: File,
  options: FileOptions = {},
) => change(q, path, id, options, file ?? {});

/** Does `list.detach`, and waits as `attach` does. */
export async function detach(q: Quinto, path: string, id: string, options: FileOptions = {}) {
  await change(q, path, id, options);
}

const roots = new WeakMap<Quinto, any>();

async function signedLink(q: Quinto, location: string) {
  if (location.includes("://")) {
    if (!roots.has(q)) roots.set(q, await q.request("GET", "/"));
    location = location.replace(roots.get(q).capabilities.attachments.base_url, "");
  }
  // Whoever may write the record chooses the location. It must not lead to another endpoint.
  const parts = location.split("/").filter((part) => part && part !== "..");
  const link = `/attachment-links/${parts.map(encodeURIComponent).join("/")}`;
  const { url } = await q.request<{ url: string }>("GET", link);
  // Behind a proxy, a node may not know the address by which this device reaches it.
  return q.internal.node() + url.slice(url.indexOf("/v1/attachments/") + "/v1".length);
}

async function download(q: Quinto, location: string) {
  const url = await signedLink(q, location);
  const response = await q.internal.fetch(url).catch(() => Promise.reject(new Refused(0)));
  if (!response.ok) throw new Refused(response.status);
  return response.arrayBuffer().catch(() => Promise.reject(new Refused(0)));
}

/**
 * Returns a file, decrypted if need be. It rejects with 404 if the file was waiting and has been
 * sent since: the record has its new location then.
 */
export async function readFile(q: Quinto, attachment: Attachment): Promise<File> {
  const { location, key, filename, mimetype } = attachment;
  const waits = location.startsWith(WAITING);
  const stored = await (waits ? q.internal.file(location) : download(q, location));
  if (!stored) throw new Refused(404, { message: "The file is no longer in the queue" });
  const bytes = key ? await cryptFile("decrypt", key, stored) : stored;
  return new File([bytes], filename, { type: mimetype });
}

/** The types that a browser shows without running scripts. The server has the same rule. */
const HARMLESS = /^(image\/(png|jpeg|gif|webp)|(audio|video)\/[\w.-]+|text\/plain)$/;

/**
 * Returns an address for `<img>` or a link. It works for ten minutes, for everybody who has it. A
 * file that waits or is encrypted gets a `blob:` address: give that to `URL.revokeObjectURL` later.
 */
export async function fileURL(q: Quinto, attachment: Attachment): Promise<string> {
  const { location, key, mimetype } = attachment;
  if (!key && !location.startsWith(WAITING)) return signedLink(q, location);
  // A blob has the origin of the page, so HTML or SVG from another member could act as the user.
  const type = HARMLESS.test(mimetype) ? mimetype : "application/octet-stream";
  return URL.createObjectURL(new Blob([await readFile(q, attachment)], { type }));
}

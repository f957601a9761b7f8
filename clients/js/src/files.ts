// The entry `quinto/files`: a file for a record. It needs the network, and `kinto_attachment`.
import { recordURI } from "./disk.js";
import { type Quinto, Refused } from "./index.js";

/** The field `attachment` of a record. `size` is in bytes. */
export interface Attachment {
  filename: string;
  location: string;
  hash: string;
  mimetype: string;
  size: number;
}

const endpoint = (q: Quinto, path: string, id: string) =>
  `${recordURI({ uri: q.uri(path), id })}/attachment`;

/** Waits until a new record has reached the server. Else the file would create it first. */
async function created(q: Quinto, path: string, id: string) {
  const list = q.list(path, { where: { id } });
  let stop!: () => void;
  await new Promise<void>((resolve, reject) => {
    stop = list.subscribe(() => {
      const [record] = list.records;
      const unsent = list.unsent.find((edit) => edit.id === id);
      if (list.state === "loading") return;
      if (!record || record.last_modified) resolve();
      else if (unsent) reject(unsent.error);
      else if (list.state === "signed-out") reject(new Refused(401));
      else if (!navigator.onLine) reject(new Refused(0, { message: "Files need the network" }));
    });
  }).finally(stop);
}

/** Attaches a file to a record, in place of an earlier one. Files are never encrypted. */
export async function attach(q: Quinto, path: string, id: string, file: File): Promise<Attachment> {
  await created(q, path, id);
  const form = new FormData();
  form.set("attachment", file);
  return q.request("POST", endpoint(q, path, id), form);
}

/** Removes the file of a record. */
export async function detach(q: Quinto, path: string, id: string): Promise<void> {
  await q.request("DELETE", endpoint(q, path, id));
}

const roots = new WeakMap<Quinto, any>();

/** Returns an address for `<img>` or a link. It works for ten minutes, for everybody who has it. */
export async function fileURL(q: Quinto, { location }: Attachment): Promise<string> {
  if (location.includes("://")) {
    if (!roots.has(q)) roots.set(q, await q.request("GET", "/"));
    location = location.replace(roots.get(q).capabilities.attachments.base_url, "");
  }
  // Whoever may write the record chooses the location. It must not lead to another endpoint.
  const parts = location.split("/").filter((part) => part && part !== "..");
  const link = `/attachment-links/${parts.map(encodeURIComponent).join("/")}`;
  return (await q.request<{ url: string }>("GET", link)).url;
}

// Records of encrypted lists. Without keys, each function leaves things as they are.
import type { Edit } from "./edits.js";
import { recordOf } from "./queue.js";
import type { Cipher } from "./types.js";
import { content, type Fields, json } from "./values.js";

type Place = Pick<Edit, "uri" | "id">;

/** Returns the fields to store for those of the application. */
export const seal = async (place: Place, data: Fields, keys?: Cipher): Promise<Fields> =>
  keys ? keys.seal(recordOf(place), data) : data;

/** Reverses `seal`. For a row, the result has neither `id` nor `last_modified`. */
export async function open(place: Place, stored: Fields, keys?: Cipher): Promise<Fields> {
  const fields = keys ? await keys.open(recordOf(place), stored) : stored;
  // The server cannot check what another member has sealed. An edit was checked when it was made.
  return content(keys && stored.id ? json(fields, "The record") : fields);
}

/** Returns an edit with its `data` decrypted. */
export const openEdit = async (edit: Edit, keys?: Cipher): Promise<Edit> =>
  edit.data && edit.sealed ? { ...edit, data: await open(edit, edit.data, keys) } : edit;

/** Returns a row as the application sees it. */
export async function openRow(place: Place, row: Fields, keys?: Cipher): Promise<Fields> {
  if (!keys) return row;
  const fields = await open(place, row, keys);
  if (fields.attachment?.key) {
    // Only the server knows where the file is, and whether it is still there.
    const { location, hash } = row.attachment ?? {};
    fields.attachment = location ? { ...fields.attachment, location, hash } : null;
  }
  return { ...fields, id: row.id, last_modified: row.last_modified };
}

// Files on their way through the queue.
import type { Attachment } from "./types.js";
import { randomHex } from "./values.js";

/** How the `location` of a file begins while the file waits. Its name in the store follows. */
export const WAITING = "waiting:";
/** The name under which the server has each encrypted file. */
export const SEALED_FILE = "encrypted.bin";

/** Returns the field `attachment` for a file that waits. */
export const attachmentOf = ({ name, type, size }: File, sealed: boolean): Attachment => ({
  filename: name,
  mimetype: type || "application/octet-stream",
  size,
  location: WAITING + randomHex(),
  ...(sealed && { key: randomHex(32) }),
});

/**
 * Encrypts or decrypts a file with AES-256-GCM. `key` has 64 hexadecimal digits. It is random and
 * encrypts only this file, so the nonce can be zero, and new keys of the list need no new file.
 */
export async function cryptFile(way: "encrypt" | "decrypt", key: string, bytes: BufferSource) {
  const raw = Uint8Array.from(key.match(/../g)!, (digits) => parseInt(digits, 16));
  const aes = await crypto.subtle.importKey("raw", raw, "AES-GCM", false, [way]);
  const algorithm = { name: "AES-GCM", iv: new Uint8Array(12) };
  return new Uint8Array(await crypto.subtle[way](algorithm, aes, bytes));
}

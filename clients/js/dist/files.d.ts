import { type Attachment, type Cipher, type Quinto } from "./index.js";
export type { Attachment };
/** An encrypted list needs its keys. */
export interface FileOptions {
    keys?: Cipher;
}
/**
 * Does `list.attach`, and waits until the server has the file. If no node answers, it rejects with
 * status 0, and the file goes on waiting in the queue. If the server refuses the file, it rejects
 * with that error, and the edit is in `unsent`.
 */
export declare const attach: (q: Quinto, path: string, id: string, file: File, options?: FileOptions) => Promise<Attachment>;
/** Does `list.detach`, and waits as `attach` does. */
export declare function detach(q: Quinto, path: string, id: string, options?: FileOptions): Promise<void>;
/**
 * Returns a file, decrypted if need be. It rejects with 404 if the file was waiting and has been
 * sent since: the record has its new location then.
 */
export declare function readFile(q: Quinto, attachment: Attachment): Promise<File>;
/**
 * Returns an address for `<img>` or a link. It works for ten minutes, for everybody who has it. A
 * file that waits or is encrypted gets a `blob:` address: give that to `URL.revokeObjectURL` later.
 */
export declare function fileURL(q: Quinto, attachment: Attachment): Promise<string>;

import { type Quinto } from "./index.js";
/** The field `attachment` of a record. `size` is in bytes. */
export interface Attachment {
    filename: string;
    location: string;
    hash: string;
    mimetype: string;
    size: number;
}
/** Attaches a file to a record, in place of an earlier one. Files are never encrypted. */
export declare function attach(q: Quinto, path: string, id: string, file: File): Promise<Attachment>;
/** Removes the file of a record. */
export declare function detach(q: Quinto, path: string, id: string): Promise<void>;
/** Returns an address for `<img>` or a link. It works for ten minutes, for everybody who has it. */
export declare function fileURL(q: Quinto, { location }: Attachment): Promise<string>;

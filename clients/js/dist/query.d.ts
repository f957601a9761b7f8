import type { Patch, Quinto, Row } from "./types.js";
import { type Where } from "./where.js";
/** What `query` asks for. */
export interface Query<T> {
    where?: Where<T>;
    /**
     * Fields, with "-" for descending order: "-price,title" or ["-price", "title"]. By default the
     * best match of `search` comes first, and otherwise the record that was changed last.
     */
    sort?: string | readonly string[];
    /** The length of a page. By default, and at most, it is the server's longest: 10,000. */
    limit?: number;
    /** Words that a record must have. "" is no search. The collection needs a text index (400). */
    search?: string;
}
/** Some of the records that a query finds. */
export interface Page<T> {
    data: Row<T>[];
    /** How many records all pages had when the first one was read. */
    total: number;
    /** Asks for the page after this one. The last page has no `next`. */
    next?: () => Promise<Page<T>>;
}
/**
 * A part of a transaction. `path` names a list. `create` fails with 412 if the id is taken. The
 * others fail with 404 if there is no such record, and with 412 if `ifUnmodified` is not its
 * `last_modified`.
 */
export type Write = {
    op: "create";
    path: string;
    id?: string;
    data: object;
} | {
    op: "update";
    path: string;
    id: string;
    data: Patch<object>;
    ifUnmodified?: number;
} | {
    op: "remove";
    path: string;
    id: string;
    ifUnmodified?: number;
};
/** What this file needs of a tab. */
interface Caller {
    /** Sends a request as the user, until a node answers. Rejects with `Refused`. */
    call(method: string, path: string, body?: unknown, headers?: Record<string, string>): Promise<{
        status: number;
        body: any;
        headers: Headers;
    }>;
    /** Returns the URI of a path. It calls the user's own bucket "default", which creates its lists. */
    uri(path: string): string;
    ready: Promise<void>;
}
/** Returns `query` and `transaction`. */
export declare function queries(tab: Caller): Pick<Quinto, "query" | "transaction">;
export {};

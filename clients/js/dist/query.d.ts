import type { Tab } from "./tab.js";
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
/** Returns `query` and `transaction`. */
export declare function queries(tab: Tab): Pick<Quinto, "query" | "transaction">;

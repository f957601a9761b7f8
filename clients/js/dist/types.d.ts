import type { Locks, Storage } from "./platform.js";
import type { Refused } from "./refused.js";
import type { Where } from "./where.js";
/** The options of `connect`. */
export interface Options {
    /** Names the local copy. By default it is the first address. */
    name?: string;
    /** Where the local copy is kept. By default that is IndexedDB, or without it memory. */
    storage?: Storage;
    /** Must be shared by all who share the storage. By default Web Locks, or without them memory. */
    locks?: Locks;
    /** Sends all requests, instead of the global function. */
    fetch?: typeof fetch;
    /** The ways to hear of changes, in the order in which they are tried. By default all three. */
    transports?: Transport[];
}
/** A WebSocket, Server-Sent Events, or long polling. */
export type Transport = "websocket" | "events" | "polling";
/**
 * How a list stands.
 * - `loading`: the local copy is being read.
 * - `cached`: it shows the local copy. It is still catching up, or nobody has subscribed.
 * - `live`: it has what the server has, and changes arrive as they happen.
 * - `offline`: no node answers, and edits wait. With an `error`, the storage does not answer.
 * - `refused`: the user may not read it, or it does not exist.
 * - `signed-out`: it needs a sign-in. Edits wait.
 * - `storage-full`: the device has no room for it.
 */
export type State = "loading" | "cached" | "live" | "offline" | "refused" | "signed-out" | "storage-full";
/**
 * What somebody may do. "edit" is for a list: read, create, change and remove its records. "write"
 * also allows sharing it, changing its rules and deleting it.
 */
export type Right = "read" | "edit" | "write";
/** A record. It is `pending` while it has edits that the server has not accepted. */
export type Row<T> = T & {
    id: string;
    last_modified?: number;
    pending?: true;
};
/** Fields to change, as in RFC 7396: `null` removes a field, and objects are merged. */
export type Patch<T> = {
    [Field in keyof T]?: T[Field] | Patch<T[Field]> | null;
};
/** Who is signed in. */
export interface User {
    /** The principal, such as `account:alice`. */
    id: string;
    name: string;
    email?: string;
    /** The id of the user's own bucket. Others know the list "tasks" as `${bucket}/tasks`. */
    bucket: string;
}
/** A right on a list. */
export interface Share {
    path: string;
    right: Right;
}
/** A signed-in browser, or an API key. Times are milliseconds since 1970. */
export interface Session {
    id: string;
    name: string;
    agent: string;
    renewed: number;
    until: number;
    current: boolean;
}
/** An edit that was refused, with later ones that depend on it. It stays until the user decides. */
export interface Unsent<T> {
    /** Is different for each. A record can have several, for different fields. */
    key: string;
    /** The function of the list that has made it. */
    kind: "create" | "update" | "add" | "remove" | "attach" | "detach";
    /** The URI of the list. */
    path: string;
    /** The id of the record. */
    id: string;
    /**
     * The fields as they were given; `null` for a removal; `{}` if the keys to read them are locked.
     */
    data: Partial<T> | null;
    error: Refused;
    /** Sends it again. After a conflict (412) this overwrites the version that `error` shows. */
    retry(): Promise<void>;
    /** Forgets it. With `field`, it forgets only that field, and sends the others again. */
    discard(field?: (keyof T & string) | `${keyof T & string}.${string}`): Promise<void>;
}
/** The field `attachment` of a record. `size` is in bytes. */
export interface Attachment {
    filename: string;
    mimetype: string;
    size: number;
    /** For `fileURL`. */
    location: string;
    /** The SHA-256 of what the server has. It is missing while the file waits. */
    hash?: string;
    /** In an encrypted list, the key of this file. */
    key?: string;
}
/**
 * Encrypts the records of a list; `quinto/crypto` makes one. `uri` is that of the record, with the
 * real id of its bucket. `seal` and `open` must work offline: the local copy and the waiting edits
 * are stored sealed, too.
 */
export interface Cipher {
    /**
     * Returns the fields to store for `data`, which has neither `id` nor `last_modified`. Encode it
     * with `JSON.stringify`: a name in a waiting edit can be half a character, which UTF-8 lacks.
     */
    seal(uri: string, data: object): Promise<object>;
    /** Reverses `seal`. If it rejects, the record is hidden until it or the list's state changes. */
    open(uri: string, stored: object): Promise<object>;
    /**
     * Makes sure, by an answer of the last seconds, that `seal` has the newest key, and returns a
     * name that no other key has. It is called before anything is sent. If it rejects with status 0,
     * 401, 429 or 5xx, the edits wait. Other errors refuse them.
     */
    refresh?(): Promise<string>;
}
/** The options of a list. */
export interface ListOptions<T> {
    /** Only records that match. The server filters, unless the list is encrypted. */
    where?: Where<T>;
    /** Encrypts the records. */
    keys?: Cipher;
}
/**
 * The records of a collection. An edit shows at once, is on this device's disk when its promise
 * resolves, and is sent when a node answers, in the order of all edits of the device. It rejects
 * if nobody has signed in (401), an id or a value is not valid (400), or the device is full (507).
 * The functions need no `this`.
 */
export interface List<T> {
    /** Sorted by id, which is the order of creation unless you choose ids. Each is frozen. */
    readonly records: readonly Row<T>[];
    readonly state: State;
    /** Why the state is `refused` or `storage-full`, or that the storage cannot be read. */
    readonly error: Refused | undefined;
    /** How many records of the collection have edits on their way. `unsent` ones do not count. */
    readonly pending: number;
    readonly unsent: readonly Unsent<T>[];
    /**
     * Calls `changed` at once and after changes. Returns a function that ends this. A list follows
     * the server only while it has a subscriber.
     */
    subscribe(changed: () => void): () => void;
    /** Adds a record and returns its id. If the id is taken, it becomes `unsent` with 412. */
    create(data: T, id?: string): Promise<string>;
    /**
     * Changes only these fields. `ifUnmodified` is a `last_modified`: if anybody but this device has
     * written the record since, the edit becomes `unsent` with 412.
     */
    update(id: string, fields: Patch<T>, options?: {
        ifUnmodified?: number;
    }): Promise<void>;
    /**
     * Adds to numbers. The server computes the sums, so the additions of all devices count, each
     * once. It cannot do that in an encrypted list (400).
     */
    add(id: string, amounts: {
        [Field in keyof T]?: T[Field] & number;
    }): Promise<void>;
    remove(id: string): Promise<void>;
    /** Gives a record a file, in place of an earlier one. The server needs `kinto_attachment`. */
    attach(id: string, file: File): Promise<void>;
    /** Removes the file of a record. */
    detach(id: string): Promise<void>;
    /**
     * Calls `found` with the records that the server lost when it was restored from a backup. Each is
     * offered for 30 days, or until `create(record, record.id)` puts it back, or `remove` is called.
     */
    onRestored(found: (lost: Row<T>[]) => void): () => void;
}
/** What `query` asks for. */
export interface Query<T> {
    where?: Where<T>;
    /**
     * Fields, with "-" for descending order: "-price,title" or ["-price", "title"]. By default the
     * best match of `search` comes first, and otherwise the record that was changed last.
     */
    sort?: string | readonly string[];
    /** The length of a page. By default, with 0, and at most, it is the server's longest: 10,000. */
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
/** The type of the records at a path: `T` if it is given, or else that in the model. */
export type RecordAt<Model, Path, T = never> = NoInfer<[
    T
] extends [never] ? OrAny<InModel<Model, Path>> : T>;
type InModel<Model, Path> = {
    [Id in keyof Model & string]: Path extends Id | `${string}/${Id}` ? Model[Id] : never;
}[keyof Model & string];
type OrAny<T> = [T] extends [never] ? Record<string, any> : T;
/**
 * A connection to a service. All tabs of a site share its user and its data. Promises reject with
 * `Refused`. A path is "tasks" for a list of one's own, "family/tasks" for one in any bucket, or a
 * URI such as "/buckets/family".
 */
export interface Quinto<Model = {}> {
    /** `null` before `ready`, after signing out, and when the session has ended. */
    readonly user: User | null;
    /** The token of the session, for other libraries: `Authorization: Bearer ${token}`. */
    readonly token: string | undefined;
    /** Resolves when the stored session has been read. It needs no network. */
    readonly ready: Promise<void>;
    /** The addresses of all known nodes. Each ends with `/v1`. */
    readonly nodes: readonly string[];
    /** Calls `changed` at once and when the user changes. Returns a function that ends this. */
    subscribe(changed: () => void): () => void;
    /** Creates an account and signs in. `null`: the address must be confirmed first. 412: taken. */
    signUp(name: string, password: string, email?: string): Promise<User | null>;
    /**
     * 401: the name or the password is wrong. If its `details.needs` is "code", they are right, but
     * the account needs a one-time code or a recovery code too.
     */
    signIn(name: string, password: string, code?: string): Promise<User>;
    /** Signs in with the token of an OpenID provider or of a session, or with an API key. */
    signInWithToken(token: string, scheme?: string): Promise<User>;
    /**
     * Sends the browser to a provider of the server, such as "google". It comes back to this page with
     * a hash for `finish`. With `link`, the provider will sign in to the user's account from then on.
     * With `sudo`, the session lasts ten minutes, and its token is a proof for `quinto/account`.
     */
    signInWith(provider: string, options?: {
        link?: boolean;
        sudo?: boolean;
    }): Promise<void>;
    /** Ends the session and deletes the local copy. 409 while edits wait, unless `discard`. */
    signOut(options?: {
        everywhere?: boolean;
        discard?: boolean;
    }): Promise<void>;
    /** Asks for a mail with a link for `finish`. */
    resetPassword(name: string): Promise<void>;
    /**
     * Uses the `location.hash` of a link; `null` if it is not one of quinto's. Call it from a button,
     * because mail scanners open links. A reset needs the new password, and signs in. To confirm an
     * address, the user must be signed in, or give the password, which then signs in.
     *
     * After `signInWith` it needs no button. A link needs the password. If a 401 has `details.needs`
     * "code", call it again with the one-time code in place of the password.
     */
    finish(hash: string, password?: string): Promise<"validated" | "reset" | "invited" | "signed-in" | "linked" | null>;
    sessions(): Promise<Session[]>;
    endSession(id: string): Promise<void>;
    /**
     * Returns a token for a program, which is good only for `grants`. Later than ten minutes after
     * signing in, it needs the password (403).
     */
    apiKey(name: string, grants: {
        path: string;
        right: "read" | "write";
    }[], until?: Date, password?: Password): Promise<string>;
    /** Finds somebody by the exact name, or by an address that its owner has made findable. */
    find(nameOrAddress: string): Promise<{
        id: string;
        name: string;
    } | null>;
    /** Gives a right to a name, an address or a principal; `null` takes it away. 404: not found. */
    share(path: string, who: string, right: Right | null): Promise<void>;
    /** Invites somebody by mail. Without an address, it returns a link. "member" is for a group. */
    invite(path: string, right: Right | "member", email?: string): Promise<string | null>;
    /** The lists outside the user's own bucket on which the user was given a right. */
    shared(): Promise<Share[]>;
    /**
     * Returns a list: the same object for the same path, `where` and `keys`. With `null` it is empty,
     * stays `loading` and follows nothing. It throws if the path or `where` is not valid (400).
     */
    list<T extends object = never, Path extends string = string>(path: Path | null, options?: ListOptions<RecordAt<Model, Path, T>>): List<RecordAt<Model, Path, T>>;
    /** Returns the refused edits of all lists, also of those that are closed or were taken away. */
    unsent(): Promise<Unsent<Record<string, any>>[]>;
    /** Asks the server for a page of records. It needs the network, and shows no waiting edits. */
    query<T extends object = never, Path extends string = string>(path: Path, query?: Query<RecordAt<Model, Path, T>>): Promise<Page<RecordAt<Model, Path, T>>>;
    /**
     * Does all writes or none, and returns the records. It needs the network. It is sent when the
     * earlier edits of this device are answered, and lists show its writes when it resolves. If a
     * write fails, the error is its error, and `part` is its index.
     */
    transaction(writes: Write[]): Promise<Row<Record<string, any>>[]>;
    /** Returns the URI of a path, such as "/buckets/family/collections/tasks". */
    uri(path: string): string;
    /**
     * Sends a request as the user, and returns the body of the answer. `path` is what follows `/v1`,
     * and `body` is JSON or a `FormData`. It tries several nodes, and a write is done at most once.
     */
    request<T = unknown>(method: string, path: string, body?: unknown, headers?: Record<string, string>): Promise<T>;
    /** Stops all work of this tab. Waiting edits stay on the disk. */
    close(): void;
    /** For the other entries of this package. It can change with any release. */
    readonly internal: Internal;
}
/** What the other entries of this package need of the core. */
export interface Internal {
    /** Returns the JSON value that `keep` has stored under a name, or `undefined`. */
    recall(name: string): Promise<any>;
    /** Stores a JSON value on the device. It stays after signing out. `undefined` deletes it. */
    keep(name: string, value: unknown): Promise<void>;
    /** Runs `work` while no other tab runs work of this name. */
    lock<T>(name: string, work: () => Promise<T>): Promise<T>;
    /**
     * Names a function that finds the keys for the URI of a list, until the user changes. The queue
     * then sends the edits of lists that are not open. Call it again when keys have changed: lists
     * then try the records that they could not read.
     */
    useKeys(find: (uri: string) => Promise<Cipher>): void;
    /** Until the user signs out, no tab then stores or sends plain values for the list at `uri`. */
    markEncrypted(uri: string): Promise<void>;
    /** Returns the bytes of a file that waits in the queue, by its `location`. */
    file(location: string): Promise<Uint8Array<ArrayBuffer> | undefined>;
    /** Returns a text that changes with the user and by `signOut`, but not when a session ends. */
    visit(): string;
    /** Returns the address of the node that gets the next request. */
    node(): string;
    /** The function that sends requests. */
    fetch: typeof fetch;
    /** Ends all pauses and connects again, as the browser's event `online` does. */
    reconnect(): void;
}
/** The password. An account with one-time codes needs one of them too, or a recovery code. */
export type Password = string | {
    password: string;
    code?: string;
};
export {};

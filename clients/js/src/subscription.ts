// What the events of one stream do to the local copy.
import type { Edit } from "./edits.js";
import { editsOf } from "./queue.js";
import { Replica } from "./replica.js";
import type { Transaction } from "./store.js";
import type { Event } from "./transports.js";
import type { State } from "./types.js";
import type { Fields } from "./values.js";
import type { Filter } from "./where.js";

/** How a stream stands, with the error as the server sends it. */
export type SyncState = [State, status?: number, body?: Fields];

/** A stream that some tab wants. */
export interface Subscription {
  uri: string;
  filter: Filter;
  /** Its number on the connection, while it is asked for. */
  n?: number;
  /** The resume point with which it was asked for. */
  from?: string;
  /** `Collection.setBacks` at that time. */
  setBacks?: number;
  /** Is new each time that it is asked for: see `Stream.writer`. */
  writer: string;
  /** Whether its first event has come. Heartbeats count only then. */
  started?: boolean;
  /** Its connection has failed, so what is left in the inbox says nothing about the present. */
  broken?: boolean;
  /** Events that have not been stored yet. */
  inbox: Event[];
  syncState?: SyncState;
  failures: number;
  /** When it may be asked for again, by `performance.now`. */
  notBefore: number;
}

export const nameOf = (uri: string, query: string) => `${uri}/records?${query}`;

/**
 * Stores events together with their resume point. Returns false if they no longer fit the local
 * copy, because another tab or a restore has changed it; the stream then has to begin again.
 * `followed` says whether a stream of that name is in use.
 */
export function store(
  tx: Transaction,
  { uri, filter, from, setBacks, writer, syncState }: Subscription,
  events: Event[],
  followed: (name: string) => boolean,
) {
  const replica = new Replica(tx, uri);
  const { query } = filter;
  let fits = true;
  for (const { event, id, data } of events) {
    if (event === "refused" || event === "end") break;
    if (event === "start" || event === "reset") {
      replica.enter(data.history, data.reason === "unknown" && { setBacks });
      const known = replica.streamFor(query);
      if (!data.resumed) replica.beginSnapshot(query, writer, (q) => followed(nameOf(uri, q)));
      else if (known && known.id === from) known.writer = writer;
    }
    const stream = replica.streamFor(query);
    if (!(fits = stream?.writer === writer)) break;
    const claim = stream!.next ?? stream!.claim;
    if (event === "snapshot" || event === "change") apply(replica, query, claim, data);
    if (!id || event === "start") continue;
    const completes = event === "ready" && (stream!.next || syncState?.[0] !== "live");
    if (event === "ready") Object.assign(stream!, { claim, next: undefined });
    stream!.id = id;
    if (!stream!.next) stream!.revision = parseInt(id);
    if (completes) replica.sweep(stream!, filter, editedIn(tx, uri));
  }
  replica.save();
  return fits;
}

function apply(replica: Replica, query: string, claim: number, change: Fields) {
  const { action, revision, data: row, resource_name } = change;
  if (resource_name !== "record") return;
  if (action !== "delete" && action !== "leave") replica.put(row.id, { row, revision }, claim);
  else replica.leave(replica.streamFor(query)!, row.id, revision, action === "delete");
}

function editedIn(tx: Transaction, uri: string) {
  const edits = [...tx.table<Edit>(editsOf(tx.head)).stored.values()];
  return new Set(edits.filter((edit) => edit.uri === uri).map(({ id }) => id));
}

// The entry `quinto/kinto`: keeps kinto.js 17 from losing edits. It replaces some private methods,
// because only there can a record be checked and written in one transaction.
import { ignore, serial } from "./tasks.js";
import type { Quinto } from "./types.js";
import { isObject } from "./values.js";

/** A collection of kinto.js. */
export interface KintoCollection {
  readonly bucket: string;
  readonly name: string;
  sync(options?: any): Promise<unknown>;
}

/**
 * A local record has two more fields. `_base` is the server's version that its edits began with.
 * `_own` has two times, between which only this device has changed it.
 */
type Local = Record<string, any>;

/** How often one `sync` starts over after it has merged conflicts. */
const ROUNDS = 10;
/** The pause after an automatic sync has failed, in ms. */
const RETRY = 5000;

const text = (value: unknown) =>
  JSON.stringify(value, (_, part) =>
    isObject(part)
      ? Object.fromEntries(
          Object.keys(part)
            .sort()
            .map((k) => [k, part[k]]),
        )
      : part,
  );
const same = (a: unknown, b: unknown) => text(a) === text(b);

/** The earliest `last_modified` since which nobody else has changed a record. */
const ownSince = ({ _own, last_modified }: Local) =>
  _own && _own[1] === last_modified ? _own[0] : last_modified;

/** Notes at each edit of the application what the record was before. */
function rememberBases(c: any, edited: () => void) {
  const execute = c.execute.bind(c);
  c.localFields = [...c.localFields, "_base", "_own"];
  c.execute = (work: (tx: any) => unknown, options: unknown) =>
    execute((tx: any) => {
      const raw = tx.adapterTransaction;
      const update = (record: Local) => {
        const old = raw.get(record.id) ?? {};
        const _base = old._status === "synced" ? c.cleanLocalFields(old) : old._base;
        // The application's copy is not out of date just because its last edit has been sent.
        const fresh = record._status !== "synced" && record.last_modified >= ownSince(old);
        const { last_modified } = fresh ? old : record;
        raw.update({ ...record, last_modified, _base, _own: old._own });
      };
      tx.adapterTransaction = { ...raw, update };
      const result = work(tx);
      if (tx._events[0]) edited();
      return result;
    }, options);
}

/** Keeps what was typed while an earlier version was on its way (Kinto/kinto.js#788). */
function keepLaterEdits(c: any) {
  const sent = new Map<string, Local>();
  const encode = c._encodeRecord.bind(c);
  c._encodeRecord = (type: string, record: Local) => {
    sent.set(record.id, record);
    const { _base, _own, ...fields } = record;
    return encode(type, fields);
  };
  c._applyPushedResults = async (result: any, published: Local[]) => {
    const store = (tx: any) => {
      for (const remote of published) {
        const { id, last_modified, deleted } = remote;
        const mine = tx.get(id);
        if (!mine) continue;
        const _own = [ownSince(mine) ?? 0, last_modified];
        if (!same(mine, sent.get(id))) tx.update({ ...rebased(mine, remote), _own });
        else if (deleted) tx.delete(id);
        else tx.update({ ...mine, ...remote, _status: "synced", _base: undefined, _own });
      }
    };
    await c.db.execute(store, { preload: published.map(({ id }) => id) });
    sent.clear();
    return result.add("published", published);
  };
}

/** Pulls all changes, and only says "Server has been flushed" if the records should be sent again. */
function pullAll(c: any) {
  const pull = c.pullChanges.bind(c);
  // kinto.js skips the records that it has just sent, and with them what others did right after.
  c.pullChanges = (client: any, result: Local, { exclude, ...options }: Local = {}) =>
    pull(client, result, options).catch(async (error: Local) => {
      if (!error.serverTimestamp) throw error;
      // It also says so if only records have changed that the user cannot read, or no longer can.
      // Under rules, a record that is sent again could undo the work of a moderator.
      const { last_modified, quinto } = await client.getData(options);
      if (!exclude && !quinto?.rules && last_modified > error.clientTimestamp) throw error;
      result.lastModified = error.serverTimestamp;
      return result;
    });
}

/** Returns a local record that will replace `remote` at the next sync. */
function rebased(mine: Local, remote: Local) {
  const _base = remote.deleted ? undefined : remote;
  const _status = mine._status === "deleted" ? "deleted" : _base ? "updated" : "created";
  return { ...mine, last_modified: _base?.last_modified, _base, _status };
}

/** Settles a conflict field by field, and returns whether it could. */
function resolve(c: any, tx: any, mine: Local, remote: Local, strategy: string) {
  const base = mine._base;
  const merged = { ...mine };
  const bothExist = !remote.deleted && mine._status !== "deleted";
  if (bothExist && base && base.last_modified === mine.last_modified) {
    for (const field in c.cleanLocalFields({ ...base, ...remote })) {
      if (same(remote[field], base[field]) || same(remote[field], mine[field])) continue;
      if (strategy === "server_wins" || same(mine[field], base[field])) {
        merged[field] = remote[field];
      } else if (strategy !== "client_wins") {
        return false;
      }
    }
  } else if (strategy === "server_wins") {
    if (remote.deleted) tx.delete(mine.id);
    else tx.update({ ...remote, _status: "synced" });
    return true;
  } else if (strategy !== "client_wins") {
    return false;
  }
  tx.update(rebased(merged, remote));
  return true;
}

/** Runs `sync` until no conflict is left that can be settled. */
async function syncAndMerge(c: any, sync: (options: object) => Promise<any>, options: Local) {
  if (options.strategy === "pull_only") return sync(options);
  const manual = { ...options, strategy: "manual" };
  let earlier;
  for (let round = 1; ; round++) {
    const result = await sync(manual).catch(async (error) => {
      if (!error.serverTimestamp) throw error;
      const deleted: Local[] = await c.db.list({ filters: { _status: "deleted" } });
      await c.resetSyncStatus();
      await c.db.execute((tx: any) => deleted.map((record) => tx.update(record)));
      return sync(manual);
    });
    for (const kind of ["created", "updated", "deleted", "published"]) {
      if (earlier) result.add(kind, earlier[kind]);
    }
    earlier = result;
    const conflicts: Local[] = result.conflicts;
    if (!conflicts[0] || round === ROUNDS) return result;
    const settle = (tx: any) =>
      conflicts.filter(({ local, remote }) => {
        const mine = tx.get(local.id);
        return mine && resolve(c, tx, mine, remote ?? { deleted: true }, options.strategy);
      });
    const settled = await c.db.execute(settle, { preload: conflicts.map(({ local }) => local.id) });
    if (!settled[0]) return result;
  }
}

/**
 * Changes a collection of kinto.js, and returns it. Call it once, before any other use.
 * - An edit that is made during a sync is kept.
 * - Edits of different fields are merged. The strategy decides only about the same field.
 * - Only one tab syncs at a time.
 * - After the server was flushed, all local records are sent again, unless the collection has rules.
 *
 * With `quinto`, it calls `sync(options)` after each change here or on the server.
 */
export function guard<C extends KintoCollection>(
  collection: C,
  quinto?: Quinto,
  options: object = { strategy: "client_wins" },
): C {
  const c: any = collection;
  const path = `${c.bucket}/${c.name}`;
  const sync = c.sync.bind(c);
  let last: Promise<unknown> = Promise.resolve();
  c.sync = (options = {}) => {
    const work = () => syncAndMerge(c, sync, options);
    // Without Web Locks, as in Node, there are no other tabs.
    const locks = globalThis.navigator?.locks;
    return locks ? locks.request(`kinto:${path}`, work) : (last = last.then(work, work));
  };
  let retry: number;
  const syncSoon: () => void = serial(async () => {
    clearTimeout(retry);
    // The application hears of failures by the event "sync:error".
    const result = await c.sync(options).catch(ignore);
    if (!result && quinto!.user) retry = setTimeout(syncSoon, RETRY);
  });
  rememberBases(c, quinto ? syncSoon : ignore);
  keepLaterEdits(c);
  pullAll(c);
  const list = quinto?.list(path);
  list?.subscribe(() => list.state === "live" && syncSoon());
  return collection;
}

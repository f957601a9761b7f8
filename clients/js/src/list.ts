// A list as the application sees it: the server's rows, with the waiting edits laid over them.
import { attachmentOf } from "./attachments.js";
import { Cursor, type News } from "./cursor.js";
import type { Draft } from "./editor.js";
import { apply, type Edit, type Intent } from "./edits.js";
import { uriOf } from "./http.js";
import { needsKeys } from "./packing.js";
import { Refused } from "./refused.js";
import { open, openRow } from "./sealing.js";
import { type Change, type Head, ownerOf, visitOf } from "./store.js";
import { nameOf, type SyncState } from "./subscription.js";
import { IDLE, type Reader, type Tab } from "./tab.js";
import { notify, pacer, serial, type Serial, subscribe } from "./tasks.js";
import type { Cipher, List, Row, State, Unsent } from "./types.js";
import { unsentOf } from "./unsent.js";
import { checkID, checkTime, content, type Fields, fieldsOf, freeze } from "./values.js";
import { invalid, newID, same } from "./values.js";
import { edited, type Item, type Source, View } from "./view.js";
import { type Filter, filterOf } from "./where.js";

/** What a list has in memory for one user. */
interface Contents {
  /** The head that it began with. */
  head: Head;
  view: View;
  /** The view that is being prepared, if that takes too long for one step. */
  next?: View;
  cursor?: Cursor;
  syncState: SyncState;
  error?: Refused;
  complete?: boolean;
}

export class LiveList implements List<Fields> {
  declare records: readonly Row<Fields>[];
  declare pending: number;
  declare unsent: readonly Unsent<Fields>[];
  declare state: State;
  declare error: Refused | undefined;
  #tab: Tab;
  #path: string | null;
  #filter: Filter;
  /** What the server is asked for. It cannot filter what is encrypted. */
  #asked: { where: Fields; filter: Filter };
  #keys?: Cipher;
  /** When this list was first used. Its keys must not take the place of those of a later visit. */
  #keyHolder?: string;
  #subscribers = new Set<() => void>();
  /** It is missing while the list is not in use. */
  #contents?: Contents;
  #usedAt = 0;
  /** How often the subscribers were to be called in this turn. */
  #changes = 0;

  constructor(tab: Tab, path: string | null, where: Fields, filter: Filter, keys?: Cipher) {
    this.#tab = tab;
    this.#path = path;
    this.#filter = filter;
    this.#asked = keys ? { where: {}, filter: filterOf({}) } : { where, filter };
    this.#keys = keys;
    const failure = () => (path === null ? undefined : tab.failure);
    // Getters of a class would fail behind a proxy, such as Vue puts around its data.
    const members: Record<string, (contents: Contents) => unknown> = {
      records: ({ view }) => view.records,
      pending: ({ view }) => view.pending,
      unsent: ({ view }) => view.unsent,
      state: ({ syncState }) =>
        failure() ? (failure()!.status ? "storage-full" : "offline") : syncState[0],
      error: ({ error }) => failure() ?? error,
    };
    for (const name in members) {
      Object.defineProperty(this, name, { get: () => members[name](this.#use()) });
    }
  }

  subscribe = (changed: () => void) => {
    this.#use();
    const stop = subscribe(this.#subscribers, changed);
    const update = () => (this.#tab.announce(), this.#refresh());
    update();
    return () => void (stop(), update());
  };

  create = async (data: Fields, id = newID()) => {
    await this.#edit(id, { kind: "create", data: fieldsOf(data, true) });
    return id;
  };

  update = async (id: string, fields: Fields, options: { ifUnmodified?: number } = {}) => {
    const { ifUnmodified } = options;
    let expects = ifUnmodified === undefined ? undefined : checkTime(ifUnmodified);
    // A record has no `last_modified` until it has been sent.
    const record = this.#use().view.record(id);
    if ("ifUnmodified" in options && record && !record.last_modified) expects ??= 0;
    return this.#edit(id, { kind: "update", data: fieldsOf(fields, false), expects });
  };

  add = async (id: string, amounts: Fields) => {
    const data = fieldsOf(amounts, false);
    if (this.#keys) throw invalid("The list is encrypted");
    if (!Object.values(data).every(Number.isFinite)) throw invalid("The value is not a number");
    return this.#edit(id, { kind: "add", data });
  };

  remove = async (id: string) => this.#edit(id, { kind: "remove" });

  attach = async (id: string, file: File) => {
    if (!file?.arrayBuffer || !file.name) throw invalid("The file is not a File with a name");
    const attachment = attachmentOf(file, !!this.#keys);
    return this.#edit(id, { kind: "attach", data: { attachment } }, file);
  };

  detach = async (id: string) => this.#edit(id, { kind: "detach" });

  onRestored = (found: (lost: Row<Fields>[]) => void) => {
    const told = new Set<string>();
    return this.subscribe(() => {
      const { view, complete } = this.#use();
      const offers = [...view.special.values()].flatMap(({ offer }) => offer ?? []);
      // A record that is being put back is not offered again.
      const lost = complete ? offers.filter(({ id }) => !view.isRewritten(id)) : [];
      const before = told.size;
      for (const { id, last_modified } of lost) told.add(`${id} ${last_modified}`);
      if (told.size > before) found(lost);
    });
  };

  async #edit(id: string, intent: Intent, file?: Blob) {
    if (this.#path === null) throw invalid("The list has no path");
    const draft: Draft = { ...intent, id: checkID(id) };
    const stored = this.#tab.editor.add({ draft, uriOf: this.#uri, keys: this.#keys, file });
    // At once, or an input field that shows the record would drop letters.
    this.#use().view.addDraft(draft);
    this.#notify();
    await stored.catch((error) => {
      // Not by a refresh, which fails too if the storage cannot be read.
      draft.stored = 0;
      if (this.#contents?.view.dropDrafts(0)) this.#notify();
      throw error;
    });
    await this.#refresh();
  }

  #uri = (head: Head) => uriOf(this.#path!, head);

  /** Calls the subscribers at once. For further changes in this turn they are called only once. */
  #notify() {
    if (this.#changes++) return;
    queueMicrotask(() => {
      const more = this.#changes > 1;
      this.#changes = 0;
      if (more) notify(this.#subscribers);
    });
    notify(this.#subscribers);
  }

  /** Returns the contents. They are never those of another user, not even for a moment. */
  #use(): Contents {
    const { head, readers } = this.#tab;
    const known = this.#contents;
    this.#usedAt = Date.now();
    // Until the store has been read, nobody knows whose the list is.
    if (known && !known.head.clock && !known.cursor) known.head = head;
    if (known && ownerOf(known.head) === ownerOf(head)) return known;
    this.#contents = { head, view: new View(this.#filter), syncState: ["loading"] };
    if (this.#path !== null) readers.add(this.#reader);
    this.#refresh();
    return this.#contents;
  }

  #reader: Reader = {
    refresh: () => this.#refresh(),
    changed: (changes: Change[]) => {
      const [before, usedAt] = [this.#contents, this.#usedAt];
      this.#use().cursor?.changed(changes);
      this.#usedAt = usedAt;
      if (this.#contents !== before) this.#notify();
      this.#refresh();
    },
    failed: () => this.#notify(),
    unlocked: () => {
      this.#retryUnreadable();
      this.#refresh();
    },
    tick: () => {
      const { cursor, view } = this.#contents!;
      if (!cursor || this.#refresh.failed) this.#refresh(); // the storage has failed
      const idle = !this.#subscribers.size && !view.hasDrafts && Date.now() - this.#usedAt > IDLE;
      if (!idle) return cursor?.table;
      this.#tab.readers.delete(this.#reader);
      this.#contents = undefined;
    },
    want: () => {
      const { head } = this.#tab;
      if (!this.#subscribers.size || this.#needsSignIn(head) || this.#needsKeys(head)) return;
      const [uri, { where, filter }] = [this.#uri(head), this.#asked];
      return [nameOf(uri, filter.query), [uri, where]];
    },
  };

  #needsSignIn = (head: Head) =>
    !head.token && !!(head.user || this.#uri(head).startsWith("/buckets/default/"));

  /** The filter would tell the server what the user looks for. */
  #needsKeys = (head: Head) => this.#asked.filter.query && this.#tab.isEncrypted(this.#uri(head));

  /** Returns how the list stands, and the query of the stream that is live for it. */
  #syncState(head: Head): [SyncState, string?] {
    if (this.#needsSignIn(head)) return [["signed-out"]];
    if (this.#needsKeys(head)) return [["refused", 400, needsKeys()]];
    const { states } = this.#tab;
    const { query } = this.#asked.filter;
    const [own, whole] = [query, ""].map((query) => states[nameOf(this.#uri(head), query)]);
    if (!this.#subscribers.size) return [["cached"]];
    if (whole?.[0] === "live") return [whole, ""];
    if (own?.[0] === "live") return [own, query];
    return [
      own ?? (whole?.[0] !== "storage-full" ? whole : undefined) ?? states[""] ?? ["cached"],
    ];
  }

  #retryUnreadable() {
    const { view, next = view, cursor } = this.#contents ?? {};
    for (const [id, item] of next?.special ?? []) {
      if (!item.unreadable) continue;
      item.row = item.edits = item.lost = undefined;
      cursor?.touch(id);
    }
  }

  /** Brings the view up to date with the store. What it shows changes in one step. */
  #refresh: Serial = serial(async () => {
    await this.#tab.ready;
    const pace = pacer();
    while (await this.#readNews(pace)) await pace();
  });

  /** Returns whether more must be read before anything can be shown. */
  async #readNews(pace: () => Promise<void>) {
    if (!this.#contents || this.#path === null) return;
    let contents!: Contents;
    let syncState!: SyncState;
    const news = await this.#tab.store.read((state): News | undefined => {
      if (!this.#contents) return;
      const usedAt = this.#usedAt;
      const { head, view, next = view } = (contents = this.#use());
      this.#usedAt = usedAt;
      const { where, filter } = this.#asked;
      const only = typeof where.id === "string" ? where.id : undefined;
      const cursor = contents.cursor ?? new Cursor(head, this.#uri(head), filter, only);
      const theirs = head.user && visitOf(head) === (this.#keyHolder ??= visitOf(head));
      if (this.#keys && theirs) this.#tab.addKeys(this.#keys, this.#uri(head));
      let live;
      [syncState, live] = this.#syncState(state.head);
      if (syncState[0] !== contents.syncState[0] && next === view) this.#retryUnreadable();
      const news = cursor.read(state, live, next.items);
      contents.cursor = cursor;
      return news;
    });
    if (!news) return;
    const items: Item[] = [];
    for (const [id, source] of news.sources) {
      const simple = !this.#keys && !source.edits && !source.lost;
      const { row } = source;
      items.push(
        simple ? { row, record: row as Row<Fields> } : await this.#item(contents, id, source),
      );
      if (items.length % 100 === 0) await pace();
    }
    if (contents !== this.#contents) return;
    if (news.partial && items[0]) contents.next ??= contents.view.copy();
    const { view, next = view } = contents;
    for (const [i, item] of items.entries()) next.set(news.sources[i][0], item);
    if (news.partial)
      contents.next?.sort(); // they are sorted piece by piece, too
    else this.#show(contents, news, syncState);
    return news.partial;
  }

  #show(contents: Contents, { sources, clock, complete }: News, told: SyncState) {
    const { next } = contents;
    const view = (contents.view = next?.inherit(contents.view) ?? contents.view);
    contents.next = undefined;
    const dropped = view.dropDrafts(clock);
    // A list that cannot read its records is not live.
    const locked = [...view.special.values()]
      .map(({ unreadable }) => unreadable)
      .find((error) => error?.status === 403 || error?.status === 409);
    const syncState: SyncState = locked ? ["refused", locked.status, locked] : told;
    const [state, status, body] = syncState;
    const other = state !== contents.syncState[0] || status !== contents.syncState[1];
    if (other) {
      const failed = state === "refused" || state === "storage-full";
      Object.assign(contents, { syncState, error: failed ? new Refused(status!, body) : undefined });
    }
    const completes = complete && !contents.complete;
    contents.complete = complete;
    if (next || sources[0] || dropped || other || completes) this.#notify();
  }

  async #item({ head }: Contents, id: string, source: Source): Promise<Item> {
    const item: Item = { ...source };
    const keys = this.#keys;
    const place = { uri: this.#uri(head), id };
    const failed = (error: any = {}) => void (item.unreadable = error);
    const opened = async <T extends Pick<Edit, "kind" | "data">>(edits: T[]) => {
      const all = edits.map(async (edit) => ({
        ...edit,
        data: edit.data && (await open(place, edit.data, keys)),
      }));
      return (await Promise.all(all).catch(failed)) ?? [];
    };
    const { edits = [], lost } = source;
    const row = source.row && (await openRow(place, source.row, keys).catch(failed));
    const own = await opened(edits.filter(({ sealed }) => !sealed === !keys));
    item.record = own[0] ? edited(row, id, own) : (row as Item["record"]);
    const refused = edits.filter(({ error }) => error);
    if (refused[0]) {
      item.unsent = await Promise.all(refused.map((edit) => unsentOf(this.#tab, head, edit, keys)));
    }
    const version = lost && (await openRow(place, lost.row, keys).catch(failed));
    if (version) {
      // An edit that has only failed because the record is missing belongs to it, too.
      const waiting = own.filter(
        ({ kind, error }) => kind === "update" && (error?.[0] ?? 404) === 404,
      );
      const done = (await opened(lost.later)).reduce(apply, version)!;
      const offer = waiting.reduce(apply, done) as Row<Fields>;
      const kept = row && same(content(row), content(done));
      if (!kept && this.#filter.matches(offer)) item.offer = freeze(offer);
    }
    return item;
  }
}

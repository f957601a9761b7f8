// A list of the API for a table. Pages are loaded when the user scrolls to them and dropped when there
// are too many, and the list follows changes by others.
import { signal } from '@preact/signals';
import { get, head } from '../../api/client.js';
import { splitDates } from '../../api/dates.js';
import { follow } from '../../api/live.js';
import { quoted } from './filters.js';

const pageSize = 100;
const farFrom = 2000; // rows: who scrolls beyond them wants to go far, and gets larger pages
const farPageSize = 500;
const mostRows = 20_000; // in memory
const sampled = 30; // rows
const recountAfter = 3000; // ms
const ahead = 150; // rows to load before the user scrolls to them

const scannedBy = (cost) => Number(/^scan read=(\d+)$/.exec(cost)?.[1] ?? 0);

/**
 * @typedef {object} Page
 * @property {string} url
 * @property {any[] | null} rows null: loading, or no longer in memory
 * @property {number} size number of rows, as far as known
 * @property {number} start the index of the first row
 * @property {string} [firstId] id of the first row, kept when the rows are dropped
 * @property {boolean} [loading]
 */

export class ObjectList {
  /** Increases with each change. Components that read it are drawn again. */
  version = signal(0);
  /** The number of objects; null if it is not known yet. */
  total = signal(null);
  /** Objects that others have created since the list was read. */
  fresh = signal([]);
  /** How many objects the server has read without an index, for the first page or for the total. */
  scanned = signal(0);
  failure = signal(null);
  /** 'connecting', 'live', 'paused' or 'ended' */
  state = signal('connecting');
  /** When somebody else changed a row, by id. */
  changed = new Map();

  /** @type {Page[]} */
  #pages = [];
  #next = null;
  #stop = new AbortController();
  #unfollow = () => {};
  #drawn = false;
  #counting = null;
  #fits;

  /**
   * @param {string} path of the list
   * @param {{filter?: string, sort?: string, fields?: string[]}} options filter is a query string of the API
   */
  constructor(path, { filter = '', sort = '', fields = [] }) {
    const names = [...fields, 'last_modified'].map((field) => encodeURIComponent(quoted(field)));
    const chosen = fields.length ? `_fields=${names.join(',')}` : '';
    const query = (...parts) => path + '?' + parts.filter(Boolean).join('&');
    this.sorted = Boolean(sort) && sort !== '-last_modified';
    this.filter = filter;
    this.url = query(filter);
    const { rest, dated, fits } = splitDates(filter);
    // With a condition on the time, the API also lists what was deleted. A record can have `deleted: false`.
    const present = dated && 'not_deleted=true';
    this.first = query(filter, present, chosen, sort && `_sort=${encodeURIComponent(sort)}`, `_limit=${pageSize}`);
    this.stream = query(rest, chosen);
    this.#fits = fits;
  }

  /** The number of rows that the user can scroll to. */
  get count() {
    const last = this.#pages.at(-1);
    return last ? last.start + last.size : 0;
  }

  /** Whether all pages are known. */
  get whole() {
    return this.#next === null && this.#pages.length > 0;
  }

  async start() {
    try {
      const { json, next, revision, cost } = await get(this.first, { signal: this.#stop.signal });
      this.scanned.value = scannedBy(cost);
      this.#pages = [{ url: this.first, rows: json.data, size: json.data.length, start: 0, firstId: json.data[0]?.id }];
      this.#next = next;
      this.#draw();
      this.#unfollow = follow(
        this.stream,
        (event) => this.#take(event),
        (state) => (this.state.value = state),
        revision,
      );
      if (next === null) this.total.value = json.data.length;
      else await this.#countAll();
    } catch (error) {
      if (!this.#stop.signal.aborted) this.failure.value = error;
    }
  }

  async #countAll() {
    const { total, cost } = await head(this.url, { signal: this.#stop.signal });
    this.total.value = total;
    this.scanned.value = Math.max(this.scanned.value, scannedBy(cost));
  }

  #recount() {
    this.#counting ??= setTimeout(() => {
      this.#counting = null;
      this.#countAll().catch(() => {});
    }, recountAfter);
  }

  stop() {
    this.#stop.abort();
    clearTimeout(this.#counting);
    this.#unfollow();
  }

  /** Returns the row at an index, or null while it is loading. */
  row(index) {
    const page = this.#pageAt(index);
    return page?.rows?.[index - page.start] ?? null;
  }

  /** Returns the first rows, as examples. */
  sample(number = sampled) {
    return this.#pages[0]?.rows?.slice(0, number) ?? [];
  }

  /** Returns the index of an object, or -1 if it is not in memory. */
  indexOf(id) {
    for (const page of this.#pages) {
      const at = page.rows?.findIndex((row) => row.id === id) ?? -1;
      if (at >= 0) return page.start + at;
    }
    return -1;
  }

  #pageAt(index) {
    let low = 0;
    let high = this.#pages.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#pages[middle].start <= index) low = middle;
      else high = middle - 1;
    }
    return this.#pages[low];
  }

  /** Is told which rows are visible, so that they are there, and the next ones too. */
  see(first, last) {
    for (const page of this.#pages) {
      if (page.start <= last + ahead && page.start + page.size >= first - ahead && !page.rows) this.#load(page);
    }
    if (this.#next && last + ahead > this.count && !this.#pages.at(-1)?.loading) {
      const url = this.count < farFrom ? this.#next : this.#next.replace(/(?<=[?&]_limit=)\d+/, farPageSize);
      const page = { url, rows: null, size: 0, start: this.count };
      this.#pages.push(page);
      this.#load(page, true);
    }
    this.#forget((first + last) / 2);
  }

  async #load(page, newest = false) {
    if (page.loading) return;
    page.loading = true;
    try {
      const { json, next } = await get(page.url, { signal: this.#stop.signal });
      const follower = this.#pages[this.#pages.indexOf(page) + 1];
      const end = follower?.firstId ? json.data.findIndex((row) => row.id === follower.firstId) : -1;
      page.rows = end >= 0 ? json.data.slice(0, end) : json.data;
      page.firstId = page.rows[0]?.id;
      if (newest) this.#next = next;
      this.#measure();
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      if (newest) this.#pages.pop(); // loaded again when the user scrolls
      this.failure.value = error;
    }
    page.loading = false;
  }

  #measure() {
    let start = 0;
    for (const page of this.#pages) {
      page.start = start;
      if (page.rows) page.size = page.rows.length;
      start += page.size;
    }
    this.#draw();
  }

  /** Drops the pages that are farthest away. */
  #forget(middle) {
    const there = this.#pages.filter((page) => page.rows && !page.loading);
    let rows = there.reduce((sum, page) => sum + page.size, 0);
    if (rows <= mostRows) return;
    const far = (page) => Math.abs(page.start + page.size / 2 - middle);
    for (const page of there.sort((a, b) => far(b) - far(a))) {
      if (rows <= mostRows) return;
      rows -= page.size;
      page.rows = null;
    }
  }

  // Several changes at once are drawn once.
  #draw() {
    if (this.#drawn) return;
    this.#drawn = true;
    queueMicrotask(() => {
      this.#drawn = false;
      this.version.value++;
    });
  }

  #take({ event, data }) {
    if (event === 'reset') return this.reset();
    if (event !== 'change') return;
    const record = data.data;
    if (data.action === 'delete' || data.action === 'leave' || !this.#fits(record)) this.remove(record.id);
    else if (!this.replace(record)) this.#add(record, data.action === 'create');
  }

  /** Replaces an object with its new version. Returns false if it is not in memory. */
  replace(record, mine = false) {
    const index = this.indexOf(record.id);
    if (index < 0) return false;
    const page = this.#pageAt(index);
    const old = page.rows[index - page.start];
    if (old.last_modified !== record.last_modified) {
      page.rows = page.rows.with(index - page.start, record);
      if (!mine) this.changed.set(record.id, Date.now());
      this.#draw();
    }
    return true;
  }

  #add(record, made) {
    const known = this.fresh.value.some(({ id }) => id === record.id);
    // After a change, an object can match the filter for the first time, so ask the server for the number.
    if (made && !known && this.total.value !== null) this.total.value++;
    else if (!made && this.filter) this.#recount();
    this.fresh.value = [record, ...this.fresh.value.filter(({ id }) => id !== record.id)];
  }

  /** Removes an object. */
  remove(id) {
    const index = this.indexOf(id);
    const fresh = this.fresh.value.filter((record) => record.id !== id);
    if (index < 0 && fresh.length === this.fresh.value.length) return;
    this.fresh.value = fresh;
    if (this.total.value !== null) this.total.value--;
    if (index < 0) return;
    const page = this.#pageAt(index);
    page.rows = page.rows.toSpliced(index - page.start, 1);
    this.#measure();
  }

  /** Shows the new objects at the top. */
  showFresh() {
    const fresh = this.fresh.value;
    this.fresh.value = [];
    if (this.sorted || !this.#pages[0]?.rows) return this.reset();
    this.#pages[0].rows = [...fresh, ...this.#pages[0].rows];
    this.#measure();
  }

  /** Adds an object that the user has created. */
  insert(record) {
    if (this.replace(record, true)) return;
    this.#add(record, true);
    this.showFresh();
  }

  /** Reads the list again, unless changes appear by themselves. */
  refresh() {
    if (this.state.value !== 'live') this.reset();
  }

  /** Reads the list again. */
  reset() {
    this.#unfollow();
    this.fresh.value = [];
    this.failure.value = null;
    return this.start();
  }
}

// A table in memory, and how it is stored: in pages of several values, because IndexedDB takes much
// longer for many small values than for a few large ones.
//
// The keys that a transaction adds go into new pages. A key stays in its page until it is deleted,
// and a page is written again as a whole. So pages only ever lose keys, and they are in the order
// in which their keys were added.

/** The limits of a new page. A value that is larger has a page to itself. */
const PAGE_VALUES = 16;
const PAGE_CHARACTERS = 16_000;

interface Page {
  name: string;
  keys: string[];
}

/** A value that was written to a page, or `null` if it was deleted there. */
export type Written = [key: string, value: unknown, page: string];

export class Pages {
  values = new Map<string, any>();
  /** While it is being loaded: a name before those of all pages that have not been read. */
  next?: string = "";
  /** When it was last used, by `Date.now`. */
  used = 0;
  #pageOf = new Map<string, Page>();
  #newest?: Page;

  /** Adds the next stored page. */
  load(text: string) {
    const [name, pairs] = JSON.parse(text) as [string, [string, unknown][]];
    this.next = `${name}\x01`;
    for (const [key, value] of pairs) this.apply([key, value, name]);
  }

  /** Follows a write, unless its page is still to be read. Returns the value that it replaces. */
  apply([key, value, name]: Written) {
    if (this.next !== undefined && name >= this.next) return;
    const old = this.values.get(key);
    const page = this.#pageOf.get(key);
    if (value === null) {
      page?.keys.splice(page.keys.indexOf(key), 1);
      this.#pageOf.delete(key);
      this.values.delete(key);
      return old;
    }
    if (!page) {
      if (this.#newest?.name !== name) this.#newest = { name, keys: [] };
      this.#newest.keys.push(key);
      this.#pageOf.set(key, this.#newest);
    }
    this.values.set(key, value);
    return old;
  }

  /**
   * Returns what changes write, and the new texts of their pages; an empty page has none. It
   * changes nothing. `nameOf` names the new page with this number.
   */
  plan(changes: ReadonlyMap<string, unknown>, nameOf: (n: number) => string) {
    const written: Written[] = [];
    const touched = new Set<Page>();
    let newest!: Page;
    let room = 0;
    for (const [key, value = null] of changes) {
      let page = this.#pageOf.get(key);
      if (!page && value === null) continue;
      if (!page) {
        const size = Math.max(JSON.stringify(value).length, PAGE_CHARACTERS / PAGE_VALUES);
        if (size > room)
          [newest, room] = [{ name: nameOf(touched.size), keys: [] }, PAGE_CHARACTERS];
        room -= size;
        (page = newest).keys.push(key);
      }
      touched.add(page);
      written.push([key, value, page.name]);
    }
    const texts = [...touched].map(({ name, keys }) => {
      const pairs = keys
        .map((key) => [key, (changes.has(key) ? changes : this.values).get(key) ?? null])
        .filter(([, value]) => value !== null);
      return [name, pairs[0] && JSON.stringify([name, pairs])] as [string, string?];
    });
    return { written, texts };
  }
}

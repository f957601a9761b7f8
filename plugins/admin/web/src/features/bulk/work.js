// Writes many records in batches. It can be stopped and continued.
import { randomText, stringify } from '../../api/json.js';

const mostCharacters = 1_000_000; // in a batch, so that it stays below 4 MiB whatever the characters are

/**
 * One request of a batch.
 * @typedef {object} Write
 * @property {string} id of the record
 * @property {string} method
 * @property {boolean} [losesFile] it deletes an attachment, which no undo brings back
 * @property {string} path
 * @property {Record<string, string>} [headers]
 * @property {any} [body]
 * @property {(answer: any) => Write} [undo] returns the write that takes this one back
 * @property {(existing: any) => Write | null} [merge] is asked after a 412 for a write that fits the record as it is now
 */

/**
 * @typedef {object} Options
 * @property {(writes: Write[], key: string, transaction: boolean) => Promise<{status: number, body: any}[]>} send
 *   sends a batch. The same key comes again until there was an answer.
 * @property {number} size the most writes in a batch
 * @property {boolean} [whole] if all writes fit into one batch, do all of them or none
 * @property {(writes: Write[]) => Promise<any>} [prepare] is called before each batch
 */

export class Work {
  /** The number of writes that are done. */
  done = 0;
  /** @type {{write: Write, status: number, message: string}[]} what was not done, and why */
  skipped = [];
  /** Why it could not go on; run tries again. */
  failure = null;
  /** Resolves when it has ended or stopped; null while it does not run. */
  running = null;
  /** Whether one failure has undone everything. */
  refused = false;
  /** Is called after each batch. */
  changed = () => {};

  #queue;
  #next = 0; // in the queue
  #part = null; // the batch that has no answer yet
  #size; // of the next batch
  #stopped = false;
  #undos = [];

  /** @param {Write[]} writes @param {Options} options */
  constructor(writes, options) {
    this.#queue = [...writes];
    this.total = writes.length;
    this.options = options;
    this.#size = options.size;
  }

  get finished() {
    return !this.#part && this.#next === this.#queue.length;
  }

  /** Starts, or goes on from where it stopped. It never throws: see failure. */
  run() {
    if (this.running) return this.running;
    this.failure = null;
    this.#stopped = false;
    this.running = this.#work()
      .catch((error) => (this.failure = error))
      .then(() => {
        this.running = null;
        this.changed();
      });
    this.changed();
    return this.running;
  }

  /** Stops after the current batch, so that it is known what was done. */
  stop() {
    this.#stopped = true;
    return this.running ?? Promise.resolve();
  }

  /** Returns the work that takes back what was done, the last write first. */
  undo() {
    const { send, size } = this.options;
    return new Work(this.#undos.toReversed(), { send, size });
  }

  async #work() {
    while (!this.#stopped && !this.finished) {
      this.#part ??= this.#cut();
      const { writes, key, transaction } = this.#part;
      await this.options.prepare?.(writes);
      const answers = await this.options.send(writes, key, transaction).catch((error) => this.#smaller(error));
      this.#part = null;
      if (answers) {
        this.#take(writes, answers, transaction);
        this.#size = Math.min(this.#size * 2, this.options.size);
      }
      this.changed();
    }
  }

  #cut() {
    const writes = [];
    let length = 0;
    while (this.#next < this.#queue.length && writes.length < this.#size) {
      const write = this.#queue[this.#next];
      length += write.body === undefined ? 0 : stringify(write.body).length;
      if (writes.length && length > mostCharacters) break;
      writes.push(write);
      this.#next++;
    }
    return { writes, key: randomText(), transaction: Boolean(this.options.whole) && writes.length === this.total };
  }

  /** If the server refuses a batch as a whole, such as for its size, its parts are sent in smaller ones. */
  #smaller(error) {
    const { writes } = this.#part;
    if (![400, 413].includes(error.status)) throw error;
    if (writes.length === 1) return [{ status: error.status, body: { message: error.message } }];
    this.#next -= writes.length;
    this.#size = Math.ceil(writes.length / 2);
    return null;
  }

  #take(writes, answers, transaction) {
    this.refused = transaction && answers.some(({ status }) => status >= 400);
    writes.forEach((write, i) => {
      const { status, body } = answers[i];
      if (status < 400) {
        this.done++;
        if (write.undo) this.#undos.push(write.undo(body));
        return;
      }
      const existing = status === 412 && body?.details?.existing;
      const merged = existing && write.merge?.(existing);
      if (merged) this.#queue.push(merged);
      else if (status !== 424) this.skipped.push({ write, status, message: body?.message ?? '' });
    });
  }
}

/**
 * Chunks that were read lately, bounded by bytes, and one fetch for all who want the same: panels of a dashboard ask
 * for the same chunks at once. A fetch is called off when the last of them has left.
 */

export interface Sized {
  readonly size: number;
}

interface Entry<T> {
  readonly found: Promise<T | undefined>;
  /** Until it is there: the collector stops the thread for each signal that is kept. */
  fetching: AbortController | undefined;
  /** Who waits for it; once it is there nobody does. */
  waiting: number;
  value?: T;
  /** What it counts for. */
  bytes: number;
}

/** Whether the value that was used longest ago is worth more than the one that has just come. */
type Stays<T> = (oldest: T, newcomer: T) => boolean;

export interface CacheManner<T> {
  readonly stays?: Stays<T>;
  /** Told of each value that the cache has no more. Whoever got it before may still have it. */
  readonly gone?: (value: T) => void;
}

/** Of the space, for values that are not worth a place: the pieces of a query want the same ones a moment apart. */
const PASSING_SHARE = 1 / 3;

export class ChunkCache<T extends Sized> {
  readonly #bytesMax: number;
  readonly #stays: Stays<T>;
  readonly #gone: CacheManner<T>["gone"];
  /** By key, the one that was used last at the end. */
  readonly #entries = new Map<string, Entry<T>>();
  /** Keys of those that make room for each other, first come first. */
  readonly #passing = new Set<string>();
  #bytes = 0;
  #passingBytes = 0;

  constructor(bytesMax: number, { stays = () => false, gone }: CacheManner<T> = {}) {
    this.#bytesMax = bytesMax;
    this.#stays = stays;
    this.#gone = gone;
  }

  /** What `fetch` gives, at most once at a time for each key. Neither failures nor what is not there are kept. */
  async get(
    key: string,
    fetch: (signal: AbortSignal) => Promise<T | undefined>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    signal?.throwIfAborted();
    const entry = this.#entries.get(key) ?? this.#started(key, fetch);
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    // Fast path: what is there has nothing to call off.
    if (signal === undefined || entry.value !== undefined) {
      entry.waiting++;
      return await entry.found;
    }
    return await this.#until(signal, key, entry);
  }

  /** What is there now, without fetching. It counts as used. */
  held(key: string): T | undefined {
    const entry = this.#entries.get(key);
    if (entry?.value === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  forget(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#count(key, entry, 0);
    this.#passing.delete(key);
    if (entry.value !== undefined) this.#gone?.(entry.value);
  }

  /** To be called when a value has become larger. */
  grown(key: string): void {
    const entry = this.#entries.get(key);
    if (entry?.value !== undefined) this.#hold(key, entry, entry.value);
  }

  /** Forgets what was used longest ago for as long as that is stale, down to so many bytes. */
  shrink(bytesMin: number, isStale: (value: T) => boolean): void {
    if (this.#bytes <= bytesMin) return;
    for (const [key, { value }] of this.#entries) {
      if (this.#bytes <= bytesMin || value === undefined || !isStale(value)) return;
      this.forget(key);
    }
  }

  #started(key: string, fetch: (signal: AbortSignal) => Promise<T | undefined>): Entry<T> {
    const fetching = new AbortController();
    const entry: Entry<T> = { found: fetch(fetching.signal), fetching, waiting: 0, bytes: 0 };
    this.#entries.set(key, entry);
    entry.found.then(
      (value) => {
        if (this.#entries.get(key) !== entry) return;
        // What is larger than all the space would drive out the others and not stay.
        if (value === undefined || value.size > this.#bytesMax) this.forget(key);
        else this.#hold(key, entry, value);
      },
      () => {
        if (this.#entries.get(key) === entry) this.forget(key);
      },
    );
    return entry;
  }

  /** The entry's value, unless the signal comes first. */
  #until(signal: AbortSignal, key: string, entry: Entry<T>): Promise<T | undefined> {
    entry.waiting++;
    return new Promise((resolve, reject) => {
      const leave = () => {
        if (--entry.waiting === 0 && entry.value === undefined) {
          if (this.#entries.get(key) === entry) this.forget(key);
          entry.fetching?.abort(signal.reason);
        }
        reject(signal.reason);
      };
      signal.addEventListener("abort", leave, { once: true });
      const over = () => signal.removeEventListener("abort", leave);
      entry.found.then(
        (value) => {
          over();
          resolve(value);
        },
        (error) => {
          over();
          reject(error);
        },
      );
    });
  }

  #hold(key: string, entry: Entry<T>, value: T): void {
    entry.value = value;
    entry.fetching = undefined;
    this.#count(key, entry, value.size);
    for (const [oldest, { value: held }] of this.#entries) {
      if (this.#bytes <= this.#bytesMax) return;
      // One that is still on its way holds nothing yet, and somebody waits for it.
      if (held === undefined) continue;
      if (this.#stays(held, value)) this.#letPass(key, entry);
      if (this.#bytes > this.#bytesMax) this.forget(oldest);
    }
  }

  #letPass(key: string, entry: Entry<T>): void {
    if (this.#entries.get(key) !== entry) return;
    if (!this.#passing.has(key)) this.#passingBytes += entry.bytes;
    for (const first of this.#passing.add(key)) {
      if (this.#passingBytes <= PASSING_SHARE * this.#bytesMax) return;
      this.forget(first);
    }
  }

  #count(key: string, entry: Entry<T>, bytes: number): void {
    this.#bytes += bytes - entry.bytes;
    if (this.#passing.has(key)) this.#passingBytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }
}

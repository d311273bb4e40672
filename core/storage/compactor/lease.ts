/**
 * A lease in the bucket, so that two compactors never work on it at once. It is a row of numbered
 * terms, each an object with its holder and its end, made by create-if-absent:
 *
 *     lokits/lease/000000000041  { holder: "a", atMs: 1795418131500, endMs: 1795418191500 }
 *     lokits/lease/000000000042  { holder: "a", atMs: 1795418151500, endMs: 1795418211500 }   a goes on
 *     lokits/lease/000000000043  { holder: "b", atMs: 1795418340000, endMs: 1795418400000 }   after 42
 *
 * The highest term is the one that counts. Going on is a term of its own, so whoever slept past its end
 * finds the next number taken and knows. The last few terms stay: a number is not used twice while
 * somebody who looked long ago may still try it, and whoever makes a term looks once more for a higher.
 *
 * A term that cannot be read, damaged or of a later version, may be the one of somebody at work: it
 * counts as held until it has stood unchanged for a while.
 */
import { Unavailable } from "../../model/errors.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import {
  forgetBefore,
  type LeaseParts,
  lastTerm,
  makeTerm,
  makeTermInRoom,
  readTerm,
  TERM_MS,
  termsOf,
} from "./lease-terms.ts";

/** How often the holder goes on, and how far two clocks may lie apart. */
const RENEW_MS = 15_000;
const SKEW_MS = 5_000;

const TERMS_KEPT = 8;

/** Who holds the lease when we do not. */
export interface HeldBy {
  readonly holder: string;
  readonly endMs: number;
}

export class Lease {
  readonly #parts: LeaseParts;
  readonly #done = new AbortController();
  #term: number;
  /** By the clock that only goes forward. */
  #endTicksMs: number;
  #lost: string | undefined;
  #renewing: Promise<void> = Promise.resolve();

  private constructor(parts: LeaseParts, term: number, endTicksMs: number) {
    this.#parts = parts;
    this.#term = term;
    this.#endTicksMs = endTicksMs;
  }

  /** The lease, or who has it. It goes on by itself until it is given back. */
  static async take(parts: LeaseParts): Promise<Lease | HeldBy> {
    const highest = (await termsOf(parts.store)).at(-1) ?? 0;
    const last = await lastTerm(parts, highest);
    const nowMs = parts.clock.nowMs();
    if (last !== undefined && last.endMs > 0 && nowMs < last.endMs + SKEW_MS) return last;
    if (last?.endMs === 0 && last.holder !== parts.holder) {
      const endMs = last.atMs + (parts.yieldMs ?? 0);
      if (nowMs < endMs) return { holder: last.holder, endMs };
    }
    const startMs = parts.clock.ticksMs();
    if (!(await makeTerm(parts, highest + 1, { atMs: nowMs, endMs: nowMs + TERM_MS }))) {
      const other = await readTerm(parts.store, highest + 1).catch(() => undefined);
      return other ?? { holder: "another", endMs: nowMs };
    }
    const lease = new Lease(parts, highest + 1, startMs + TERM_MS);
    lease.#renewing = lease.#renew();
    return lease;
  }

  /**
   * Whoever gave the lease back last and will not come again says so: nobody has to yield to it. To be
   * called without a lease.
   */
  static async leave(parts: LeaseParts): Promise<void> {
    const highest = (await termsOf(parts.store)).at(-1) ?? 0;
    const last = await readTerm(parts.store, highest).catch(() => undefined);
    if (last?.holder !== parts.holder || last.endMs !== 0) return;
    await makeTerm(parts, highest + 1, { atMs: 0, endMs: 0 });
  }

  /** Throws Unavailable unless the lease is ours now. */
  check(): void {
    if (this.#lost !== undefined) throw new Unavailable(`lease lost: ${this.#lost}`);
    if (this.#parts.clock.ticksMs() >= this.#endTicksMs) {
      throw new Unavailable(`lease lost: term ${this.#term} has ended`);
    }
  }

  /** The store, for as long as the lease is ours: afterwards every write is refused. */
  guard(store: ObjectStore): ObjectStore {
    return new GuardedStore(store, () => this.check());
  }

  /** Lets the next one begin at once. */
  async release(): Promise<void> {
    this.#done.abort();
    await this.#renewing;
    if (this.#lost !== undefined) return;
    try {
      const atMs = this.#parts.clock.nowMs();
      await makeTermInRoom(this.#parts, this.#term + 1, { atMs, endMs: 0 });
      await forgetBefore(this.#parts.store, this.#term - TERMS_KEPT);
    } catch {
      // Not given back, it ends by itself.
    }
  }

  async #renew(): Promise<void> {
    const { clock, store } = this.#parts;
    for (;;) {
      await clock.sleep(RENEW_MS, this.#done.signal);
      if (this.#done.signal.aborted) return;
      const startMs = clock.ticksMs();
      try {
        const atMs = clock.nowMs();
        const time = { atMs, endMs: atMs + TERM_MS };
        if (!(await makeTermInRoom(this.#parts, this.#term + 1, time))) {
          this.#lost = `term ${this.#term + 1} is another's`;
          return;
        }
        this.#term++;
        this.#endTicksMs = startMs + TERM_MS;
        await forgetBefore(store, this.#term - TERMS_KEPT);
      } catch {
        // The store does not answer. The term lasts some more, and there are tries before it ends.
      }
    }
  }
}

/** A store whose writes are asked for permission. */
class GuardedStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #check: () => void;

  constructor(store: ObjectStore, check: () => void) {
    this.#store = store;
    this.#check = check;
  }

  get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#store.get(key, options);
  }

  async put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<boolean> {
    this.#check();
    return this.#store.put(key, bytes, options);
  }

  list(prefix: string, options?: ListOptions): AsyncIterable<ObjectInfo> {
    return this.#store.list(prefix, options);
  }

  folders(prefix: string, options?: CallOptions): Promise<Folders> {
    return this.#store.folders(prefix, options);
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    this.#check();
    return this.#store.delete(key, options);
  }
}

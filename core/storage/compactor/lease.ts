/**
 * A lease that prevents two compactors from working on a bucket at once. It is a sequence of
 * numbered terms, such as `lokits/lease/000000000041`. Each is an object `{ holder, atMs, endMs }`
 * written with create-if-absent.
 *
 * The highest term is current. Each renewal creates a new term, so a holder that was paused past
 * its expiry finds the next number taken. The last few terms are kept so that a process with a
 * stale view cannot reuse a number, and the creator of a term checks afterwards for a higher one.
 *
 * An unreadable term (corrupt or of a later version) may belong to a running compactor, so it
 * counts as held until a timeout passes. A term from the future says nothing about its age, so it
 * counts only if its holder renews it.
 */

import { Unavailable } from "../../model/errors.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectBytes,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import {
  createTerm,
  deleteTermsBefore,
  findModifiedMs,
  type LeaseDeps,
  listAndProbeTerms,
  readCurrentTerm,
  readTerm,
  TERM_MS,
  type Term,
} from "./lease-terms.ts";

const RENEW_INTERVAL_MS = 15_000;
const MAX_CLOCK_SKEW_MS = 5_000;

const TERMS_KEPT = 8;

/** Describes another process that holds the lease. */
export interface LeaseHolder {
  readonly holder: string;
  readonly endMs: number;
}

export class Lease {
  readonly #deps: LeaseDeps;
  readonly #done = new AbortController();
  #term: number;
  /** The expiry on the monotonic clock. */
  #endTicksMs: number;
  #lostReason: string | undefined;
  #renewing: Promise<void> = Promise.resolve();

  private constructor(deps: LeaseDeps, term: number, endTicksMs: number) {
    this.#deps = deps;
    this.#term = term;
    this.#endTicksMs = endTicksMs;
  }

  /**
   * Acquires the lease or returns its holder. The lease renews itself until released, and writes
   * those later terms through `renewalStore`.
   */
  static async acquire(deps: LeaseDeps, renewalStore = deps.store): Promise<Lease | LeaseHolder> {
    const highest = (await listAndProbeTerms(deps.store)).at(-1) ?? 0;
    let last = await readCurrentTerm(deps, highest);
    if (last !== undefined && last.atMs > deps.clock.nowMs() + TERM_MS) {
      // A living holder takes the next number meanwhile, and this attempt then fails.
      if (last.endMs > 0) await outlastTerm(last, deps);
      last = undefined;
    }
    const nowMs = deps.clock.nowMs();
    if (last !== undefined && last.endMs > 0 && nowMs < last.endMs + MAX_CLOCK_SKEW_MS) return last;
    // Another process has released the lease, and it may still be reserved for that process.
    if (last?.endMs === 0 && last.holder !== deps.holder) {
      const endMs = last.atMs + (deps.reservationMs ?? 0);
      if (nowMs < endMs) return { holder: last.holder, endMs };
    }
    const startMs = deps.clock.ticksMs();
    if (!(await createTerm(deps, highest + 1, { atMs: nowMs, endMs: nowMs + TERM_MS }))) {
      const other = await readTerm(deps.store, highest + 1).catch(() => undefined);
      return other ?? { holder: "another", endMs: nowMs };
    }
    const lease = new Lease({ ...deps, store: renewalStore }, highest + 1, startMs + TERM_MS);
    lease.#renewing = lease.#runRenewalLoop();
    return lease;
  }

  /**
   * At shutdown, gives up the reservation that keeps a released lease for its last holder. Call it
   * after releasing the lease.
   */
  static async endReservation(deps: LeaseDeps): Promise<void> {
    const highest = (await listAndProbeTerms(deps.store)).at(-1) ?? 0;
    const last = await readTerm(deps.store, highest).catch(() => undefined);
    if (last?.holder !== deps.holder || last.endMs !== 0) return;
    // A release dated 0 has a reservation that ended long ago.
    await createTerm(deps, highest + 1, { atMs: 0, endMs: 0 });
  }

  /** Throws Unavailable unless the lease is still held. */
  check(): void {
    if (this.#lostReason !== undefined) throw new Unavailable(`lease lost: ${this.#lostReason}`);
    if (this.#deps.clock.ticksMs() >= this.#endTicksMs) {
      throw new Unavailable(`lease lost: term ${this.#term} has ended`);
    }
  }

  /** Wraps a store so that writes fail once the lease is lost. */
  guard(store: ObjectStore): ObjectStore {
    return new GuardedStore(store, () => this.check());
  }

  /** Releases the lease before it expires. */
  async release(): Promise<void> {
    this.#done.abort();
    await this.#renewing;
    if (this.#lostReason !== undefined) return;
    try {
      const atMs = this.#deps.clock.nowMs();
      await createTerm(this.#deps, this.#term + 1, { atMs, endMs: 0 });
      await deleteTermsBefore(this.#deps.store, this.#term - TERMS_KEPT);
    } catch {
      // The lease will expire anyway.
    }
  }

  async #runRenewalLoop(): Promise<void> {
    const { clock, store } = this.#deps;
    for (;;) {
      await clock.sleep(RENEW_INTERVAL_MS, this.#done.signal);
      if (this.#done.signal.aborted) return;
      const startMs = clock.ticksMs();
      try {
        const atMs = clock.nowMs();
        const time = { atMs, endMs: atMs + TERM_MS };
        if (!(await createTerm(this.#deps, this.#term + 1, time))) {
          this.#lostReason = `term ${this.#term + 1} belongs to another holder`;
          return;
        }
        this.#term++;
        this.#endTicksMs = startMs + TERM_MS;
        await deleteTermsBefore(store, this.#term - TERMS_KEPT);
      } catch {
        // The store is unavailable. Renewal is retried before the term expires.
      }
    }
  }
}

/** Waits until a term has ended, without relying on the dates in it. */
async function outlastTerm(term: Term, { store, clock, logger, signal }: LeaseDeps): Promise<void> {
  const waitMs = TERM_MS + MAX_CLOCK_SKEW_MS;
  if (((await findModifiedMs(store, term.number)) ?? Infinity) + waitMs < clock.nowMs()) return;
  logger?.log(
    "warn",
    "the lease is dated in the future; waiting a minute to see if it is renewed",
    {
      holder: term.holder,
      dated: new Date(term.atMs).toISOString(),
    },
  );
  await clock.sleep(waitMs, signal);
  signal?.throwIfAborted();
}

/** A store that calls `check` before each write. */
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

  async put(key: string, bytes: ObjectBytes, options?: PutOptions): Promise<boolean> {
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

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
 *
 * The holder can share its work. Each part then has a lease of its own, which is valid only while
 * that of the whole store is, so a compactor that knows nothing of parts is excluded as before.
 */

import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { Unavailable } from "../../model/errors.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { overrideStore } from "../store/objects/override.ts";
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

const RETRY_MS = 2000;

const TERMS_KEPT = 8;
/** A fixed number lets the holder find all parts without a listing. All releases must agree on it. */
const PARTS = 8;

interface RunningTerm extends Term {
  /** The expiry on the monotonic clock. */
  readonly endTicksMs: number;
}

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
  readonly #renewalLock = new Semaphore(1);
  #sharedUntilMs: number | undefined;
  #mayHaveParts = false;
  /** For the lease of a part, the last term of the whole store that it has seen. */
  #whole: RunningTerm | undefined;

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
    const highest = (await listAndProbeTerms(deps)).at(-1) ?? 0;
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
      const other = await readTerm(deps, highest + 1).catch(() => undefined);
      return other ?? { holder: "another", endMs: nowMs };
    }
    const lease = new Lease({ ...deps, store: renewalStore }, highest + 1, startMs + TERM_MS);
    lease.#renewing = lease.#runRenewalLoop();
    return lease;
  }

  /**
   * Returns the lease of the part that has this table, unless it is held, or the work is no longer
   * shared. `sharedUntilMs` tells one sharing from the next.
   */
  static async acquirePart(
    deps: LeaseDeps,
    tableNumber: number,
    sharedUntilMs: number,
  ): Promise<Lease | undefined> {
    const lease = await Lease.acquire({ ...deps, part: tableNumber % PARTS, reservationMs: 0 });
    if (!(lease instanceof Lease)) return undefined;
    // The holder of the whole takes these two steps in the other order, so one sees the other.
    lease.#whole = await readRunningTerm(deps).catch(() => undefined);
    return lease.#whole?.sharedUntilMs === sharedUntilMs ? lease : void (await lease.release());
  }

  /**
   * Runs `work` while any compactor may lease parts, and resolves once none has one. Until then, this
   * process too must write only under the lease of a part.
   */
  async share<T>(untilMs: number, work: () => Promise<T>): Promise<T> {
    const announce = (sharedUntilMs: number | undefined) => {
      this.#sharedUntilMs = sharedUntilMs;
      return this.#persist(() => this.#renew().then(() => true));
    };
    const takeBack = async (part: number) => {
      const lease = await Lease.acquire({ ...this.#deps, part, reservationMs: 0 });
      if (lease instanceof Lease) await lease.release();
      return lease instanceof Lease;
    };
    this.#mayHaveParts = true;
    try {
      await announce(untilMs);
      return await work();
    } finally {
      await announce(undefined);
      for (let part = 0; part < PARTS; part++) await this.#persist(() => takeBack(part));
      this.#mayHaveParts = false;
    }
  }

  /**
   * At shutdown, gives up the reservation that keeps a released lease for its last holder. Call it
   * after releasing the lease.
   */
  static async endReservation(deps: LeaseDeps): Promise<void> {
    const highest = (await listAndProbeTerms(deps)).at(-1) ?? 0;
    const last = await readTerm(deps, highest).catch(() => undefined);
    if (last?.holder !== deps.holder || last.endMs !== 0) return;
    // A release dated 0 has a reservation that ended long ago.
    await createTerm(deps, highest + 1, { atMs: 0, endMs: 0 });
  }

  /** Throws Unavailable unless the lease is still held. */
  check(): void {
    if (this.#lostReason !== undefined) throw new Unavailable(`lease lost: ${this.#lostReason}`);
    if (
      this.#deps.clock.ticksMs() >= Math.min(this.#endTicksMs, this.#whole?.endTicksMs ?? Infinity)
    ) {
      throw new Unavailable(`lease lost: term ${this.#term} has ended`);
    }
  }

  /** Wraps a store so that writes fail once the lease is lost. */
  guard(store: ObjectStore): ObjectStore {
    return overrideStore(store, {
      put: async (key, bytes, options) => {
        this.check();
        return await store.put(key, bytes, options);
      },
      delete: async (key, options) => {
        this.check();
        await store.delete(key, options);
      },
    });
  }

  /** Releases the lease before it expires, unless the leases of parts rely on its term. */
  async release(): Promise<void> {
    this.#done.abort();
    await this.#renewing;
    if (this.#lostReason !== undefined || this.#mayHaveParts) return;
    try {
      const atMs = this.#deps.clock.nowMs();
      await createTerm(this.#deps, this.#term + 1, { atMs, endMs: 0 });
      await deleteTermsBefore(this.#deps, this.#term - TERMS_KEPT);
    } catch {
      // The lease will expire anyway.
    }
  }

  async #runRenewalLoop(): Promise<void> {
    while (this.#lostReason === undefined) {
      await this.#deps.clock.sleep(RENEW_INTERVAL_MS, this.#done.signal);
      if (this.#done.signal.aborted) return;
      // If the store is unavailable, renewal is retried before the term expires.
      await this.#renew().catch(() => {});
    }
  }

  #renew(): Promise<void> {
    const deps = this.#deps;
    return this.#renewalLock.run(async () => {
      if (this.#whole !== undefined) {
        const whole = await readRunningTerm(deps);
        // After a gap, the same holder may have begun another pass.
        if (whole?.holder !== this.#whole.holder || deps.clock.ticksMs() >= this.#whole.endTicksMs)
          this.#lostReason ??= `the lease of ${this.#whole.holder} has ended`;
        else this.#whole = whole;
      }
      if (this.#lostReason !== undefined) return;
      const startMs = deps.clock.ticksMs();
      const atMs = deps.clock.nowMs();
      const time = { atMs, endMs: atMs + TERM_MS, sharedUntilMs: this.#sharedUntilMs };
      if (!(await createTerm(deps, this.#term + 1, time))) {
        this.#lostReason = `term ${this.#term + 1} belongs to another holder`;
        return;
      }
      this.#term++;
      this.#endTicksMs = startMs + TERM_MS;
      await deleteTermsBefore(deps, this.#term - TERMS_KEPT).catch(() => {});
    });
  }

  /** Repeats an attempt that fails or returns false, for as long as the lease is held. */
  async #persist(attempt: () => Promise<boolean>): Promise<void> {
    const { clock, signal } = this.#deps;
    for (;;) {
      signal?.throwIfAborted();
      this.check();
      if (await attempt().catch(() => false)) return;
      await clock.sleep(RETRY_MS, signal);
    }
  }
}

/** Returns the current term of the whole store, if it is running by this process's clock. */
export async function readRunningTerm({
  store,
  clock,
}: LeaseDeps): Promise<RunningTerm | undefined> {
  const term = await readTerm({ store }, (await listAndProbeTerms({ store })).at(-1) ?? 0);
  const nowMs = clock.nowMs();
  if (term === undefined || term.endMs <= nowMs || term.atMs > nowMs + MAX_CLOCK_SKEW_MS)
    return undefined;
  return { ...term, endTicksMs: clock.ticksMs() + term.endMs - nowMs };
}

/** Waits until a term has ended, without relying on the dates in it. */
async function outlastTerm(term: Term, deps: LeaseDeps): Promise<void> {
  const { clock, logger, signal } = deps;
  const waitMs = TERM_MS + MAX_CLOCK_SKEW_MS;
  if (((await findModifiedMs(deps, term.number)) ?? Infinity) + waitMs < clock.nowMs()) return;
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

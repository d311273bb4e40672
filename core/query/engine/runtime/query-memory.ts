/**
 * Runs queries within the shared memory pool. A query reserves memory as it grows. If the pool is
 * exhausted, the query releases its memory, waits for its turn and restarts with priority, so that
 * at least one query always makes progress. The number of running queries is bounded too, because
 * each allocates some memory before it knows its size.
 *
 * Owners (tenants, and their rules) take turns both to run and to restart. The caller names the
 * owner through the query's signal, with `assignOwner`.
 */
import {
  LARGE_FRACTION,
  type MemoryHolder,
  type MemoryReservation,
  type QueryRank,
} from "../../../lib/concurrency/memory-budget.ts";
import { deriveSignal, ownerOf } from "../../../lib/concurrency/scheduler.ts";
import { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import { LimitExceeded, MemoryExhausted } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ProcessMemory } from "../../../ports/process-memory.ts";
import { PassPlanCache } from "./pass-plans.ts";
import { ListPermits } from "./stream-passes.ts";

export interface QueryMemoryDeps {
  readonly pool: MemoryHolder;
  readonly process: ProcessMemory;
  readonly clock: Clock;
  readonly meter: Meter;
  /** How long a query waits for memory. */
  readonly waitMs: number;
  /** The number of queries that may run at once. By default there is no limit. */
  readonly maxRunning?: number;
}

/**
 * If other queries and background work each hold at most this fraction of the pool, a query that
 * still runs out of memory is rejected as too large. Above it, restarts wait.
 */
const MAX_OTHER_WORK_FRACTION = 1 / 4;
/**
 * While other work, such as ingestion, leaves the pool less than this fraction of its maximum, no
 * query is judged too large, and one that has failed with priority waits.
 */
const MIN_POOL_FRACTION = 1 / 4;
/**
 * Garbage is collected after a query that held at least this many bytes and this fraction of the
 * process's memory.
 */
const GC_THRESHOLD_BYTES = 32 << 20;
const GC_THRESHOLD_FRACTION = 1 / 6;
/**
 * Above the first fraction of the process limit, garbage is collected immediately if the query held
 * the second. That blocks a large process for up to a second, too long for each restarted panel.
 */
const FULL_FRACTION = 3 / 4;
const BLOCKING_GC_FRACTION = 1 / 16;
/** The reason that is given when a query has waited in vain. Frontends recognize it. */
export const MEMORY_WAIT_EXPIRED = "no memory became free within querier.memory_wait";
/** A query whose progress extends the wait of others holds more than this fraction of the pool. */
const MIN_AHEAD_FRACTION = 1 / 32;
const POLLS_PER_WAIT = 8;
const RETRY = Symbol("retry");
const WAIT_EXPIRED = Symbol("wait expired");
const MAX_QUEUED_QUERIES = 1000;
/** An owner with fewer queued queries than this may queue until the queue is twice as long. */
const GUARANTEED_QUEUED_QUERIES = 50;
/** This fraction of further queries may run, for owners that have no running query. */
const SPARE_FRACTION = 1 / 4;
const RETRY_SECONDS = 10;
/**
 * Each concurrent task is assumed to need this much memory, enough for three replicas of its
 * chunks.
 */
const BYTES_PER_PERMIT = 24 << 20;
/** Three permits let one task fetch while two others run. */
const MIN_PERMITS = 3;

type Work<T> = (reservation: MemoryReservation) => Promise<T>;

export class QueryMemory {
  /**
   * Bounds concurrent metric tasks. Otherwise the splits of one frontend query would starve each
   * other of memory.
   */
  readonly permits: Semaphore;
  readonly listPermits = new ListPermits();
  readonly passPlans = new PassPlanCache();
  readonly #deps: QueryMemoryDeps;
  /**
   * Restarted queries take turns through this lock. The query that holds it has priority in the
   * pool.
   */
  readonly #priorityLock = new Semaphore(1);
  readonly #admission: Semaphore;
  readonly #partAdmission: Semaphore;
  /** The signals of the queries that are waiting to restart. */
  readonly #awaitingRestart = new Set<AbortSignal>();
  readonly #running = new Map<MemoryReservation, QueryRank>();
  #lastProgressMs = Number.NEGATIVE_INFINITY;

  constructor(deps: QueryMemoryDeps) {
    this.#deps = deps;
    const { maxRunning = Infinity } = deps;
    const spare = Math.ceil(SPARE_FRACTION * maxRunning);
    this.#admission = new Semaphore(maxRunning, { spare });
    this.#partAdmission = new Semaphore(maxRunning, { spare });
    const count = Math.max(MIN_PERMITS, Math.floor(deps.pool.limitBytes / BYTES_PER_PERMIT));
    this.permits = new Semaphore(count, { spare: 1 });
  }

  /** Returns a reservation for small work that cannot restart. The caller must close it. */
  createReservation(): MemoryReservation {
    return this.#deps.pool.createReservation("ordinary");
  }

  /** Runs `work` in its turn, and restarts it if other queries hold the memory that it needs. */
  run<T>(work: Work<T>, signal: AbortSignal): Promise<T> {
    return this.#admit(this.#admission, signal, async () => {
      if (this.#awaitingRestart.size > 0) await this.#yieldToRestarts(signal);
      return await this.#runAdmitted(work, signal, this.#admission);
    });
  }

  /**
   * Like `run`, for an ingester's part of a query. Parts have their own slots, because the queries
   * that wait for them may hold all the others.
   */
  runPart<T>(work: Work<T>, signal: AbortSignal): Promise<T> {
    const admission = this.#partAdmission;
    return this.#admit(admission, signal, () => this.#runAdmitted(work, signal, admission));
  }

  /** Like `run`, for an index lookup. It is brief, so it does not queue behind running queries. */
  runLookup<T>(work: Work<T>, signal: AbortSignal): Promise<T> {
    const start: Work<T> = (reservation) => {
      // This takes the reservation's first step, so that short lists are served from a full pool too.
      reservation.forceReserve(1);
      return work(reservation);
    };
    return this.#runAdmitted(start, signal, this.#admission);
  }

  async #admit<T>(admission: Semaphore, signal: AbortSignal, run: () => Promise<T>): Promise<T> {
    const hasFewQueued = admission.count(ownerOf(signal)).waiting < GUARANTEED_QUEUED_QUERIES;
    if (admission.waiting >= (hasFewQueued ? 2 : 1) * MAX_QUEUED_QUERIES)
      throw this.#recordRejection(`${admission.waiting} queries are waiting for memory`);
    return await admission.run(run, signal);
  }

  /**
   * Holds a new query back while an owner with fewer running queries is short of memory. Otherwise
   * a steady flow of queries could keep the pool full until that owner's wait expires.
   */
  async #yieldToRestarts(signal: AbortSignal): Promise<void> {
    const { pool, clock, waitMs } = this.#deps;
    const countRunning = (query: AbortSignal) =>
      Math.max(1, this.#admission.count(ownerOf(query)).running);
    const isReady = () =>
      [...this.#awaitingRestart].every((other) => countRunning(other) >= countRunning(signal));
    await pool.waitQueue.wait({ isReady }, { clock, ms: waitMs, signal });
    signal.throwIfAborted();
  }

  async #runAdmitted<T>(work: Work<T>, signal: AbortSignal, admission: Semaphore): Promise<T> {
    const isAdditional = admission.count(ownerOf(signal)).running > 1;
    const result = await this.#attempt(work, isAdditional ? "additional" : "ordinary");
    if (result !== RETRY) return result;
    return await this.#deps.pool.runBeforeBackground(() => this.#restart(work, signal));
  }

  async #restart<T>(work: Work<T>, signal: AbortSignal) {
    const { pool, clock } = this.#deps;
    const timeout = new AbortController();
    void this.#abortWhenStalled(timeout);
    const waiting = deriveSignal(signal, timeout.signal);
    this.#awaitingRestart.add(waiting);
    try {
      return await this.#priorityLock.run(async () => {
        for (let isFirst = true; ; isFirst = false) {
          // Priority over other queries is usually enough. If it was not, wait for all the memory.
          const isReady = () => (isFirst ? !this.#isContended() : this.#isPoolFree());
          await pool.waitQueue.wait({ isReady }, { clock, ms: Infinity, signal: waiting });
          waiting.throwIfAborted();
          this.#awaitingRestart.delete(waiting);
          if (isFirst) this.#lastProgressMs = clock.ticksMs();
          const result = await this.#attempt(work, "priority");
          if (result !== RETRY) return result;
          this.#awaitingRestart.add(waiting);
        }
      }, waiting);
    } catch (error) {
      if (error !== WAIT_EXPIRED) throw error;
      throw this.#recordRejection(MEMORY_WAIT_EXPIRED);
    } finally {
      timeout.abort();
      this.#awaitingRestart.delete(waiting);
    }
  }

  /**
   * The wait begins anew whenever a waiting query restarts, and while a large query that is ahead of
   * this one still works, which shows in its memory. The query's own timeout bounds it.
   */
  async #abortWhenStalled(timeout: AbortController): Promise<void> {
    const { clock, waitMs, pool } = this.#deps;
    const earlier = new Set(this.#running.keys());
    const sumMemoryAhead = () => {
      let bytes = 0;
      for (const [reservation, rank] of this.#running) {
        const isLarge = reservation.peakBytes > MIN_AHEAD_FRACTION * pool.limitBytes;
        if (isLarge && (rank === "priority" || earlier.has(reservation)))
          bytes += reservation.usedBytes;
      }
      return bytes;
    };
    let progressMs = clock.ticksMs();
    for (let remainingMs = waitMs; remainingMs > 0 && !timeout.signal.aborted;) {
      const before = sumMemoryAhead();
      await clock.sleep(Math.min(remainingMs, waitMs / POLLS_PER_WAIT), timeout.signal);
      if (sumMemoryAhead() !== before) progressMs = clock.ticksMs();
      remainingMs = Math.max(progressMs, this.#lastProgressMs) + waitMs - clock.ticksMs();
    }
    timeout.abort(WAIT_EXPIRED);
  }

  /** Counts a rejection and returns its error, which starts with Loki's text for a full queue. */
  #recordRejection(reason: string): LimitExceeded {
    this.#deps.meter.count("lokits_queries_refused_total", 1, { reason: "memory" });
    return new LimitExceeded(
      "max_inflight_query_bytes",
      `too many outstanding requests: ${reason}; retry later or raise the memory limit`,
      { status: 429, atFrontend: true, retryAfter: RETRY_SECONDS },
    );
  }

  async #attempt<T>(work: Work<T>, rank: QueryRank) {
    const { pool } = this.#deps;
    const reservation = pool.createReservation(rank);
    this.#running.set(reservation, rank);
    let wasExhausted = false;
    try {
      return await work(reservation);
    } catch (error) {
      if (!(error instanceof MemoryExhausted)) throw error;
      wasExhausted = true;
      reservation.close();
      const wanted = Math.max(error.wanted, Math.ceil(reservation.peakBytes));
      // Other queries may have finished since the failure, so one that may fit alone is judged too
      // large only if it had priority. A frontend's query needs less memory when it restarts.
      const isLarge = wanted > LARGE_FRACTION * pool.limitBytes && pool.name !== "frontend";
      if ((rank === "priority" || isLarge) && this.#isPoolFree())
        throw createTooLargeError(wanted, pool);
      return RETRY;
    } finally {
      this.#running.delete(reservation);
      reservation.close();
      this.#collectGarbageIfNeeded(reservation.peakBytes, wasExhausted);
    }
  }

  #collectGarbageIfNeeded(peakBytes: number, wasExhausted: boolean): void {
    if (!wasExhausted && peakBytes < GC_THRESHOLD_BYTES) return;
    const { process } = this.#deps;
    const usedBytes = process.used();
    const isFull = usedBytes > FULL_FRACTION * process.limit;
    if (wasExhausted || isFull || peakBytes >= GC_THRESHOLD_FRACTION * usedBytes)
      process.collect(isFull && peakBytes >= BLOCKING_GC_FRACTION * process.limit);
  }

  /** Whether a query would get about as much memory now as at any other time. */
  #isPoolFree(): boolean {
    const { bytesHeldByBackground, limitBytes, maxBytes } = this.#deps.pool;
    if (limitBytes < MIN_POOL_FRACTION * maxBytes) return false;
    return !this.#isContended() && bytesHeldByBackground <= MAX_OTHER_WORK_FRACTION * limitBytes;
  }

  /** Whether other queries hold much of the pool. */
  #isContended(): boolean {
    const { usedBytes, limitBytes } = this.#deps.pool;
    return usedBytes > MAX_OTHER_WORK_FRACTION * limitBytes;
  }
}

function createTooLargeError(wanted: number, { name, limitBytes }: MemoryHolder): LimitExceeded {
  const limit =
    name === "frontend"
      ? "the frontend's memory limit"
      : "the memory limit or querier.max_inflight_query_bytes";
  return new LimitExceeded(
    "max_inflight_query_bytes",
    `the query holds too much in memory: ${wanted} bytes and more wanted, ${limit} allows ${limitBytes} for all queries; consider a shorter time range, fewer series or a more specific stream selector`,
  );
}

/**
 * Runs queries within the shared memory pool. A query reserves memory as it grows. If the pool is
 * exhausted, it releases everything, queues for priority and restarts, so one always makes progress.
 */
import type { MemoryPool, MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import { LimitExceeded, MemoryExhausted } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ProcessMemory } from "../../../ports/process-memory.ts";

export interface QueryMemoryParts {
  readonly pool: MemoryPool;
  readonly process: ProcessMemory;
  readonly clock: Clock;
  readonly meter: Meter;
  /** How long a query waits for memory. */
  readonly waitMs: number;
}

/** When others hold less than this part of the pool, who has no room is too large by itself. */
const OTHERS_PART = 1 / 4;
const LOOK_MS = 25;
/** After a query that held so much, bytes and part of the process, its garbage is worth the pause of a collection. */
const COLLECT_BYTES = 32 << 20;
const COLLECT_PART = 1 / 6;
/** Of a process that uses more than this, no further large query begins, and garbage goes at once. */
const FULL_PART = 3 / 4;
const RETRY = Symbol("retry");
const RETRY_SECONDS = 10;
/** What a part holds with three replicas of its chunks. One is fetched while two are read. */
const PLACE_BYTES = 24 << 20;
const PLACES_MIN = 3;

export class QueryMemory {
  /** For parts of metric queries: the pieces of one that a frontend has cut would else take the room from each other. */
  readonly permits: Semaphore;
  readonly #parts: QueryMemoryParts;
  /** Whoever is inside has the first right. */
  readonly #first = new Semaphore(1);

  constructor(parts: QueryMemoryParts) {
    this.#parts = parts;
    const count = Math.max(PLACES_MIN, Math.floor(parts.pool.allowed / PLACE_BYTES));
    this.permits = new Semaphore(count);
  }

  /** For work that cannot start over, and needs little. Whoever asks closes it. */
  share(): MemoryReservation {
    return this.#parts.pool.share();
  }

  /** Runs `work`, and runs it anew when others took the memory that it needs. */
  async run<T>(work: (share: MemoryReservation) => Promise<T>, signal: AbortSignal): Promise<T> {
    const first = await this.#attempt(work, false);
    if (first !== RETRY) return first;
    const { clock, meter, waitMs } = this.#parts;
    const refusal = new LimitExceeded("max_inflight_query_bytes", "too many outstanding requests", {
      status: 429,
      atFrontend: true,
      retryAfter: RETRY_SECONDS,
    });
    const timeout = new AbortController();
    void clock.sleep(waitMs, timeout.signal).then(() => timeout.abort(refusal));
    const waiting = AbortSignal.any([signal, timeout.signal]);
    try {
      return await this.#first.run(async () => {
        for (;;) {
          while (this.#isFull() && !waiting.aborted) await clock.sleep(LOOK_MS, waiting);
          waiting.throwIfAborted();
          const next = await this.#attempt(work, true);
          if (next !== RETRY) return next;
        }
      }, waiting);
    } catch (error) {
      if (error === refusal) meter.count("lokits_queries_refused_total", 1, { reason: "memory" });
      throw error;
    } finally {
      timeout.abort();
    }
  }

  async #attempt<T>(work: (share: MemoryReservation) => Promise<T>, isFirst: boolean) {
    const { pool, process } = this.#parts;
    const share = pool.share({ isFirst });
    let isShort = false;
    try {
      return await work(share);
    } catch (error) {
      if (!(error instanceof MemoryExhausted)) throw error;
      isShort = true;
      share.close();
      const wanted = Math.max(error.wanted, share.peak);
      // Others may have left since it found no room: of a small one that is known only when it had the first right.
      const isKnown = isFirst || wanted > pool.allowed / 2;
      if (isKnown && pool.held <= OTHERS_PART * pool.allowed) throw tooLarge(wanted, pool.allowed);
      return RETRY;
    } finally {
      share.close();
      if (isShort || share.peak >= COLLECT_BYTES) {
        const used = process.used();
        const isFull = used > FULL_PART * process.limit;
        if (isShort || isFull || share.peak >= COLLECT_PART * used) process.collect(isFull);
      }
    }
  }

  #isFull(): boolean {
    const { pool, process } = this.#parts;
    return pool.held > OTHERS_PART * pool.allowed || process.used() > FULL_PART * process.limit;
  }
}

function tooLarge(wanted: number, allowed: number): LimitExceeded {
  return new LimitExceeded(
    "max_inflight_query_bytes",
    `the query holds too much in memory: ${wanted} bytes and more wanted, querier.max_inflight_query_bytes allows ${allowed} for all queries; consider a shorter time range, fewer series or a more specific stream selector`,
  );
}

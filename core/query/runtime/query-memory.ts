/**
 * Lets queries run within the memory that all of them may hold together. A query takes memory as it needs it. When
 * others leave none it gives all back, waits for its turn with the first right to memory, and starts over: so one
 * at least always goes on. Who waits for too long is told to come again, and who is too large alone what to do.
 */

import type { MemoryPool, MemoryShare } from "../../concurrency/memory-pool.ts";
import { Semaphore } from "../../concurrency/semaphore.ts";
import { LimitExceeded, MemoryShort } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ProcessMemory } from "../../ports/process-memory.ts";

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
const [COLLECT_BYTES, COLLECT_PART] = [32 << 20, 1 / 6];
/** Of a process that uses more than this, no further large query begins, and garbage goes at once. */
const FULL_PART = 3 / 4;
const RETRY_SECONDS = 10;
/** What a part holds with three replicas of its chunks. One is fetched while two are read. */
const [PLACE_BYTES, PLACES_MIN] = [24 << 20, 3];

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
  share(): MemoryShare {
    return this.#parts.pool.share();
  }

  /** Runs `work`, and runs it anew when others took the memory that it needs. */
  async run<T>(work: (share: MemoryShare) => Promise<T>, signal: AbortSignal): Promise<T> {
    const first = await this.#try(work, false);
    if (first.done) return first.value;
    const late = new AbortController();
    const { clock, waitMs } = this.#parts;
    const waiting = AbortSignal.any([signal, late.signal]);
    const begun = new AbortController();
    void clock.sleep(waitMs, begun.signal).then(() => {
      if (!begun.signal.aborted) late.abort();
    });
    try {
      return await this.#first.through(async () => {
        for (;;) {
          await this.#room(waiting);
          const next = await this.#try(work, true);
          if (next.done) return next.value;
        }
      }, waiting);
    } catch (error) {
      if (late.signal.aborted && !signal.aborted && error === late.signal.reason) {
        this.#parts.meter.count("lokits_queries_refused_total", 1, { reason: "memory" });
        throw new LimitExceeded("max_inflight_query_bytes", "too many outstanding requests", {
          ...{ status: 429, atFrontend: true, retryAfter: RETRY_SECONDS },
        });
      }
      throw error;
    } finally {
      begun.abort();
    }
  }

  async #try<T>(
    work: (share: MemoryShare) => Promise<T>,
    isFirst: boolean,
  ): Promise<{ done: true; value: T } | { done: false }> {
    const { pool, process } = this.#parts;
    const share = pool.share({ isFirst });
    let isShort = false;
    try {
      return { done: true, value: await work(share) };
    } catch (error) {
      if (!(error instanceof MemoryShort)) throw error;
      isShort = true;
      share.close();
      const wanted = Math.max(error.wanted, share.most);
      // Others may have left since it found no room: of a small one that is known only when it had the first right.
      const isKnown = isFirst || wanted > pool.allowed / 2;
      if (isKnown && pool.held <= OTHERS_PART * pool.allowed) throw tooLarge(wanted, pool.allowed);
      return { done: false };
    } finally {
      share.close();
      if (isShort || share.most >= COLLECT_BYTES) {
        const used = process.used();
        const isFull = used > FULL_PART * process.limit;
        if (isShort || isFull || share.most >= COLLECT_PART * used) process.collect(isFull);
      }
    }
  }

  /** Resolves when others have left most of the memory. */
  async #room(signal: AbortSignal): Promise<void> {
    const { pool, process, clock } = this.#parts;
    const isFull = () =>
      pool.held > OTHERS_PART * pool.allowed || process.used() > FULL_PART * process.limit;
    while (isFull()) {
      signal.throwIfAborted();
      await clock.sleep(LOOK_MS, signal);
    }
    signal.throwIfAborted();
  }
}

function tooLarge(wanted: number, allowed: number): LimitExceeded {
  return new LimitExceeded(
    "max_inflight_query_bytes",
    `the query holds too much in memory: ${wanted} bytes and more wanted, querier.max_inflight_query_bytes allows ${allowed} for all queries; consider a shorter time range, fewer series or a more specific stream selector`,
  );
}

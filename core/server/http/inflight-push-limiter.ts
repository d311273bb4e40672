/**
 * Limits the number and the memory of in-flight pushes, however slow the disk or the ingesters are.
 * A push reserves memory twice: for its body before that is read, and for its decoded form before
 * that is made. An excess push is rejected with 503, which agents retry.
 */

import {
  MemoryBudget,
  type MemoryHolder,
  type MemoryReservation,
} from "../../lib/concurrency/memory-budget.ts";
import type { Timeout } from "../../lib/concurrency/timeout.ts";
import { LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";

/** Bodies may take this fraction of the memory for pushes. The rest is needed to decode them. */
const MAX_BODIES_FRACTION = 1 / 2;
/** Bodies are always accepted up to this fraction. */
const GUARANTEED_BODIES_FRACTION = 1 / 4;
/**
 * A push waits for at most this fraction of the memory, and takes the rest regardless. Otherwise a
 * large push would wait in vain for the bodies that are queued behind it.
 */
const MAX_WAIT_FRACTION = 1 / 3;
/**
 * The pushes of tenants that have no other in flight may together take this fraction at once, even
 * if the memory is full. One tenant's flood thus does not lock the others out.
 */
const FIRST_PUSHES_FRACTION = 1 / 16;
/** How long after its arrival a push may wait for memory. */
const MAX_WAIT_MS = 5000;
const RETRY_AFTER_SECONDS = 1;

export interface InflightPushLimiterOptions {
  readonly maxPushes: number;
  /**
   * The limit on the total body size of in-flight pushes. Both compressed and decompressed bytes
   * count.
   */
  readonly maxBytes: number;
  readonly memory?: MemoryHolder | undefined;
  readonly meter: Meter;
}

export class InflightPushLimiter {
  readonly #options: InflightPushLimiterOptions;
  readonly #memory: MemoryHolder;
  readonly #firstPushes: MemoryReservation;
  readonly #pushCountByTenant = new Map<string, number>();
  #pushCount = 0;
  #totalBodyBytes = 0;

  constructor(options: InflightPushLimiterOptions) {
    this.#options = options;
    this.#memory = options.memory ?? new MemoryBudget().holder("pushes");
    this.#firstPushes = this.#memory.createReservation();
  }

  /**
   * Throws LimitExceeded (503) if too many pushes are in flight. The caller must release the
   * permit.
   */
  acquire(clock: Clock, tenant = ""): PushPermit {
    const { maxPushes } = this.#options;
    if (this.#pushCount >= maxPushes) {
      throw this.#recordRejection(
        "max_inflight_pushes",
        `too many pushes in flight: ${this.#pushCount}, limit ${maxPushes} (distributor.max_inflight_pushes)`,
      );
    }
    const isFirst = !this.#pushCountByTenant.has(tenant);
    const isExempt = (bytes: number) =>
      isFirst &&
      this.#firstPushes.usedBytes + bytes <= FIRST_PUSHES_FRACTION * this.#memory.limitBytes;
    if (!isExempt(0) && this.#totalBodyBytes > MAX_BODIES_FRACTION * this.#memory.limitBytes)
      throw this.#recordMemoryRejection();
    this.#countPushes(tenant, 1);
    const memory = isFirst ? this.#firstPushes.child() : this.#memory.createReservation();
    const body = memory.child();
    const decoded = memory.child();
    let isReleased = false;
    const deadlineMs = clock.ticksMs() + MAX_WAIT_MS;
    return {
      reserveBody: (bytes) => {
        // A body may go on arriving after its request has timed out.
        if (isReleased) throw new Unavailable("the push has ended");
        this.#reserveBody(body, bytes, isExempt(bytes));
      },
      reserveDecoded: async (bytes) => {
        this.#rejectIfTooLarge(decoded.usedBytes + bytes);
        // Only the first reservation waits, so that two pushes never wait for each other.
        if (decoded.usedBytes > 0 || isExempt(bytes)) decoded.forceReserve(bytes);
        else {
          const remainingMs = Math.max(0, deadlineMs - clock.ticksMs());
          await this.#waitForMemory(decoded, bytes, { clock, ms: remainingMs });
        }
      },
      release: () => {
        isReleased = true;
        this.#totalBodyBytes -= body.usedBytes;
        memory.close();
        this.#countPushes(tenant, -1);
      },
    };
  }

  #rejectIfTooLarge(decodedBytes: number): void {
    const { maxBytes } = this.#memory;
    if (decodedBytes <= maxBytes) return;
    throw new LimitExceeded(
      "memory",
      `request body too large: it needs ${decodedBytes} bytes of memory, and the memory limit of the process allows ${maxBytes}; send smaller batches or raise the limit`,
      { status: 413 },
    );
  }

  async #waitForMemory(memory: MemoryReservation, bytes: number, timeout: Timeout): Promise<void> {
    // A push that is alone never waits, whatever queries hold.
    if (this.#pushCount === 1) return memory.forceReserve(bytes);
    const awaitedBytes = Math.min(bytes, Math.floor(MAX_WAIT_FRACTION * memory.limitBytes));
    await memory.reserveWhenAvailable(bytes, timeout, awaitedBytes).catch(() => {
      throw this.#recordMemoryRejection();
    });
  }

  #reserveBody(body: MemoryReservation, bytes: number, isExempt: boolean): void {
    const { maxBytes } = this.#options;
    if (this.#totalBodyBytes + bytes > maxBytes) {
      throw this.#recordRejection(
        "max_inflight_push_bytes",
        `pushes in flight use too much memory: ${this.#totalBodyBytes} bytes and ${bytes} more, limit ${maxBytes} (distributor.max_inflight_push_bytes)`,
      );
    }
    // Decoded pushes may fill the memory for a moment. Bodies must still be able to queue behind them.
    const fitsQueue =
      this.#totalBodyBytes + bytes <= GUARANTEED_BODIES_FRACTION * this.#memory.limitBytes;
    if (this.#pushCount > 1 && !isExempt && !fitsQueue && bytes > this.#memory.availableBytes)
      throw this.#recordMemoryRejection();
    body.forceReserve(bytes);
    this.#totalBodyBytes += bytes;
  }

  #recordMemoryRejection(): LimitExceeded {
    const { usedBytes, limitBytes } = this.#memory;
    return this.#recordRejection(
      "memory",
      `pushes in flight use too much memory: ${usedBytes} bytes, and the memory limit of the process allows ${limitBytes}`,
    );
  }

  #recordRejection(limit: string, text: string): LimitExceeded {
    this.#options.meter.count("lokits_pushes_refused_total", 1, { limit });
    return new LimitExceeded(limit, text, { status: 503, retryAfter: RETRY_AFTER_SECONDS });
  }

  #countPushes(tenant: string, added: number): void {
    this.#pushCount += added;
    const count = (this.#pushCountByTenant.get(tenant) ?? 0) + added;
    if (count === 0) this.#pushCountByTenant.delete(tenant);
    else this.#pushCountByTenant.set(tenant, count);
    const { meter } = this.#options;
    meter.gauge("lokits_inflight_pushes", this.#pushCount);
    meter.gauge("lokits_inflight_push_bytes", this.#totalBodyBytes);
  }
}

/** The memory reservations of one admitted push. */
export interface PushPermit {
  /** Reserves memory for more of the body. Throws LimitExceeded (503) if it does not fit. */
  readonly reserveBody: (bytes: number) => void;
  /** Reserves memory for the decoded form. It waits briefly before it throws LimitExceeded. */
  readonly reserveDecoded: (bytes: number) => Promise<void>;
  readonly release: () => void;
}

/**
 * Slows pushes to the pace of the flushes when these work but keep falling behind. The backlog is
 * the size of the chunks that wait on the WAL's disk. Once it has grown for a while, it is capped at
 * the size that it has reached, so that each upload admits as many new bytes.
 *
 * An outage of the store lifts the cap: slower pushes would not end it, and the lines are safer on
 * this disk than in the shippers' queues.
 */

import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";

/** A burst that is shorter than this is absorbed by the disk. */
const GROWTH_PERIOD_MS = 5 * 60_000;
/** A backlog is ignored while it is below this size and would fit into the memory for chunks. */
const TOLERATED_BYTES = 256 << 20;

interface FlushBacklogDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

export class FlushBacklog {
  readonly #deps: FlushBacklogDeps;
  readonly #toleratedBytes: number;
  #bytes = 0;
  #periodStart: { readonly ticksMs: number; readonly bytes: number } | undefined;
  #capBytes: number | undefined;

  constructor(deps: FlushBacklogDeps, chunkMemoryBytes: number) {
    this.#deps = deps;
    this.#toleratedBytes = Math.min(TOLERATED_BYTES, chunkMemoryBytes);
  }

  /** Throws Unavailable while the backlog is at its cap. */
  admitPush(): void {
    if (this.#capBytes === undefined || this.#bytes < this.#capBytes) return;
    this.#deps.meter.count("lokits_pushes_refused_total", 1, { limit: "flush_backlog" });
    throw new Unavailable(
      `lines arrive faster than the ingester stores them, and ${this.#bytes} bytes are waiting; raise ingester.concurrent_flushes if the object store is slow, or add CPU or ingesters`,
    );
  }

  /** Call it every few seconds. */
  update(bytes: number, { isStoreDown }: { isStoreDown: boolean }): void {
    const { clock, logger } = this.#deps;
    this.#bytes = bytes;
    if (isStoreDown || bytes <= this.#toleratedBytes) {
      if (this.#capBytes !== undefined) logger.log("info", "pushes are no longer slowed down");
      this.#periodStart = undefined;
      this.#capBytes = undefined;
      return;
    }
    const now = { ticksMs: clock.ticksMs(), bytes };
    const start = (this.#periodStart ??= now);
    if (this.#capBytes !== undefined || now.ticksMs - start.ticksMs < GROWTH_PERIOD_MS) return;
    this.#periodStart = now;
    if (bytes <= start.bytes) return;
    this.#capBytes = bytes;
    logger.log("error", "flushes keep falling behind: pushes are slowed down with 503", { bytes });
  }
}

/**
 * Limits the streams of an ingester's open snapshots. One that ran out of memory later would make its
 * querier fetch the lines instead, which takes far more on both sides.
 *
 * A snapshot that does not fit is refused at once, and the querier opens all of its own again later.
 * If it waited here, queries could each hold one ingester while they wait for another.
 */
import { SNAPSHOTS_BUSY } from "../../../cluster/rpc/snapshot.ts";
import type { MemoryHolder } from "../../../lib/concurrency/memory-budget.ts";
import { Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";

/** The memory for listing and scanning a stream, with room for small queries beside it. */
const BYTES_PER_STREAM = 1000;
/** Snapshots of fewer streams are neither counted nor refused. */
const MIN_STREAMS = 2000;
/** An older snapshot is not counted, so that a stalled reader holds up others only for this long. */
const COUNTED_FOR_MS = 30_000;

export class SnapshotAdmission {
  readonly #pool: MemoryHolder;
  readonly #clock: Clock;
  readonly #open = new Set<{ readonly streams: number; readonly untilMs: number }>();

  constructor(pool: MemoryHolder, clock: Clock) {
    this.#pool = pool;
    this.#clock = clock;
  }

  /** Returns the function to call when the snapshot ends, or throws Unavailable. */
  admit(streams: number): () => void {
    if (streams < MIN_STREAMS) return () => {};
    const nowMs = this.#clock.ticksMs();
    let others = 0;
    for (const open of this.#open) if (open.untilMs > nowMs) others += open.streams;
    if (others > 0 && BYTES_PER_STREAM * (others + streams) > this.#pool.limitBytes)
      throw new Unavailable(SNAPSHOTS_BUSY);
    const entry = { streams, untilMs: nowMs + COUNTED_FOR_MS };
    this.#open.add(entry);
    return () => this.#open.delete(entry);
  }
}

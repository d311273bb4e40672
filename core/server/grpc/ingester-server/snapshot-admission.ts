/**
 * Limits the streams of an ingester's open snapshots. One that ran out of memory later would make its
 * querier fetch the lines instead, which takes far more on both sides.
 *
 * A snapshot that does not fit is refused at once, and the querier opens all of its own again later.
 * If it waited here, queries could each hold one ingester while they wait for another.
 */
import { SNAPSHOTS_BUSY } from "../../../cluster/rpc/snapshot.ts";
import type { MemoryHolder } from "../../../lib/concurrency/memory-budget.ts";
import { checkPassSize } from "../../../lib/labels/stream-pass.ts";
import { TooManyStreams, Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { StreamPass } from "../../../ports/log-source.ts";

/** The memory for listing and scanning a stream, with room for small queries beside it. */
const BYTES_PER_STREAM = 1000;
/** Snapshots of fewer streams are neither counted nor refused. */
const MIN_STREAMS = 2000;
/** A snapshot that has been idle for longer is not counted, so that a stalled reader holds up no others. */
const COUNTED_FOR_MS = 30_000;
/** So many unlisted streams take as much of a querier's memory as one that is described. */
const UNLISTED_PER_STREAM = 8;
/** A pass of unlisted streams may take this fraction of the pool's maximum, which it always has. */
const PASS_MEMORY_FRACTION = 1 / 8;

export interface AdmittedSnapshot {
  /** Call it regularly while the snapshot is being scanned. */
  noteWork(): void;
  end(): void;
}

export const NOT_COUNTED: AdmittedSnapshot = { noteWork() {}, end() {} };

export class SnapshotAdmission {
  readonly #pool: MemoryHolder;
  readonly #clock: Clock;
  readonly #open = new Set<{ readonly streams: number; untilMs: number }>();

  constructor(pool: MemoryHolder, clock: Clock) {
    this.#pool = pool;
    this.#clock = clock;
  }

  /**
   * Throws TooManyStreams if a pass of unlisted streams must be divided. The error has the number of
   * described streams that would need as many passes.
   */
  checkUnlisted(streams: number, pass: StreamPass | undefined): void {
    if (pass === undefined || pass.maxStreams === 0 || streams <= pass.maxStreams) return;
    if (pass.isTentative) throw new TooManyStreams(Math.ceil(streams / UNLISTED_PER_STREAM));
    const fitting = (PASS_MEMORY_FRACTION * this.#pool.maxBytes) / BYTES_PER_STREAM;
    const factor = Math.max(1, Math.min(UNLISTED_PER_STREAM, fitting / pass.maxStreams));
    checkPassSize(Math.ceil(streams / factor), pass);
  }

  /** Whether a snapshot that has run out of memory may fit once the others have ended. */
  get hasSeveralOpen(): boolean {
    return this.#open.size > 1;
  }

  /** Throws Unavailable if the snapshot must wait. */
  admit(streams: number): AdmittedSnapshot {
    if (streams < MIN_STREAMS) return NOT_COUNTED;
    const nowMs = this.#clock.ticksMs();
    let others = 0;
    for (const open of this.#open) if (open.untilMs > nowMs) others += open.streams;
    if (others > 0 && BYTES_PER_STREAM * (others + streams) > this.#pool.limitBytes)
      throw new Unavailable(SNAPSHOTS_BUSY);
    const entry = { streams, untilMs: nowMs + COUNTED_FOR_MS };
    this.#open.add(entry);
    return {
      noteWork: () => {
        entry.untilMs = this.#clock.ticksMs() + COUNTED_FOR_MS;
      },
      end: () => void this.#open.delete(entry),
    };
  }
}

/**
 * Bounds the memory of a scan over very many streams. Its list of streams and chunks takes far more
 * than its result, so it reads them in passes, each with a part of the streams. All sources agree on a
 * stream's pass, so duplicates are still found.
 *
 * A scan first tries to list few streams. If a source reports more, it waits until their list fits
 * beside those of other scans. Running out of memory later would waste the work of all sources.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import { TooManyStreams } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { StreamPass } from "../../../ports/log-source.ts";
import type { PassPlans, PlannedPass, ScanKey } from "./pass-plans.ts";

/** The labels of a stream from another process, with a few chunks and their scan state. */
const LISTED_STREAM_BYTES = 2500;
/** Passes are planned this much smaller than they may be, because hashing divides streams unevenly. */
const MARGIN = 1.2;
/** Beyond this many passes, the streams share their hash, and dividing them further is useless. */
const MAX_PASSES = 1 << 12;

/** A scan with up to this fraction of a full pass needs no permit. Two full passes may run at once. */
const PERMITS_PER_PASS = 8;

export interface PassContext {
  readonly memory: MemoryReservation;
  readonly signal?: AbortSignal | undefined;
  readonly listPermits?: ListPermits | undefined;
  readonly passPlans?: PassPlans | undefined;
}

export class ListPermits {
  readonly #permits = new Semaphore(2 * PERMITS_PER_PASS);
  /** Scans that took their permits in turns could each end up with too few. */
  readonly #lock = new Semaphore(1);

  /** Returns the function that releases them. */
  acquire(count: number, signal: AbortSignal | undefined): Promise<() => void> {
    return this.#lock.run(async () => {
      const held: (() => void)[] = [];
      const releaseAll = () => {
        for (const release of held) release();
      };
      try {
        while (held.length < count) held.push(await this.#permits.acquire(signal));
      } catch (error) {
        releaseAll();
        throw error;
      }
      return releaseAll;
    }, signal);
  }
}

/**
 * Yields what `read` yields for each pass. Usually one has all streams, and its `count` is 1. `read`
 * must list its streams before it has any effect, because a source may refuse the pass.
 */
export async function* readInPasses<T>(
  read: (pass: StreamPass) => AsyncIterable<T>,
  scan: ScanKey,
  context: PassContext,
): AsyncGenerator<T> {
  const maxStreams = chooseMaxStreams(context);
  const { minStreams } = FAST_PATHS.streamPasses.thresholds;
  const fewStreams = maxStreams && Math.max(minStreams, Math.ceil(maxStreams / PERMITS_PER_PASS));
  const earlier = maxStreams > 0 ? context.passPlans?.get(scan) : undefined;
  if (earlier !== undefined) FAST_PATHS.streamPasses.uses++;
  const passes = [...(earlier ?? [TENTATIVE])];
  for (let position = 0; position < passes.length;) {
    const { index, count, permits } = passes[position]!;
    const pass: StreamPass =
      passes[position] === TENTATIVE
        ? { index, count, maxStreams: fewStreams, isTentative: true }
        : { index, count, maxStreams: count < MAX_PASSES ? maxStreams : 0 };
    const release = permits > 0 && (await context.listPermits?.acquire(permits, context.signal));
    try {
      yield* read(pass);
      position++;
    } catch (error) {
      if (!(error instanceof TooManyStreams)) throw error;
      FAST_PATHS.streamPasses.uses++;
      passes.splice(position, 1, ...dividePass(pass, (MARGIN * error.streams) / maxStreams));
      context.passPlans?.set(scan, [...passes]);
    } finally {
      if (release) release();
    }
  }
}

const TENTATIVE: PlannedPass = { index: 0, count: 1, permits: 0 };

/** `fullPasses` is the size of the pass, in units of the largest one that fits. */
function dividePass({ index, count }: StreamPass, fullPasses: number): PlannedPass[] {
  const parts = Math.ceil(fullPasses);
  const permits = Math.ceil((PERMITS_PER_PASS * fullPasses) / parts);
  return Array.from({ length: parts }, (_, part) => ({
    index: index + count * part,
    count: count * parts,
    permits,
  }));
}

/** Returns 0 if there is no limit. */
function chooseMaxStreams({ memory }: PassContext): number {
  const { isEnabled, thresholds } = FAST_PATHS.streamPasses;
  // The holder's maximum is constant, so a repeated query has the same passes and finds their cache.
  const fitting = (thresholds.memoryFraction * memory.holder.maxBytes) / LISTED_STREAM_BYTES;
  if (!isEnabled || !Number.isFinite(fitting)) return 0;
  return Math.ceil(Math.max(1, thresholds.minStreams, fitting));
}

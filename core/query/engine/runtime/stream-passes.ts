/**
 * Bounds the memory of a scan over very many streams. Its list of streams and chunks takes far more
 * than its result, so it reads them in passes, each with a part of the streams. All sources agree on a
 * stream's pass, so duplicates are still found.
 */
import { TooManyStreams } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { StreamPass } from "../../../ports/log-source.ts";
import type { ScanContext } from "./context.ts";

/** The labels of a stream from another process, with a few chunks and their scan state. */
const LISTED_STREAM_BYTES = 2500;
/** Passes are planned this much smaller than they may be, because hashing divides streams unevenly. */
const MARGIN = 1.2;
/** Beyond this many passes, the streams share their hash, and dividing them further is useless. */
const MAX_PASSES = 1 << 12;

/**
 * Yields what `read` yields for each pass. Usually one has all streams, and its `count` is 1. `read`
 * must list its streams before it has any effect, because a source may refuse the pass.
 */
export async function* readInPasses<T>(
  read: (pass: StreamPass) => AsyncIterable<T>,
  context: ScanContext,
): AsyncGenerator<T> {
  const pending: StreamPass[] = [{ index: 0, count: 1, maxStreams: chooseMaxStreams(context) }];
  for (let pass = pending.pop(); pass !== undefined; pass = pending.pop()) {
    const release = pass.count > 1 ? await context.passPermits?.acquire(context.signal) : undefined;
    try {
      yield* read(pass);
    } catch (error) {
      if (!(error instanceof TooManyStreams)) throw error;
      FAST_PATHS.streamPasses.uses++;
      const count = pass.count * Math.ceil((MARGIN * error.streams) / pass.maxStreams);
      const maxStreams = count < MAX_PASSES ? pass.maxStreams : 0;
      for (let index = pass.index; index < count; index += pass.count)
        pending.push({ index, count, maxStreams });
    } finally {
      release?.();
    }
  }
}

function chooseMaxStreams({ memory }: ScanContext): number {
  const { isEnabled, thresholds } = FAST_PATHS.streamPasses;
  // The holder's maximum is constant, so a repeated query has the same passes and finds their cache.
  const fitting = (thresholds.memoryFraction * memory.holder.maxBytes) / LISTED_STREAM_BYTES;
  if (!isEnabled || !Number.isFinite(fitting)) return 0;
  return Math.ceil(Math.max(1, thresholds.minStreams, fitting));
}

/**
 * Digests the inputs that a selector has in each of some time windows, without reading lines. A
 * frontend serves a cached result only while the digest of its window is unchanged.
 *
 * A stored chunk is immutable, and is identified by its checksum. Lines in memory are only ever
 * added, so their number identifies them. A flush or a compaction changes a digest needlessly.
 */

import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import type { LogSource, Select, Span } from "../../../ports/log-source.ts";
import type { DigestWindows } from "../../../ports/query-service.ts";
import { floorTo } from "../plan/steps.ts";
import { RangeDigests } from "../scan/range-digests.ts";

/** Returns a digest for each window, or "" if an input has no identity or could not be listed. */
export async function digestInputs(
  source: LogSource,
  select: Select & Required<Pick<Select, "signal" | "stats">>,
  { first, step, length, count }: DigestWindows,
  pacer: Pacer,
): Promise<string[]> {
  const digests = new RangeDigests(count);
  const findLastStarted = (time: bigint) => Number(floorTo(time - first, step) / step);
  const add = ({ minTime, maxTime }: Pick<Span, "minTime" | "maxTime">, identity?: number[]) => {
    const low = Math.max(0, findLastStarted(minTime - length) + 1);
    const high = Math.min(count - 1, findLastStarted(maxTime));
    if (low <= high) digests.add(low, high, identity);
  };
  // Remote ingesters keep their snapshots until the signal aborts.
  const done = new AbortController();
  const signal = deriveSignal(select.signal, done.signal);
  try {
    for (const { stream, spans } of await source.streams(
      { ...select, signal },
      { listsOnly: true },
    )) {
      const streamId = toInt32(stream.fingerprint);
      for (const span of spans) {
        if (span.kind === "stored") {
          const { checksum, fromMs, throughMs } = span.chunk.ref;
          add(span, span.hasDeletes ? undefined : [checksum, fromMs, throughMs]);
        } else if (span.kind === "remote") {
          add(span, span.version ? [streamId, span.version.a, span.version.b] : undefined);
        } else {
          for (const block of await span.open())
            add(block, [streamId, block.rows, block.bytes, toInt32(block.minTime)]);
        }
      }
      await pacer.step();
    }
  } finally {
    done.abort();
  }
  digests.finish();
  const isComplete = select.stats.warnings.length === 0;
  return Array.from({ length: count }, (_, index) => (isComplete ? digests.print(index) : ""));
}

function toInt32(value: bigint): number {
  return Number(BigInt.asIntN(32, value));
}

/**
 * Makes the replicas of a stream cut their chunks at the same lines, so that only one has to upload
 * them. Time is divided into periods of `max_chunk_age`, and of `sync_period` if it is set. The first
 * line of a new period starts a new chunk. The fingerprint shifts the periods, which spreads the
 * flushes of different streams over time.
 */

import { NS_PER_MS } from "../../model/time.ts";
import type { IngesterSettings } from "./settings.ts";
import type { FlushReason, MemChunk, Stream } from "./stream.ts";

/**
 * Call it for a stream's newest line once that has reached `stream.nextCutMs`. Returns why the open
 * chunk ends before the line, if it does.
 */
export function passCut(
  stream: Stream,
  chunk: MemChunk | undefined,
  { previousMs, timeMs }: { previousMs: number; timeMs: number },
  { maxChunkAgeMs, syncPeriodMs, syncMinUtilization }: IngesterSettings,
): FlushReason | undefined {
  const findNext = (periodMs: number, afterMs: number) => {
    if (!(periodMs >= 1)) return Number.POSITIVE_INFINITY;
    const shiftMs = Number(
      (stream.fingerprint % (BigInt(Math.floor(periodMs)) * NS_PER_MS)) / NS_PER_MS,
    );
    return (Math.floor((afterMs + shiftMs) / periodMs) + 1) * periodMs - shiftMs;
  };
  stream.nextCutMs = Math.min(findNext(maxChunkAgeMs, timeMs), findNext(syncPeriodMs, timeMs));
  if (chunk === undefined || chunk.builder.rows === 0) return undefined;
  if (timeMs >= findNext(maxChunkAgeMs, previousMs)) return "max_age";
  if (timeMs < findNext(syncPeriodMs, previousMs)) return undefined;
  return chunk.builder.utilization > syncMinUtilization ? "synced" : undefined;
}

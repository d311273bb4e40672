/**
 * Keeps the chunks of an ingester without replicas from reaching `max_chunk_age` together. After a
 * start or a flush of everything, all streams begin a chunk within seconds. Storing and indexing
 * hours of their lines at once would take the CPU and memory of queries for many minutes, and would
 * recur in every period.
 *
 * Such chunks are closed early, one after another, which gives each stream its own phase. Once the
 * ages are evenly distributed, no chunk is. Replicas spread their chunks by chunk-cuts.ts instead.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { findCurrentChunk } from "./append.ts";
import type { InstanceMap } from "./instance.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk } from "./stream.ts";

/** A flush of less than this ends within a minute, and is not worth smaller chunks. */
const MIN_SPREAD_BYTES = 512 << 20;
/** Storing and indexing a chunk costs as much as this many bytes of lines. */
const CHUNK_COST_BYTES = 16 << 10;
/**
 * Chunks may be closed at this multiple of the rate that evenly distributed ages have. A chunk is
 * thus never closed in the first quarter of its period.
 */
const MAX_RATE_FACTOR = 4 / 3;
const AGE_CLASSES = 64;
const STREAMS_PER_STEP = 256;

interface Candidate {
  readonly chunk: MemChunk;
  /** Orders the chunks of one age, whatever their size. */
  readonly fingerprint: bigint;
}

/** Closes as many of the oldest chunks as would otherwise exceed the rate later. */
export async function closeChunksEarly(
  instances: InstanceMap,
  { maxChunkAgeMs }: IngesterSettings,
  pacer: Pacer,
  minBytes = MIN_SPREAD_BYTES,
): Promise<void> {
  const byAge = Array.from({ length: AGE_CLASSES }, (): Candidate[] => []);
  let count = 0;
  let bytes = 0;
  let visited = 0;
  for (const instance of instances) {
    for (const stream of instance.streams()) {
      if (++visited % STREAMS_PER_STEP === 0) await pacer.step();
      const chunk = findCurrentChunk(stream);
      if (chunk === undefined || chunk.closed || chunk.builder.rows === 0) continue;
      const { minTime, maxTime } = chunk.builder.bounds();
      const age = Number(maxTime - minTime) / (1e6 * maxChunkAgeMs);
      // An older chunk is due anyway.
      byAge[Math.floor(AGE_CLASSES * age)]?.push({ chunk, fingerprint: stream.fingerprint });
      count++;
      bytes += CHUNK_COST_BYTES + chunk.builder.rowBytes;
    }
  }
  if (bytes < minBytes) return;
  let excess = countExcess(byAge, count);
  for (const candidates of byAge.toReversed()) {
    if (excess <= 0) return;
    candidates.sort((a, b) => (a.fingerprint < b.fingerprint ? -1 : 1));
    for (const { chunk } of candidates.slice(0, excess)) {
      if (!chunk.closed) chunk.closeReason = "max_age";
      chunk.closed = true;
    }
    excess -= candidates.length;
  }
}

/** Returns the most by which the chunks of some age or more exceed what their remaining time allows. */
function countExcess(byAge: readonly Candidate[][], count: number): number {
  let older = 0;
  let excess = 0;
  for (let age = AGE_CLASSES - 1; age >= 0; age--) {
    older += byAge[age]!.length;
    const allowed = MAX_RATE_FACTOR * count * (1 - age / AGE_CLASSES);
    excess = Math.max(excess, Math.floor(older - allowed));
  }
  return excess;
}

/** Encodes an in-memory chunk and uploads it, yielding between steps. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { release } from "../../lib/bytes/release.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { encodeObject } from "../../storage/chunk/object.ts";
import { roundToKb } from "../../storage/store/index/estimate-volume.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import type { DueStream } from "./flush-policy.ts";
import type { MemChunk } from "./stream.ts";

export interface StreamChunk extends DueStream {
  readonly chunk: MemChunk;
}

export interface PutChunkResult {
  readonly ref: ChunkRef;
  readonly bytes: number;
  readonly encodeMs: number;
}

export async function putChunk(
  { instance, stream, chunk }: StreamChunk,
  sink: ChunkSink,
  clock: Clock,
): Promise<PutChunkResult> {
  const { tenant } = instance;
  const { fingerprint, labels } = stream;
  const { builder } = chunk;
  const startMs = clock.ticksMs();
  const pacer = new Pacer(clock, undefined, "ingest");
  const inner = await builder.close(() => pacer.step());
  await pacer.step();
  const { minTime, maxTime } = builder.bounds();
  const fromMs = nsToMs(minTime);
  const throughMs = nsToMsCeil(maxTime);
  const object = encodeObject({ tenant, fingerprint, fromMs, throughMs, labels, chunk: inner });
  release(inner);
  const ref: ChunkRef = {
    fromMs,
    throughMs,
    checksum: crc32c(object),
    kb: roundToKb(builder.uncompressedSize),
    entries: builder.rows,
  };
  const encodeMs = clock.ticksMs() - startMs;
  await sink.put({ tenant, labels, fingerprint, ref, object });
  const bytes = object.length;
  release(object);
  return { ref, bytes, encodeMs };
}

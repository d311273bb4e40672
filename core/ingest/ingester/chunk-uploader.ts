/** Reads the rows of planned chunks, encodes them as Loki's chunks, and uploads those. */

import { release } from "../../lib/bytes/release.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { type Block, sumRows } from "../../model/block.ts";
import { getChunkFormat, periodAt, type Schema } from "../../model/schema.ts";
import { nsToMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { InMemoryBlock } from "../../ports/log-source.ts";
import { ChunkBuilder } from "../../storage/chunk/builder.ts";
import { groupOverlappingBlocks, mergeBlocks } from "../../storage/chunk/merge.ts";
import { decodeEncodedBlock } from "../../storage/store/open-span.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { ChunkDigests } from "../recent/chunk-digests.ts";
import type { RecentLines } from "../recent/recent-lines.ts";
import { releaseBlocks } from "../recent/row-collector.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import { splitChunks } from "./due-chunks.ts";
import type { IngesterSettings } from "./settings.ts";
import type { StoredRows } from "./upload-log.ts";

/** The rows that are read at once. Each frame that they are in is decoded once. */
const MAX_READ_BYTES = 16 << 20;
const READ_FRACTION = 1 / 16;
/** The limit on the rows of the chunks that are being encoded and uploaded at once. */
const MAX_IN_FLIGHT_BYTES = 16 << 20;
/** A smaller chunk says little about how well its stream compresses. */
const MIN_SAMPLE_FRACTION = 1 / 4;

export interface UploaderDeps {
  readonly lines: RecentLines<Stream>;
  readonly sink: ChunkSink;
  readonly holder: MemoryHolder;
  readonly settings: IngesterSettings;
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly clock: Clock;
}

/** What was uploaded of a planned chunk. */
export interface Upload extends StoredRows {
  readonly builder: ChunkBuilder;
  readonly bytes: number;
  readonly encodeMs: number;
}

/** Returns a function that takes the rows out of a block that need no upload, if there are any. */
export type FindStoredRows = (chunk: Chunk) => Promise<((block: Block) => Block) | undefined>;

export interface UploadOptions {
  readonly pacer: Pacer;
  readonly signal?: AbortSignal | undefined;
  readonly findStoredRows?: FindStoredRows | undefined;
  /** `upload` is undefined if no row of the chunk was left. */
  onDone(chunk: Chunk, upload: Upload | undefined): void;
  onFailure(error: unknown): void;
}

/** The chunks must be closed, and sorted by tenant and key. It never rejects. */
export async function uploadChunks(
  chunks: readonly Chunk[],
  deps: UploaderDeps,
  options: UploadOptions,
): Promise<void> {
  const { lines, holder, settings } = deps;
  const { pacer, signal, onDone, onFailure } = options;
  const maxBytes = Math.min(MAX_READ_BYTES, READ_FRACTION * holder.maxBytes);
  for (const batch of splitChunks(chunks, { maxChunks: Infinity, maxBytes })) {
    if (signal?.aborted) return;
    const memory = holder.createReservation();
    memory.forceReserve(Math.min(maxBytes, 2 * batch.reduce((sum, { bytes }) => sum + bytes, 0)));
    try {
      const found = await lines.readChunks(batch, pacer);
      const upload = async (index: number) => {
        const chunk = batch[index]!;
        await uploadChunk(chunk, found[index]!.splice(0), deps, options).then(
          (result) => onDone(chunk, result),
          onFailure,
        );
      };
      await forEachConcurrent(batch.keys(), upload, {
        concurrency: settings.concurrentFlushes,
        maxBytes: MAX_IN_FLIGHT_BYTES,
        sizeOf: (index) => batch[index]!.bytes,
        signal,
      });
    } catch (error) {
      onFailure(error);
    } finally {
      memory.close();
    }
  }
}

async function uploadChunk(
  chunk: Chunk,
  blocks: readonly InMemoryBlock[],
  { sink, settings, schema, codecs, clock }: UploaderDeps,
  { pacer, findStoredRows }: UploadOptions,
): Promise<Upload | undefined> {
  const { stream } = chunk;
  const { tenant, fingerprint, labels } = stream;
  const withoutStored = await findStoredRows?.(chunk);
  await pacer.step();
  const startMs = clock.ticksMs();
  const options = {
    format: getChunkFormat(periodAt(schema, nsToMs(chunk.minTime))),
    encoding: ENCODINGS[settings.chunkEncoding],
    blockSize: settings.chunkBlockSize,
    targetSize: settings.chunkTargetSize,
    codecs,
  };
  const builder = new ChunkBuilder(
    options,
    blocks.reduce((sum, { bytes }) => sum + bytes, 0),
  );
  // Other replicas skip their upload if this digest is theirs, so it must be that of the stored rows.
  const isWhole = withoutStored === undefined && sumRows(blocks) === chunk.rows;
  const digests = isWhole ? chunk.digests : chunk.digests && new ChunkDigests();
  for (const overlapping of groupOverlappingBlocks(blocks)) {
    const { block } = mergeBlocks(overlapping.map(decodeEncodedBlock));
    const batch = withoutStored?.(block) ?? block;
    for (let row = 0; row < batch.rows; row++) builder.append(batch, row);
    if (!isWhole) digests?.addRows({ batch, first: 0, end: batch.rows });
    await pacer.step();
  }
  releaseBlocks(blocks);
  if (builder.rows === 0) return undefined;
  const { ref, object, chunkBytes } = await builder.closeAs(stream);
  if (chunkBytes >= MIN_SAMPLE_FRACTION * settings.chunkTargetSize || chunk.closeReason === "full")
    stream.compressionRatio = chunk.bytes / chunkBytes;
  const encodeMs = clock.ticksMs() - startMs;
  chunk.segment ??= { isQueued: false };
  await sink.put({ tenant, labels, fingerprint, ref, object, segment: chunk.segment });
  const bytes = object.length;
  release(object);
  const { a = 0, b = 0 } = digests ?? {};
  return { ref, ...builder.bounds(), a, b, builder, bytes, encodeMs };
}

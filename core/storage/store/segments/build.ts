/**
 * Builds and uploads the index segments (search indexes over chunk contents) for a set of chunks.
 * Both ingesters and the compactor write segments through this file.
 */

import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { decodeObject } from "../../chunk/object.ts";
import { isObjectRefused } from "../../objstore/failure.ts";
import {
  type BuiltSegment,
  type CopyInput,
  SegmentBuilder,
  type SegmentInput,
} from "../../segment/builder.ts";
import { clusterChunks } from "../../segment/cluster-chunks.ts";
import type { ChunkStore } from "../chunks/chunk-store.ts";
import type { ChunkLocation } from "../sink.ts";
import { CopyPlan, type CopySource } from "./copy-plan.ts";
import {
  parseListing,
  partitionDay,
  type SegmentFile,
  type SegmentName,
  segmentKey,
} from "./keys.ts";

/** A chunk to index, with the sizes that its index entry has. */
export type BuildInput = ReadInput | (CopyInput & { readonly ref: ChunkRef });

interface ReadInput extends SegmentInput {
  readonly ref: ChunkRef;
  /** Set if nothing else uses the buffer of `chunk`, so that it can be moved to another thread. */
  readonly isDisposable?: boolean;
}

/** One segment under construction, possibly on another thread. */
export interface SegmentBuild {
  /** The memory that the segments from which it copies may take, if that is less than usual. */
  readonly maxCopyBytes?: number;
  /**
   * Resolves to true when the segment is full. `copyBytes` is the memory that those segments take
   * during the whole build.
   */
  add(inputs: readonly BuildInput[], copyBytes?: number): Promise<boolean>;
  finish(): Promise<BuiltSegment>;
  /** Releases a build that will not be finished. */
  cancel(): void;
}

/** `expectedKb` is the uncompressed size of the chunks, 0 if unknown. */
export type StartBuild = (expectedKb: number) => SegmentBuild;

/** Builds on this thread. With a clock it yields to other work. */
export function startInlineBuild(
  codecs: Codecs,
  clock?: Clock,
  maxChunkBytes?: number,
): SegmentBuild {
  const pacer = clock && new Pacer(clock, undefined, "background");
  const builder = new SegmentBuilder(codecs, () => pacer?.step(), maxChunkBytes);
  return {
    async add(inputs) {
      for (const input of inputs)
        await ("chunk" in input ? builder.add(input) : builder.copy(input));
      return builder.isFull;
    },
    finish: () => builder.finish(),
    cancel() {},
  };
}

export interface SourceChunk extends ChunkLocation, Pick<SegmentInput, "chunkOffset"> {
  readonly labels: Labels;
  /** A copy of the chunk without its object header, if there is one. The build consumes it. */
  readonly bytes?: Uint8Array | undefined;
  readonly copySource?: CopySource | undefined;
}

export interface WrittenSegment {
  readonly file: SegmentFile;
  readonly chunks: readonly SourceChunk[];
}

export interface BuildContext {
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly startBuild: StartBuild;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly signal?: AbortSignal | undefined;
  /** Called for each chunk that is read, with the reason if it is unusable. */
  readonly onChunk?: ((chunk: ChunkLocation, problem?: string) => void) | undefined;
}

/**
 * The maximum total `chunkWeight` of a segment: 512 MiB of lines, 2 million lines or 16,384 chunks.
 */
export const MAX_SEGMENT_WEIGHT = 512 << 10;
/** The total weight of the chunks that are loaded and passed to the builder at a time. */
const BATCH_WEIGHT = 8 << 10;
const CONCURRENT_FETCHES = 16;
const MAX_COPY_BYTES = 160 << 20;

/**
 * Estimates the cost of indexing a chunk, in KiB of lines. A line counts as at least a quarter of a
 * KiB, and a chunk as at least 32 KiB. A chunk of unknown size, from a BoltDB index, counts as 512
 * KiB.
 */
export function chunkWeight({ kb, entries }: ChunkRef): number {
  return entries === 0 && kb === 0 ? 512 : Math.max(kb, entries / 4, 32);
}

/**
 * Writes segments and yields each one after its upload. All chunks must belong to one
 * tenant and day; missing and corrupt ones are skipped. The segments' creation times are later than
 * `newerThanMs`, even if the clock is behind.
 */
export async function* writeSegments(
  chunks: readonly SourceChunk[],
  context: BuildContext,
  newerThanMs = 0,
): AsyncGenerator<WrittenSegment> {
  // Splitting by time lets a short query read few of the segments of a large day.
  const byTime = chunks.toSorted((a, b) => a.ref.throughMs - b.ref.throughMs);
  for (const group of splitByWeight(byTime, MAX_SEGMENT_WEIGHT)) {
    const batches = splitByWeight(clusterChunks(group), BATCH_WEIGHT);
    while (batches.length > 0) {
      const written = await writeOrReread(batches, context, newerThanMs);
      if (written !== undefined) yield written;
    }
  }
}

/** If a segment cannot be copied from although its checksum is right, reads all chunks instead. */
async function writeOrReread(batches: SourceChunk[][], context: BuildContext, newerThanMs: number) {
  const all = [...batches];
  try {
    return await writeSegment(batches, context, newerThanMs);
  } catch (err) {
    if (!(err instanceof Corrupt && all.flat().some(({ copySource }) => copySource))) throw err;
    context.logger.log("warn", "failed to copy from an index segment, reading its chunks", { err });
    const reread = all.map((batch) => batch.map((chunk) => ({ ...chunk, copySource: undefined })));
    batches.splice(0, batches.length, ...reread);
    return await writeSegment(batches, context, newerThanMs);
  }
}

/** Consumes batches until the segment is full. */
async function writeSegment(
  batches: SourceChunk[][],
  context: BuildContext,
  newerThanMs: number,
): Promise<WrittenSegment | undefined> {
  const { clock, meter, signal } = context;
  const build = context.startBuild(batches.flat().reduce((sum, { ref }) => sum + ref.kb, 0));
  const copies = new CopyPlan(
    batches.flat(),
    Math.min(MAX_COPY_BYTES, build.maxCopyBytes ?? Infinity),
  );
  const added: SourceChunk[] = [];
  let isFull = false;
  let built: BuiltSegment | undefined;
  try {
    while (batches.length > 0 && !isFull) {
      signal?.throwIfAborted();
      const batch = batches.shift()!;
      const inputs = await mapConcurrent(batch, CONCURRENT_FETCHES, async (chunk) => {
        const copy = await copies.takeInput(chunk, context);
        return copy ? { ...copy, ref: chunk.ref } : await readInput(chunk, context);
      });
      added.push(...batch.filter((_, i) => inputs[i] !== undefined));
      isFull = await build.add(
        inputs.filter((input) => input !== undefined),
        copies.peakBytes,
      );
    }
    if (added.length === 0) return undefined;
    built = await build.finish();
  } finally {
    if (built === undefined) build.cancel();
  }
  // Remove from the end, so that the remaining indexes stay valid.
  for (const index of built.damaged.toReversed())
    reportUnusable(added.splice(index, 1)[0]!, "a block cannot be decoded", context);
  if (added.length === 0) return undefined;
  const ends = added.map(({ ref }) => ref.throughMs);
  const name = {
    tenant: added[0]!.tenant,
    day: partitionDay(added[0]!.ref),
    createdMs: Math.max(Math.floor(clock.nowMs()), newerThanMs + 1),
    firstEndMs: Math.min(...ends),
    lastEndMs: Math.max(...ends),
    footerSize: built.footerSize,
    isFull,
  };
  const file = await putSegment(name, built.bytes, context);
  meter.count("lokits_segments_written_total", 1);
  return { file, chunks: added };
}

export async function putSegment(
  name: SegmentName,
  bytes: Uint8Array,
  { objects, meter, signal }: Pick<BuildContext, "objects" | "meter" | "signal">,
): Promise<SegmentFile> {
  const key = segmentKey(name, crc32c(bytes));
  await objects.put(key, bytes, signal && { signal });
  meter.count("lokits_segment_written_bytes_total", bytes.length);
  return parseListing([{ key, size: bytes.length }])[0]!;
}

function reportUnusable(chunk: ChunkLocation, err: string, context: BuildContext): void {
  context.logger.log("warn", "chunk is not indexed", { key: context.chunks.formatKey(chunk), err });
  context.onChunk?.(chunk, err);
}

/**
 * Loads a chunk, or reports it and returns undefined if it is unusable. It bypasses the chunk cache
 * to avoid evicting what queries use.
 */
async function readInput(
  source: SourceChunk,
  context: BuildContext,
): Promise<ReadInput | undefined> {
  const { chunks, signal, onChunk } = context;
  const { fingerprint, ref, bytes, chunkOffset } = source;
  if (bytes !== undefined)
    return { fingerprint, ref, chunk: bytes, chunkOffset, isDisposable: true };
  try {
    const object = await chunks.readRange(source, undefined, signal);
    if (object === undefined) throw new Corrupt("the chunk is missing");
    const { chunk } = decodeObject(object, { checksum: ref.checksum });
    onChunk?.(source);
    return { fingerprint, ref, chunk, chunkOffset: object.length - chunk.length };
  } catch (error) {
    if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
    reportUnusable(source, error.message, context);
    return undefined;
  }
}

function splitByWeight(chunks: readonly SourceChunk[], maxWeight: number): SourceChunk[][] {
  const groups: SourceChunk[][] = [];
  // Starting at infinity makes the first chunk open a group.
  let weight = Number.POSITIVE_INFINITY;
  for (const chunk of chunks) {
    weight += chunkWeight(chunk.ref);
    if (weight > maxWeight) {
      groups.push([]);
      weight = chunkWeight(chunk.ref);
    }
    groups.at(-1)!.push(chunk);
  }
  return groups;
}

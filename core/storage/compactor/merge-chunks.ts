/**
 * Merges the small chunks of each stream in old tables. Settings and logs call this "joining".
 * Groups of chunks are chosen from the index; each group is then decoded, deduplicated, encoded as
 * fewer chunks and verified.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Meter } from "../../ports/meter.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { StoredSeries } from "../tsdb/series-cursor.ts";
import { ChunkReplacement } from "./chunk-replacement.ts";
import type { TableFailure } from "./failure.ts";
import {
  type ChunkJobOptions,
  type JobOutcome,
  runIndexJob,
  type TenantIndex,
} from "./index-jobs.ts";
import { MERGED_PREFIX } from "./keys.ts";
import {
  type DecodedChunk,
  decodeChunk,
  hasDuplicateEntries,
  mergeChunks,
} from "./merge-entries.ts";
import { limitToShare, withReservation } from "./task-memory.ts";

export interface ChunkMergeSettings {
  /** The minimum time since the end of a table; 0 disables joining. */
  readonly afterMs: number;
  /** Whether overlapping chunks are merged in tables of any age. */
  readonly mergesOverlaps: boolean;
  /**
   * The sizes of new chunks, as in the ingester. A chunk with fewer uncompressed bytes than
   * `targetSize` is small.
   */
  readonly blockSize: number;
  readonly targetSize: number;
}

export interface ChunkMergeOptions extends ChunkJobOptions {
  readonly chunkMerge: ChunkMergeSettings;
  readonly meter: Meter;
  /** Reports how many chunks of a tenant and table have been merged so far. */
  readonly onChunksMerged?: (table: string, chunks: number) => void;
}

export interface ChunkMergeReport {
  /** Chunks that were replaced, or that a dry run would read. */
  chunksBefore: number;
  chunksAfter: number;
  /** Copies of entries that were dropped. */
  duplicates: number;
  readonly failures: TableFailure[];
}

const CONCURRENT_STREAMS = 4;
const MAX_DECODED_BYTES = 16 << 20;
const CONCURRENT_REQUESTS = 8;
/** A merge holds the decoded chunks, their merged copy, and the copy that verifies the result. */
const DECODED_COPIES = 3;
/** The share of the compactor's memory for one of those copies. */
const DECODED_MEMORY_SHARE = 1 / 6;
const PROGRESS_MS = 10_000;

/** Merges the small chunks of all old tables. */
export async function mergeColdChunks(options: ChunkMergeOptions): Promise<ChunkMergeReport> {
  const report = { chunksBefore: 0, chunksAfter: 0, duplicates: 0 };
  const visit = async (index: TenantIndex): Promise<JobOutcome> => ({
    key: await new TenantChunkMerger(index, options).run(report),
  });
  const { afterMs } = options.chunkMerge;
  const job = { verb: "join", recordPrefix: MERGED_PREFIX, afterMs, visit };
  const failures = await runIndexJob(job, options);
  return { ...report, failures };
}

class TenantChunkMerger {
  readonly #index: TenantIndex;
  readonly #options: ChunkMergeOptions;
  readonly #replacement: ChunkReplacement;
  readonly #pacer: Pacer;
  #written = 0;
  #duplicates = 0;
  #lastLogMs: number;

  constructor(index: TenantIndex, options: ChunkMergeOptions) {
    this.#index = index;
    this.#options = options;
    this.#replacement = new ChunkReplacement(index, options);
    this.#pacer = new Pacer(options.clock, options.signal, "background");
    this.#lastLogMs = options.clock.ticksMs();
  }

  /** Returns the key of the tenant's index file after the merge. */
  async run(report: Omit<ChunkMergeReport, "failures">): Promise<string> {
    const { signal, dryRun, chunkMerge } = this.#options;
    const { reader, space } = this.#index;
    const maxGroupBytes = limitToShare(MAX_GROUP_BYTES, DECODED_MEMORY_SHARE, this.#options);
    const visit = async (series: StoredSeries) => {
      const groups = planChunkMerges(
        series.chunks,
        this.#index.table,
        chunkMerge.targetSize,
        maxGroupBytes,
      );
      for (const group of groups) {
        if (space.isExhausted) break;
        if (dryRun) {
          report.chunksBefore += group.length;
          continue;
        }
        const bytes = DECODED_COPIES * totalDecodedBytes(group);
        await withReservation(bytes, "joining chunks", this.#options, () =>
          this.#mergeGroup(series, group),
        );
      }
    };
    await forEachConcurrent(reader.storedSeries(), visit, {
      concurrency: CONCURRENT_STREAMS,
      maxBytes: Math.min(MAX_DECODED_BYTES, maxGroupBytes),
      sizeOf: ({ chunks }) => totalDecodedBytes(chunks),
      signal,
    });
    const key = await this.#replacement.commit();
    report.chunksBefore += this.#replacement.originalCount;
    report.chunksAfter += this.#written;
    report.duplicates += this.#duplicates;
    return key;
  }

  /** Replaces the chunks with merged ones, if that reduces their number or removes duplicates. */
  async #mergeGroup(series: StoredSeries, group: readonly ChunkRef[]): Promise<void> {
    const { chunkMerge, codecs } = this.#options;
    const { tenant, space } = this.#index;
    const { fingerprint } = series;
    const read = await mapConcurrent(group, CONCURRENT_REQUESTS, (ref) =>
      this.#read({ tenant, fingerprint, ref }),
    );
    const inputs = read.filter((chunk) => chunk !== undefined);
    if (inputs.length < 2) return;
    const merged = await mergeChunks(inputs, { ...chunkMerge, codecs, pacer: this.#pacer });
    const rowsBefore = inputs
      .flatMap(({ blocks }) => blocks)
      .reduce((sum, { rows }) => sum + rows, 0);
    const duplicates = merged.reduce((left, { ref }) => left - ref.entries, rowsBefore);
    if (merged.length >= inputs.length && duplicates === 0) return;
    if (!space.take(merged.map(({ object }) => object))) return;
    const originals = group.filter((_, index) => read[index] !== undefined);
    await this.#replacement.replace(series, originals, merged);
    this.#written += merged.length;
    this.#duplicates += duplicates;
    this.#logProgress();
  }

  /** Returns undefined for a chunk that must not be merged. */
  async #read(location: ChunkLocation): Promise<DecodedChunk | undefined> {
    const { chunks, codecs, signal, logger } = this.#options;
    try {
      const object = await chunks.get(location, signal);
      if (object === undefined) throw new Corrupt("no such object");
      const decoded = await decodeChunk(object, codecs);
      return hasDuplicateEntries(decoded) ? undefined : decoded;
    } catch (error) {
      if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
      logger.log("warn", "chunk is not joined", {
        key: chunks.formatKey(location),
        err: error.message,
      });
      return undefined;
    }
  }

  #logProgress(): void {
    const { clock, logger, onChunksMerged } = this.#options;
    onChunksMerged?.(this.#index.table.name, this.#replacement.originalCount);
    if (clock.ticksMs() - this.#lastLogMs < PROGRESS_MS) return;
    this.#lastLogMs = clock.ticksMs();
    logger.log("info", "joining small chunks", {
      "table-name": this.#index.table.name,
      user: this.#index.tenant,
      chunks: this.#replacement.originalCount,
    });
  }
}

/**
 * Size limits for a group, which is decoded in memory. Past the first limit, a group ends at the
 * next chunk that does not overlap it. At the second, it ends regardless.
 */
const TARGET_GROUP_BYTES = 12 << 20;
const MAX_GROUP_BYTES = 48 << 20;

/** Roughly the memory that a decoded chunk takes. */
export function decodedBytes({ kb, entries }: ChunkRef): number {
  return 1024 * (kb + 1) + 32 * entries;
}

function totalDecodedBytes(refs: readonly ChunkRef[]): number {
  return refs.reduce((sum, ref) => sum + decodedBytes(ref), 0);
}

/**
 * Returns groups of two or more consecutive chunks, each of which is small or overlaps another.
 * Overlaps come from replicas and interrupted merges. No group spans a chunk that is kept, because
 * queries would have to merge the two.
 */
export function planChunkMerges(
  refs: readonly ChunkRef[],
  table: Pick<ChunkRef, "fromMs" | "throughMs">,
  smallBytes: number,
  maxGroupBytes = MAX_GROUP_BYTES,
): ChunkRef[][] {
  const targetGroupBytes = Math.min(TARGET_GROUP_BYTES, maxGroupBytes);
  // Skip chunks that another table also references, and chunks of unknown size (from a BoltDB
  // index).
  const sorted = refs
    .filter(
      (ref) => ref.fromMs >= table.fromMs && ref.throughMs <= table.throughMs && ref.entries > 0,
    )
    .sort((a, b) => a.fromMs - b.fromMs);
  const groups: ChunkRef[][] = [];
  /** The size of the open group. Infinity makes the next chunk start a new group. */
  let groupBytes = Infinity;
  let endMs = -Infinity;
  for (const [index, ref] of sorted.entries()) {
    // Bounds are rounded outward, so neighbours may seem to share a millisecond.
    const overlapsEarlier = ref.fromMs + 1 < endMs;
    const overlapsLater = (sorted[index + 1]?.fromMs ?? Infinity) + 1 < ref.throughMs;
    endMs = Math.max(endMs, ref.throughMs);
    if (1024 * ref.kb >= smallBytes && !overlapsEarlier && !overlapsLater) {
      groupBytes = Infinity;
      continue;
    }
    if (groupBytes + decodedBytes(ref) > (overlapsEarlier ? maxGroupBytes : targetGroupBytes)) {
      groups.push([]);
      groupBytes = 0;
    }
    groups.at(-1)!.push(ref);
    groupBytes += decodedBytes(ref);
  }
  return groups.filter((group) => group.length > 1);
}

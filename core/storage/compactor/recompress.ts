/**
 * Recompresses the chunks of old tables if that saves enough space. Settings and logs call this
 * "packing". Lines, blocks and timestamps are unchanged.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { encodeObject } from "../chunk/object.ts";
import { recompressChunk } from "../chunk/recompress.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { StoredSeries } from "../tsdb/series-cursor.ts";
import type { Table } from "../tsdb/table.ts";
import { ChunkReplacement } from "./chunk-replacement.ts";
import type { TableFailure } from "./failure.ts";
import {
  type ChunkJobOptions,
  type JobOutcome,
  runIndexJob,
  type TenantIndex,
} from "./index-jobs.ts";
import { RECOMPRESSED_PREFIX } from "./keys.ts";
import type { MergedChunk } from "./merge-entries.ts";
import type { SpareSpace } from "./spare-space.ts";

export interface RecompressSettings {
  /** The minimum time since the end of a table; 0 disables recompression. */
  readonly afterMs: number;
  /** The codecs for recompression, which use worker threads if available. */
  readonly codecs: Codecs;
}

export interface RecompressOptions extends ChunkJobOptions {
  readonly recompression: RecompressSettings;
}

export interface RecompressReport {
  /** The number of chunks examined and their uncompressed size in KiB. */
  readonly chunks: number;
  readonly kb: number;
  /** Chunks that were replaced, and their bytes before and after. */
  readonly packed: number;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  readonly failures: readonly TableFailure[];
}

/** A chunk is replaced only if it shrinks to at most this fraction of its size. */
const MAX_SIZE_RATIO = 0.95;
const CONCURRENT_SERIES = 4;
/**
 * A large day takes several passes. If its index has changed in between, one first reads past the chunks
 * that are done. To make progress, a pass continues for this long after its first replacement, whatever its deadline.
 */
const MIN_WORK_MS = 60_000;

export async function recompressColdChunks(options: RecompressOptions): Promise<RecompressReport> {
  const run = new RecompressRun(options);
  const { afterMs } = options.recompression;
  const failures = await runIndexJob(
    {
      verb: "pack",
      recordPrefix: RECOMPRESSED_PREFIX,
      afterMs,
      visit: (index) => run.recompressIndex(index),
    },
    options,
  );
  return { ...run.report, failures };
}

class RecompressRun {
  readonly report = { chunks: 0, kb: 0, packed: 0, bytesBefore: 0, bytesAfter: 0 };
  readonly #options: RecompressOptions;
  readonly #pacer: Pacer;
  #firstReplacementMs: number | undefined;

  constructor(options: RecompressOptions) {
    this.#options = options;
    this.#pacer = new Pacer(options.clock, options.signal, "background");
  }

  /**
   * Recompresses the chunks of one tenant's index file, and commits those that are done if time runs
   * out. The notes are then a hash of the resulting file's key, and the number of its finished series.
   */
  async recompressIndex(index: TenantIndex): Promise<JobOutcome> {
    const { packed, bytesBefore, bytesAfter } = this.report;
    try {
      return await this.#rewriteIndex(index);
    } catch (error) {
      // The old index file still references the original chunks, so none counts as replaced.
      Object.assign(this.report, { packed, bytesBefore, bytesAfter });
      throw error;
    }
  }

  async #rewriteIndex(index: TenantIndex): Promise<JobOutcome> {
    const { table, tenant, reader, space, notes } = index;
    const { signal } = this.#options;
    const replacement = new ChunkReplacement(index, this.#options);
    const skipped = notes[0] === crc32c(utf8(index.key)) ? notes[1]! : 0;
    let started = 0;
    let firstUnfinished = Infinity;
    const visit = async (series: StoredSeries) => {
      const { fingerprint } = series;
      const position = started++;
      for (const ref of position < skipped ? [] : series.chunks) {
        if (this.#isOutOfTime() || space.isExhausted) {
          firstUnfinished = Math.min(firstUnfinished, position);
          return;
        }
        const packed = await this.#recompress(table, { tenant, fingerprint, ref }, space);
        if (packed !== undefined) await replacement.replace(series, [ref], [packed]);
      }
    };
    await forEachConcurrent(reader.storedSeries(), visit, {
      concurrency: CONCURRENT_SERIES,
      signal,
    });
    const key = await replacement.commit();
    if (firstUnfinished === Infinity) return { key };
    return { key: undefined, notes: [crc32c(utf8(key)), firstUnfinished] };
  }

  #isOutOfTime(): boolean {
    const { clock, untilMs = Infinity } = this.#options;
    if (this.#firstReplacementMs === undefined) return false;
    return clock.ticksMs() >= Math.max(untilMs, this.#firstReplacementMs + MIN_WORK_MS);
  }

  /** Returns undefined if the chunk stays as it is. */
  async #recompress(
    table: Table,
    chunk: ChunkLocation,
    space: SpareSpace,
  ): Promise<MergedChunk | undefined> {
    const { chunks, recompression, signal, dryRun, logger } = this.#options;
    const { ref } = chunk;
    // Another table also references this chunk and would keep using the original.
    if (ref.fromMs < table.fromMs || ref.throughMs > table.throughMs) return undefined;
    this.report.chunks++;
    this.report.kb += ref.kb;
    if (dryRun) return undefined;
    try {
      const object = await chunks.get(chunk, signal).catch((error) => {
        // Only a refused read is skipped like damage. A refused upload must fail the rewrite.
        throw isObjectRefused(error) ? new Corrupt(error.message) : error;
      });
      if (object === undefined) return undefined;
      const recompressed = await recompressChunk(object.chunk, recompression.codecs, this.#pacer);
      if (recompressed === undefined || recompressed.length > MAX_SIZE_RATIO * object.chunk.length)
        return undefined;
      const bytes = encodeObject({ ...object, chunk: recompressed });
      if (!space.take([bytes])) return undefined;
      const newRef = { ...ref, checksum: crc32c(bytes) };
      this.#firstReplacementMs ??= this.#options.clock.ticksMs();
      this.report.packed++;
      this.report.bytesBefore += object.chunk.length;
      this.report.bytesAfter += recompressed.length;
      return { ref: newRef, object: bytes };
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // The corrupt chunk is kept for repair.
      logger.log("warn", "chunk is not packed", {
        key: chunks.formatKey(chunk),
        err: error.message,
      });
      return undefined;
    }
  }
}

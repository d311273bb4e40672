/**
 * Recompresses the chunks of old tables if that saves enough space. Settings and logs call this
 * "packing". Lines, blocks and timestamps are unchanged. Chunks are not deleted here, only
 * "marked" for a later sweep.
 *
 * The write order is crash-safe: mark the old and new chunks, upload the new chunks, upload the new
 * index file, delete the old one. An index references only existing chunks, and every unreferenced
 * chunk has a mark.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { getIndexVersion } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { encodeObject } from "../chunk/object.ts";
import { recompressChunk } from "../chunk/recompress.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import type { StoredChunk } from "../store/sink.ts";
import type { SeriesRefs } from "../tsdb/reader.ts";
import type { Table } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type ColdIndex, type ColdJobOptions, visitColdIndexes } from "./cold-indexes.ts";
import type { TableFailure } from "./failure.ts";
import { compressIndexFile, removeIndex, uploadIndex } from "./index-io.ts";
import { RECOMPRESSED_PREFIX } from "./keys.ts";
import { CREATED, Marker, REPLACED } from "./marks.ts";
import type { SpareSpace } from "./spare-space.ts";
import { maxPendingUploadBytes } from "./task-memory.ts";

export interface RecompressSettings {
  /** The minimum time since the end of a table; 0 disables recompression. */
  readonly afterMs: number;
  /** The codecs for recompression, which use worker threads if available. */
  readonly codecs: Codecs;
}

export interface RecompressOptions extends ColdJobOptions {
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
const CONCURRENT_UPLOADS = 8;
/**
 * A large day takes several passes, each of which first reads past the chunks that are done. To
 * make progress, a pass continues for this long after its first replacement, whatever its deadline.
 */
const MIN_WORK_MS = 60_000;

export async function recompressColdChunks(options: RecompressOptions): Promise<RecompressReport> {
  const run = new RecompressRun(options);
  const { afterMs } = options.recompression;
  const failures = await visitColdIndexes(
    {
      verb: "pack",
      recordPrefix: RECOMPRESSED_PREFIX,
      afterMs,
      visit: run.recompressIndex.bind(run),
    },
    options,
  );
  return { ...run.report, failures };
}

class RecompressRun {
  readonly report = { chunks: 0, kb: 0, packed: 0, bytesBefore: 0, bytesAfter: 0 };
  readonly #options: RecompressOptions;
  readonly #marker: Marker;
  readonly #pacer: Pacer;
  #pending: StoredChunk[] = [];
  #replaced: { tenant: Tenant; fingerprint: bigint; ref: ChunkRef }[] = [];
  #pendingBytes = 0;
  #firstReplacementMs: number | undefined;

  constructor(options: RecompressOptions) {
    this.#options = options;
    this.#marker = new Marker({ ...options, store: options.objects });
    this.#pacer = new Pacer(options.clock, options.signal, "background");
  }

  /**
   * Recompresses the chunks of one tenant's index file, and returns the key of the resulting index
   * file. If time runs out, it commits the chunks that are done and returns undefined.
   */
  async recompressIndex(index: ColdIndex): Promise<string | undefined> {
    const { packed, bytesBefore, bytesAfter } = this.report;
    try {
      return await this.#rewriteIndex(index);
    } catch (error) {
      // The old index file still references the original chunks, so none counts as replaced.
      Object.assign(this.report, { packed, bytesBefore, bytesAfter });
      throw error;
    }
  }

  async #rewriteIndex({
    table,
    tenant,
    key: file,
    reader,
    space,
  }: ColdIndex): Promise<string | undefined> {
    const { signal, schema, codecs } = this.#options;
    const before = this.report.packed;
    const writer = new IndexWriter({ version: getIndexVersion(table.period) });
    let isComplete = true;
    const visit = async ({ labels, fingerprint, chunks }: SeriesRefs) => {
      const refs: ChunkRef[] = [];
      for (const ref of chunks) {
        if (this.#isOutOfTime() || space.isExhausted) isComplete = false;
        refs.push(
          isComplete
            ? await this.#recompress(table, { tenant, labels, fingerprint, ref }, space)
            : ref,
        );
      }
      writer.add(labels, fingerprint, refs);
    };
    const concurrencyLimits = {
      concurrency: CONCURRENT_SERIES,
      maxBytes: Number.POSITIVE_INFINITY,
      sizeOf: () => 0,
      signal,
    };
    await forEachConcurrent(reader.wholeSeries(), visit, concurrencyLimits);
    signal?.throwIfAborted();
    await this.#flush();
    // No chunk was replaced, so the index file stays.
    if (this.report.packed === before) return isComplete ? file : undefined;
    const compressed = await compressIndexFile(writer.finish(), { table, schema, tenant }, codecs);
    const key = await uploadIndex(
      { table, tenant, existingKeys: [file], compressed },
      this.#options,
    );
    await removeIndex({ table, tenant, keys: [file] }, this.#options);
    return isComplete ? key : undefined;
  }

  #isOutOfTime(): boolean {
    const { clock, untilMs = Infinity } = this.#options;
    if (this.#firstReplacementMs === undefined) return false;
    return clock.ticksMs() >= Math.max(untilMs, this.#firstReplacementMs + MIN_WORK_MS);
  }

  /** Returns the new reference, or the original if the chunk is unchanged. */
  async #recompress(
    table: Table,
    chunk: Omit<StoredChunk, "object">,
    space: SpareSpace,
  ): Promise<ChunkRef> {
    const { chunks, recompression, signal, dryRun, logger } = this.#options;
    const { ref } = chunk;
    // Another table also references this chunk and would keep using the original.
    if (ref.fromMs < table.fromMs || ref.throughMs > table.throughMs) return ref;
    this.report.chunks++;
    this.report.kb += ref.kb;
    if (dryRun) return ref;
    try {
      const object = await chunks.get(chunk, signal).catch((error) => {
        // Only a refused read is skipped like damage. A refused upload must fail the rewrite.
        throw isObjectRefused(error) ? new Corrupt(error.message) : error;
      });
      if (object === undefined) return ref;
      const recompressed = await recompressChunk(object.chunk, recompression.codecs, this.#pacer);
      if (recompressed === undefined || recompressed.length > MAX_SIZE_RATIO * object.chunk.length)
        return ref;
      const bytes = encodeObject({ ...object, chunk: recompressed });
      if (!space.take([bytes])) return ref;
      const newRef = { ...ref, checksum: crc32c(bytes) };
      this.#firstReplacementMs ??= this.#options.clock.ticksMs();
      this.report.packed++;
      this.report.bytesBefore += object.chunk.length;
      this.report.bytesAfter += recompressed.length;
      this.#replaced.push(chunk);
      this.#pending.push({ ...chunk, ref: newRef, object: bytes });
      this.#pendingBytes += bytes.length;
      if (this.#pendingBytes >= maxPendingUploadBytes(this.#options)) await this.#flush();
      return newRef;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // The corrupt chunk is kept for repair.
      logger.log("warn", "chunk is not packed", {
        key: chunks.formatKey(chunk),
        err: error.message,
      });
      return ref;
    }
  }

  async #flush(): Promise<void> {
    const pending = this.#pending;
    const replaced = this.#replaced;
    this.#pending = [];
    this.#replaced = [];
    this.#pendingBytes = 0;
    const names = [...replaced, ...pending].map(({ tenant, fingerprint, ref }, index) => {
      const reason = index < replaced.length ? REPLACED : CREATED;
      const { fromMs, throughMs, checksum } = ref;
      return { tenant, fingerprint, fromMs, throughMs, checksum, reason };
    });
    if (names.length === 0) return;
    await this.#marker.mark(names);
    await mapConcurrent(pending, CONCURRENT_UPLOADS, (chunk) => this.#options.chunks.put(chunk));
  }
}

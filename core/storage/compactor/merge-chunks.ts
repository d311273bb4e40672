/**
 * Merges the small chunks of each stream in old tables. Settings and logs call this "joining".
 *
 * The write order is crash-safe: mark the new chunks, upload and read them back, mark the
 * originals, upload the new index file, delete the old one. An index references only existing
 * chunks, and every unreferenced chunk has a mark. While both index files exist, queries
 * deduplicate the entries as they do for replicas.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { getIndexVersion } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ChunkName } from "../chunk/keys.ts";
import type { ChunkLocation, StoredChunk } from "../store/sink.ts";
import type { SeriesRefs } from "../tsdb/reader.ts";
import type { Table } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type ColdOptions, type TableFailure, visitColdIndexes } from "./cold-indexes.ts";
import { compressIndexFile, fetchIndex, removeIndex, uploadIndex } from "./index-io.ts";
import { MERGED_PREFIX } from "./keys.ts";
import { Marker } from "./marks.ts";
import {
  type DecodedChunk,
  decodeChunk,
  hasDuplicateEntries,
  mergeChunks,
} from "./merge-chunks-encode.ts";
import { decodedBytes, planChunkMerges } from "./merge-chunks-plan.ts";

export interface ChunkMergeSettings {
  /** The minimum time since the end of a table; 0 disables merging. */
  readonly afterMs: number;
  /**
   * The sizes of new chunks, as in the ingester. A chunk with fewer uncompressed bytes than
   * `targetSize` is small.
   */
  readonly blockSize: number;
  readonly targetSize: number;
}

export interface ChunkMergeOptions extends ColdOptions {
  readonly joining: ChunkMergeSettings;
  /** Reports how many chunks of a tenant and table have been merged so far. */
  readonly onJoined?: (table: string, chunks: number) => void;
  /** Tenants that must wait for a later pass. */
  readonly isBusy: (tenant: Tenant) => boolean;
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
const DECODED_BYTES_MAX = 16 << 20;
const CONCURRENT_REQUESTS = 8;
/** New chunks share one marks object, and wait in memory for it. */
const PENDING_BYTES_MAX = 16 << 20;
const PROGRESS_MS = 10_000;

/** Adds what it did to `report`. */
export async function mergeColdChunks(
  options: ChunkMergeOptions,
  report: ChunkMergeReport,
): Promise<void> {
  const visit = async (table: Table, tenant: Tenant, file: string) =>
    options.isBusy(tenant)
      ? undefined
      : await new TenantChunkMerger(table, tenant, options).run(file, report);
  const job = { verb: "join", records: MERGED_PREFIX, afterMs: options.joining.afterMs, visit };
  report.failures.push(...(await visitColdIndexes(job, options)));
}

class TenantChunkMerger {
  readonly #table: Table;
  readonly #tenant: Tenant;
  readonly #options: ChunkMergeOptions;
  readonly #marker: Marker;
  readonly #pacer: Pacer;
  readonly #originals: ChunkName[] = [];
  #written = 0;
  #duplicates = 0;
  #pending: StoredChunk[] = [];
  #pendingBytes = 0;
  #loggedMs: number;

  constructor(table: Table, tenant: Tenant, options: ChunkMergeOptions) {
    this.#table = table;
    this.#tenant = tenant;
    this.#options = options;
    this.#marker = new Marker({ ...options, store: options.objects });
    this.#pacer = new Pacer(options.clock, options.signal, "background");
    this.#loggedMs = options.clock.ticksMs();
  }

  /** Returns the key of the tenant's index file after the merge. */
  async run(file: string, report: ChunkMergeReport): Promise<string> {
    const { signal, schema, codecs, dryRun, joining } = this.#options;
    const location = { table: this.#table, tenant: this.#tenant };
    const reader = await fetchIndex(file, this.#options);
    const writer = new IndexWriter({ version: getIndexVersion(location.table.period) });
    const visit = async (series: SeriesRefs) => {
      const refs = new Set(series.chunks);
      for (const group of planChunkMerges(series.chunks, location.table, joining.targetSize)) {
        if (dryRun) report.chunksBefore += group.length;
        else await this.#mergeGroup(series, group, refs);
      }
      writer.add(series.labels, series.fingerprint, [...refs]);
    };
    await forEachConcurrent(reader.wholeSeries(), visit, {
      width: CONCURRENT_STREAMS,
      bytesMax: DECODED_BYTES_MAX,
      sizeOf: ({ chunks }) => chunks.reduce((sum, ref) => sum + decodedBytes(ref), 0),
      signal,
    });
    signal?.throwIfAborted();
    if (this.#originals.length === 0) return file;
    await this.#uploadPending();
    const packed = await compressIndexFile(writer.finish(), { ...location, schema }, codecs);
    await this.#marker.mark(this.#originals);
    const key = await uploadIndex({ ...location, own: [file], packed }, this.#options);
    await removeIndex({ ...location, keys: [file] }, this.#options);
    report.chunksBefore += this.#originals.length;
    report.chunksAfter += this.#written;
    report.duplicates += this.#duplicates;
    return key;
  }

  /** Replaces the chunks of `group` in `refs`, if that gains anything. */
  async #mergeGroup(
    { labels, fingerprint }: SeriesRefs,
    group: readonly ChunkRef[],
    refs: Set<ChunkRef>,
  ): Promise<void> {
    const { joining, codecs } = this.#options;
    const tenant = this.#tenant;
    const read = await mapConcurrent(group, CONCURRENT_REQUESTS, (ref) =>
      this.#read({ tenant, fingerprint, ref }),
    );
    const inputs = read.filter((chunk) => chunk !== undefined);
    if (inputs.length < 2) return;
    const merged = await mergeChunks(inputs, { ...joining, codecs, pacer: this.#pacer });
    const rowsBefore = inputs
      .flatMap(({ blocks }) => blocks)
      .reduce((sum, { rows }) => sum + rows, 0);
    const duplicates = merged.reduce((left, { ref }) => left - ref.entries, rowsBefore);
    if (merged.length >= inputs.length && duplicates === 0) return;
    for (const ref of group.filter((_, at) => read[at] !== undefined)) {
      refs.delete(ref);
      this.#originals.push({ tenant, fingerprint, ...ref });
    }
    for (const { ref, object } of merged) {
      refs.add(ref);
      this.#pending.push({ tenant, labels, fingerprint, ref, object });
      this.#pendingBytes += object.length;
    }
    this.#written += merged.length;
    this.#duplicates += duplicates;
    if (this.#pendingBytes >= PENDING_BYTES_MAX) await this.#uploadPending();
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
      if (!(error instanceof Corrupt)) throw error;
      logger.log("warn", "chunk is not joined", {
        key: chunks.keyOf(location),
        err: error.message,
      });
      return undefined;
    }
  }

  async #uploadPending(): Promise<void> {
    const { chunks, signal } = this.#options;
    const pending = this.#pending;
    this.#pending = [];
    this.#pendingBytes = 0;
    await this.#marker.mark(
      pending.map(({ tenant, fingerprint, ref }) => ({ tenant, fingerprint, ...ref })),
    );
    await mapConcurrent(pending, CONCURRENT_REQUESTS, async (chunk) => {
      await chunks.put(chunk);
      const stored = await chunks.readRange(chunk, undefined, signal);
      if (stored === undefined || crc32c(stored) !== chunk.ref.checksum) {
        throw new Corrupt(
          `joined chunk ${chunks.keyOf(chunk)} does not read back as it was written`,
        );
      }
    });
  }

  #logProgress(): void {
    const { clock, logger, onJoined } = this.#options;
    onJoined?.(this.#table.name, this.#originals.length);
    if (clock.ticksMs() - this.#loggedMs < PROGRESS_MS) return;
    this.#loggedMs = clock.ticksMs();
    logger.log("info", "joining small chunks", {
      "table-name": this.#table.name,
      user: this.#tenant,
      chunks: this.#originals.length,
    });
  }
}

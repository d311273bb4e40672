/**
 * Copies a bucket, optionally changing the encoding, schema, tenant names or time range. The unit
 * of work is one tenant in one table: its chunks are uploaded first, then its index file. An
 * interrupted unit is safe to repeat, because chunk keys are deterministic and duplicate index
 * entries are merged.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { getOrInsert } from "../../model/maps.ts";
import { getChunkFormat, periodAt } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Encoding } from "../../ports/codecs.ts";
import { chunkKey } from "../chunk/keys.ts";
import { candidateNames } from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import {
  groupByTable,
  type IndexFolder,
  type IndexObject,
  listIndex,
  PrimaryTables,
  readIndex,
  readTenantSeries,
} from "./index-walk.ts";
import { type MigrateTarget, type WrittenChunk, writeTargetIndex } from "./migrate-target.ts";
import { openChunk } from "./open-chunk.ts";
import { reencode } from "./reencode.ts";
import { type ChunkId, ChunkRefTable } from "./ref-table.ts";

const CONCURRENT_READS = 8;
const MAX_BYTES_IN_FLIGHT = 64 << 20;

export interface MigrateOptions extends IndexFolder {
  readonly target: MigrateTarget;
  /** Maps source to target tenants and skips the rest. Undefined copies all tenants unchanged. */
  readonly tenants?: ReadonlyMap<string, string> | undefined;
  /** Unix nanoseconds, the end exclusive. */
  readonly from: bigint;
  readonly to: bigint;
  /** Undefined keeps each chunk's encoding. */
  readonly encoding?: Encoding | undefined;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
  readonly onChunk?: (bytes: number, total: number) => void;
  readonly onTable?: (table: string, tenant: string, lines: number) => Promise<void> | void;
  readonly state?: MigrateState | undefined;
  readonly onState?: (state: MigrateState) => Promise<void> | void;
}

export interface MigrateCounts {
  readonly chunks: number;
  /** The numbers of selected lines read and written. */
  readonly linesIn: number;
  readonly linesOut: number;
  /** The number of lines in the new index files, as read back from the target. */
  readonly linesNamed: number;
  /** Chunks and index files that were missing or damaged, wholly or in part. */
  readonly damaged: number;
}

/** A checkpoint from which a run can resume. */
export interface MigrateState {
  /** The completed units of work, as `<table>/<tenant>` in the source bucket. */
  readonly done: readonly string[];
  readonly counts: MigrateCounts;
}

export interface MigrateReport extends MigrateCounts {
  readonly complete: boolean;
  /** Whether the run finished and the new index references every line written. */
  readonly isWhole: boolean;
}

const ZERO_COUNTS: MigrateCounts = {
  chunks: 0,
  linesIn: 0,
  linesOut: 0,
  linesNamed: 0,
  damaged: 0,
};

export async function migrateBucket(options: MigrateOptions): Promise<MigrateReport> {
  return await new Migration(options).run();
}

interface SourceChunk extends ChunkId {
  readonly labels: Labels;
}

class Migration {
  readonly #options: MigrateOptions;
  readonly #done: Set<string>;
  #counts: MigrateCounts;
  #chunkBytesRead = 0;
  /** The total and completed bytes of index files, used to estimate progress. */
  #indexBytes = { total: 0, done: 0 };

  constructor(options: MigrateOptions) {
    this.#options = options;
    this.#done = new Set(options.state?.done);
    this.#counts = options.state?.counts ?? ZERO_COUNTS;
  }

  async run(): Promise<MigrateReport> {
    const { signal, onFinding } = this.#options;
    const indexFiles = await listIndex(this.#options);
    this.#indexBytes.total = indexFiles.reduce((sum, { size }) => sum + size, 0);
    const primaryTables = new PrimaryTables(indexFiles);
    for (const [table, files] of groupByTable(indexFiles)) {
      const tenants = await this.#collectChunks(files, primaryTables, onFinding);
      for (const [tenant, chunks] of tenants) {
        if (this.#done.has(`${table}/${tenant}`)) continue;
        if (signal?.aborted || !(await this.#copyTenantTable(table, tenant, chunks)))
          return { complete: false, ...this.#counts, isWhole: false };
      }
      this.#indexBytes.done += files.reduce((sum, { size }) => sum + size, 0);
    }
    const { linesOut, linesNamed } = this.#counts;
    return { complete: true, ...this.#counts, isWhole: linesNamed === linesOut };
  }

  /** Returns, by tenant, the distinct chunks for which this is the earliest existing table. */
  async #collectChunks(
    indexFiles: readonly IndexObject[],
    primaryTables: PrimaryTables,
    onFinding: MigrateOptions["onFinding"],
  ): Promise<Map<string, SourceChunk[]>> {
    const seen = new ChunkRefTable();
    const tenants = new Map<string, SourceChunk[]>();
    const fromMs = nsToMs(this.#options.from);
    const throughMs = nsToMs(this.#options.to - 1n);
    for (const indexFile of indexFiles) {
      this.#options.signal?.throwIfAborted();
      try {
        const reader = await readIndex(indexFile, this.#options);
        if (reader === undefined) continue;
        for (const { tenant, labels, fingerprint, chunks } of readTenantSeries(reader, indexFile)) {
          if (this.#options.tenants !== undefined && !this.#options.tenants.has(tenant)) continue;
          for (const ref of chunks) {
            if (ref.throughMs < fromMs || ref.fromMs > throughMs) continue;
            if (primaryTables.findStartDay(ref) !== indexFile.day) continue;
            if (!seen.addIfNew({ tenant, fingerprint, ...ref }, ref)) continue;
            getOrInsert(tenants, tenant, () => []).push({ tenant, labels, fingerprint, ...ref });
          }
        }
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        await onFinding({ kind: "damaged", key: indexFile.key, what: error.message });
        this.#addCounts({ damaged: 1 });
      }
    }
    return tenants;
  }

  /**
   * Copies one tenant's chunks of a table and indexes them. Returns false if aborted, in which case
   * the counts are rolled back.
   */
  async #copyTenantTable(
    table: string,
    tenant: string,
    chunks: readonly SourceChunk[],
  ): Promise<boolean> {
    const name = literalTenant(this.#options.tenants?.get(tenant) ?? tenant);
    const written: WrittenChunk[] = [];
    const countsBefore = this.#counts;
    const completed = await forEachConcurrent(
      chunks,
      (chunk) => this.#copyChunk(chunk, name, written),
      {
        concurrency: CONCURRENT_READS,
        maxBytes: MAX_BYTES_IN_FLIGHT,
        // Stored sizes are unknown before reading, so each read gets an equal share of the budget.
        sizeOf: () => MAX_BYTES_IN_FLIGHT / CONCURRENT_READS,
        signal: this.#options.signal,
      },
    );
    if (!completed) {
      this.#counts = countsBefore;
      return false;
    }
    this.#addCounts({ linesNamed: await writeTargetIndex(name, written, this.#options) });
    await this.#options.target.segmentWriter?.flush();
    this.#done.add(`${table}/${tenant}`);
    const { onTable, onState } = this.#options;
    await onState?.({ done: [...this.#done], counts: this.#counts });
    await onTable?.(table, tenant, this.#counts.linesOut - countsBefore.linesOut);
    return true;
  }

  async #copyChunk(source: SourceChunk, tenant: string, written: WrittenChunk[]): Promise<void> {
    const { target, codecs, encoding, from, to, onFinding, onChunk } = this.#options;
    // The schema version does not matter here, because `#read` tries every naming scheme.
    const key = chunkKey("v12", source.tenant, source.fingerprint, source);
    const report = async (kind: Finding["kind"], what: string) => {
      this.#addCounts({ damaged: 1 });
      await onFinding({ kind, key, what });
    };
    const bytes = await this.#read(key);
    if (bytes === undefined) return await report("missing", "there is no such object");
    this.#chunkBytesRead += bytes.length;
    onChunk?.(bytes.length, this.#estimateTotalBytes());
    try {
      const chunk = await openChunk(bytes, codecs);
      if (chunk.tenant !== source.tenant || chunk.fingerprint !== source.fingerprint)
        throw new Corrupt(
          `object belongs to tenant ${chunk.tenant}, stream ${chunk.fingerprint.toString(16)}`,
        );
      const hasValidChecksum = chunk.checksum === source.checksum;
      const format = getChunkFormat(periodAt(target.schema, chunk.fromMs));
      const reencodeTarget = { tenant, format, encoding, from, to };
      const { object, ref, linesIn, linesOut, blockErrors } = await reencode(
        { chunk, bytes, hasValidChecksum },
        reencodeTarget,
        codecs,
      );
      if (blockErrors.length > 0)
        await report("damaged", `${blockErrors.length} blocks are left out: ${blockErrors[0]}`);
      if (object === undefined || ref === undefined) return;
      const { labels, fingerprint } = chunk;
      const stored = { tenant: literalTenant(tenant), labels, fingerprint, ref, object };
      await target.chunks.put(stored);
      await target.segmentWriter?.add(stored);
      written.push({ labels, fingerprint, ref });
      this.#addCounts({ chunks: 1, linesIn, linesOut });
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      await report("damaged", `left out: ${error.message}`);
    }
  }

  async #read(key: string): Promise<Uint8Array | undefined> {
    for (const name of candidateNames(key)) {
      const bytes = await this.#options.store.get(name);
      if (bytes !== undefined) return bytes;
    }
    return undefined;
  }

  #addCounts(delta: Partial<MigrateCounts>): void {
    const { chunks, linesIn, linesOut, linesNamed, damaged } = this.#counts;
    this.#counts = {
      chunks: chunks + (delta.chunks ?? 0),
      linesIn: linesIn + (delta.linesIn ?? 0),
      linesOut: linesOut + (delta.linesOut ?? 0),
      linesNamed: linesNamed + (delta.linesNamed ?? 0),
      damaged: damaged + (delta.damaged ?? 0),
    };
  }

  #estimateTotalBytes(): number {
    const { total, done } = this.#indexBytes;
    return done === 0 ? 0 : Math.round((this.#chunkBytesRead * total) / done);
  }
}

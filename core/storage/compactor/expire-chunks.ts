/**
 * Applies retention and deletes to one tenant's index in one table. Each chunk is kept, dropped, or
 * rewritten without the deleted lines or the lines of other days. Chunks are not deleted here, only "marked" for a later sweep.
 *
 * The write order is crash-safe: mark the dropped and the new chunks, save the delete progress,
 * upload the new chunks, upload the new index file, delete the old index files. An index therefore
 * references only existing chunks, and every unreferenced chunk has a mark. If an old index file
 * survives, it is merged in again and the work is repeated.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { DeleteFilter } from "../deletes/filter.ts";
import type { Cutoffs } from "../deletes/retention-cutoffs.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import { rewriteChunk } from "../repair/rewrite-chunk.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { StoredChunk } from "../store/sink.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import type { StoredSeries } from "../tsdb/series-cursor.ts";
import type { Table } from "../tsdb/table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { IndexEdits } from "./index-edits.ts";
import { type IndexDeps, removeIndex, uploadIndex } from "./index-io.ts";
import {
  CREATED,
  MAX_MARKS_PER_FILE,
  type Mark,
  type Marker,
  type MarkReason,
  type SizeCutoff,
} from "./marks.ts";
import type { RemovalStats } from "./removal-stats.ts";
import { needsSlicing, sliceChunk } from "./slice-chunk.ts";
import { maxPendingUploadBytes } from "./task-memory.ts";

interface ExpireDeps extends IndexDeps {
  readonly schema: Schema;
  readonly chunks: ChunkStore;
  /** Writes deletion marks, from which a later sweep deletes unreferenced chunks. */
  readonly marker: Marker;
  /** Accumulates statistics about the removed data. */
  readonly removals: RemovalStats;
  readonly deletes?: DeleteRun;
  /** Called for each series. Throws once the table has timed out. */
  readonly checkTime?: () => void;
  /** Counts without modifying the store. */
  readonly dryRun?: boolean;
}

interface TenantTable {
  readonly table: Table;
  readonly tenant: Tenant;
  /** Gives, for each stream, the time before which its chunks have expired. */
  readonly cutoffs: Cutoffs;
  /** The part that `retention_size` has in the cutoffs. */
  readonly size?: SizeCutoff | undefined;
  /**
   * The cutoffs of a policy awaiting confirmation. Chunks that they would expire are only counted.
   */
  readonly unconfirmed?: { readonly cutoffs: Cutoffs; readonly removals: RemovalStats };
  /** The files behind `reader`, which will be replaced. */
  readonly tenantFiles: readonly string[];
  readonly reader: IndexReader;
  readonly scratch: Scratch;
}

/**
 * What happened to the tenant's index. `action` is "none" if every chunk was kept, and "deleted" if
 * no chunk was.
 */
export interface ExpireResult {
  readonly action: "none" | "modified" | "deleted";
  /** The number of chunks removed from the index. */
  readonly dropped: number;
  /** The oldest retained timestamp in Unix milliseconds, or Infinity if nothing remains. */
  readonly oldestMs: number;
}

const CONCURRENT_UPLOADS = 8;

/**
 * Removes expired and deleted data from the tenant's index, and replaces its files if anything
 * changed.
 */
export async function expireTenant(job: TenantTable, deps: ExpireDeps): Promise<ExpireResult> {
  const rewriter = new TenantIndexRewriter(job, deps);
  const pacer = new Pacer(deps.clock, deps.signal, "background");
  for (const series of job.reader.storedSeries()) {
    deps.signal?.throwIfAborted();
    deps.checkTime?.();
    const wait = rewriter.processSeries(series) ?? pacer.step();
    // Few series have chunks to read, and the others need no await.
    if (wait !== undefined) await wait;
  }
  return await rewriter.finish();
}

class TenantIndexRewriter {
  readonly #job: TenantTable;
  readonly #deps: ExpireDeps;
  readonly #filter: DeleteFilter | undefined;
  readonly #edits: IndexEdits;
  #dropped = 0;
  #chunksSeen = 0;
  #oldestMs = Infinity;
  #changed = false;
  #isEmpty = true;
  /** The marks and new chunks buffered since the last flush. */
  #marks: Mark[] = [];
  #pendingChunks: StoredChunk[] = [];
  #pendingBytes = 0;

  constructor(job: TenantTable, deps: ExpireDeps) {
    const { tenant, reader, scratch } = job;
    this.#job = job;
    this.#deps = deps;
    this.#filter = deps.deletes?.getFilter(tenant, reader.fromMs, reader.throughMs);
    this.#edits = new IndexEdits(reader, scratch);
  }

  /**
   * Keeps, drops or rewrites each chunk of a series. Returns a promise only if chunks must be read
   * or marks written.
   */
  processSeries(series: StoredSeries): Promise<void> | undefined {
    const { labels, fingerprint, chunks } = series;
    const { table, cutoffs, size } = this.#job;
    const reason = { kind: "expired", labels, size } as const;
    this.#chunksSeen += chunks.length;
    const cutoffMs = cutoffs.forStream(labels);
    // If the whole table has expired, a chunk that extends into the next table stays indexed there.
    const isTableExpired = table.throughMs < cutoffMs;
    const kept: ChunkRef[] = [];
    const rewrites: (() => Promise<ChunkRef | undefined>)[] = [];
    for (const ref of chunks) {
      if (ref.throughMs < cutoffMs) this.#unindexAndCount(reason, fingerprint, ref);
      else if (isTableExpired && ref.throughMs > table.throughMs)
        this.#unindex(reason, fingerprint, ref);
      else if (this.#filter?.forChunk(labels, ref) !== undefined)
        rewrites.push(() => this.#withoutDeleted(labels, fingerprint, ref));
      else if (needsSlicing(ref, cutoffMs, this.#deps.schema))
        rewrites.push(() => this.#withoutOtherDays(reason, fingerprint, ref, cutoffMs));
      else kept.push(ref);
    }
    if (rewrites.length > 0) return this.#rewrite(series, kept, rewrites);
    this.#keep(series, kept);
    return this.#marks.length >= MAX_MARKS_PER_FILE ? this.#flush() : undefined;
  }

  /** Replaces the index when something changed. */
  async finish(): Promise<ExpireResult> {
    const { table, tenant, tenantFiles } = this.#job;
    const { dryRun } = this.#deps;
    if (this.#chunksSeen === 0)
      throw new Corrupt(`index of ${tenant} in ${table.name} has no chunks`);
    const oldestMs = this.#oldestMs;
    if (!this.#changed) return { action: "none", dropped: 0, oldestMs };
    const isEmpty = this.#isEmpty;
    if (!dryRun) {
      await this.#flush();
      if (!isEmpty) {
        const { schema } = this.#deps;
        const compressed = await this.#edits.apply({ table, schema, tenant }, this.#deps);
        await uploadIndex({ table, tenant, existingKeys: tenantFiles, compressed }, this.#deps);
      }
      await removeIndex({ table, tenant, keys: tenantFiles }, this.#deps);
    }
    return { action: isEmpty ? "deleted" : "modified", dropped: this.#dropped, oldestMs };
  }

  async #rewrite(
    series: StoredSeries,
    kept: ChunkRef[],
    rewrites: readonly (() => Promise<ChunkRef | undefined>)[],
  ): Promise<void> {
    for (const rewrite of rewrites) {
      const replacement = await rewrite();
      if (replacement !== undefined) kept.push(replacement);
      if (
        this.#pendingBytes >= maxPendingUploadBytes(this.#deps) ||
        this.#marks.length >= MAX_MARKS_PER_FILE
      )
        await this.#flush();
    }
    this.#keep(series, kept);
  }

  /** Returns the reference that replaces `ref` in the index, or undefined to drop it. */
  async #withoutDeleted(
    labels: Labels,
    fingerprint: bigint,
    ref: ChunkRef,
  ): Promise<ChunkRef | undefined> {
    const { tenant, table } = this.#job;
    const { deletes, chunks } = this.#deps;
    const from = msToNs(ref.fromMs);
    const through = msToNs(ref.throughMs);
    const streamDeletes = this.#filter!.forStream(labels, from, through)!;
    const reason = { kind: "deleted", labels, requests: streamDeletes.requests } as const;
    const name = { tenant, fingerprint, ...ref };
    // If the index has no entry count, the chunk must be read to count its lines.
    const request =
      ref.entries === 0 ? undefined : streamDeletes.findCoveringRequest(from, through);
    if (request !== undefined) {
      deletes!.record(name, "removed", new Map([[request, ref.entries]]));
      this.#unindexAndCount(reason, fingerprint, ref);
      return undefined;
    }
    const location = { tenant, fingerprint, ref };
    const rewritten = await rewriteChunk(location, streamDeletes, this.#deps).catch(
      (error: unknown) => {
        // The chunk is kept for repair, and its requests stay pending.
        if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
        deletes!.block(streamDeletes.requests, {
          key: chunks.formatKey(location),
          err: error.message,
        });
        return { kind: "unchanged" as const };
      },
    );
    if (rewritten.kind === "absent") {
      this.#deps.logger.log("warn", "chunk selected by a delete request is not in the store", {
        chunk: chunks.formatKey(location),
        requests: streamDeletes.requests.map(({ id }) => id).join(","),
        hint: "if the chunk is restored, repeat the requests",
      });
      return ref;
    }
    if (rewritten.kind === "unchanged") return ref;
    const lines = [...rewritten.counts.values()].reduce((sum, count) => sum + count, 0);
    if (rewritten.kind === "emptied") {
      deletes!.record(name, "removed", rewritten.counts);
      this.#unindexAndCount(reason, fingerprint, ref);
      return undefined;
    }
    deletes!.record(name, "rewritten", rewritten.counts);
    this.#unindexAndCount(reason, fingerprint, ref, lines);
    const newRef = rewritten.ref;
    // The remaining lines may all fall in an adjacent table, which also references the old chunk.
    if (newRef.throughMs < table.fromMs || newRef.fromMs > table.throughMs) return undefined;
    return this.#create(labels, fingerprint, rewritten);
  }

  /** Like `#withoutDeleted`, for a long chunk whose first lines have expired. */
  async #withoutOtherDays(
    reason: MarkReason & { labels: Labels },
    fingerprint: bigint,
    ref: ChunkRef,
    cutoffMs: number,
  ): Promise<ChunkRef | undefined> {
    const { tenant, table } = this.#job;
    const { chunks, logger, dryRun } = this.#deps;
    // The table in which retention ends counts the expired lines of the whole chunk.
    const isCounting = table.fromMs <= cutoffMs;
    if (dryRun && !isCounting) return ref;
    const location = { tenant, fingerprint, ref };
    try {
      const { slice, countEarlierLines } = await sliceChunk(location, table, this.#deps);
      const isKept = slice !== undefined && slice.ref.throughMs >= cutoffMs;
      const lines = isCounting
        ? (await countEarlierLines()) + (isKept ? 0 : (slice?.ref.entries ?? 0))
        : 0;
      if (lines > 0) this.#unindexAndCount(reason, fingerprint, ref, lines);
      else this.#unindex(reason, fingerprint, ref);
      return isKept ? this.#create(reason.labels, fingerprint, slice) : undefined;
    } catch (error) {
      if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
      logger.log("warn", "chunk keeps its expired lines until its last line expires", {
        key: chunks.formatKey(location),
        err: error.message,
      });
      return ref;
    }
  }

  #create(
    labels: Labels,
    fingerprint: bigint,
    { ref, object }: Pick<StoredChunk, "ref" | "object">,
  ): ChunkRef {
    const { tenant } = this.#job;
    // The new chunk is marked too, so that the sweep deletes it if a crash leaves it unindexed.
    this.#marks.push({ tenant, fingerprint, ...ref, reason: CREATED });
    this.#pendingChunks.push({ tenant, labels, fingerprint, ref, object });
    this.#pendingBytes += object.length;
    return ref;
  }

  #keep(series: StoredSeries, kept: readonly ChunkRef[]): void {
    const { reference, labels, fingerprint, chunks } = series;
    const isSame = kept.length === chunks.length && kept.every((ref, i) => ref === chunks[i]);
    if (!isSame && !this.#deps.dryRun) this.#edits.add({ reference, removed: chunks, added: kept });
    if (kept.length === 0) return;
    this.#isEmpty = false;
    const { tenant, table, unconfirmed } = this.#job;
    const unconfirmedCutoffMs = unconfirmed?.cutoffs.forStream(labels) ?? -Infinity;
    for (const ref of kept) {
      if (ref.fromMs < this.#oldestMs) this.#oldestMs = ref.fromMs;
      if (ref.throughMs < unconfirmedCutoffMs)
        unconfirmed!.removals.add({ tenant, labels, fingerprint, table }, ref);
    }
  }

  /**
   * `lines` is the number of lines deleted from a rewritten chunk. Omit it if the whole chunk goes.
   */
  #unindexAndCount(
    reason: MarkReason & { labels: Labels },
    fingerprint: bigint,
    ref: ChunkRef,
    lines?: number,
  ): void {
    const { tenant, table } = this.#job;
    this.#unindex(reason, fingerprint, ref);
    this.#deps.removals.add({ tenant, labels: reason.labels, fingerprint, table }, ref, lines);
  }

  #unindex(reason: MarkReason, fingerprint: bigint, ref: ChunkRef): void {
    this.#changed = true;
    this.#dropped++;
    const { fromMs, throughMs, checksum } = ref;
    const { tenant } = this.#job;
    // Every table that drops the chunk marks it. The sweep checks for remaining references.
    this.#marks.push({ tenant, fingerprint, fromMs, throughMs, checksum, reason });
  }

  async #flush(): Promise<void> {
    const { marker, deletes, chunks, dryRun } = this.#deps;
    const marks = this.#marks;
    const newChunks = this.#pendingChunks;
    this.#marks = [];
    this.#pendingChunks = [];
    this.#pendingBytes = 0;
    if (dryRun) return;
    await marker.mark(marks);
    await deletes?.save();
    await mapConcurrent(newChunks, CONCURRENT_UPLOADS, (chunk) => chunks.put(chunk));
  }
}

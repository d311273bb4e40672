/**
 * The work behind `lokits compact index`. An index segment is lokits' full-text index over a group
 * of chunks, which lets a query skip those that cannot match. Chunks written by Loki have none.
 *
 * An interrupted run can simply be repeated, because indexed chunks are not read again.
 */

import { Corrupt } from "../../../core/model/errors.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { SegmentMaintenance } from "../../../core/storage/compactor/segments.ts";
import { listChunks } from "../../../core/storage/repair/chunk-name.ts";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import { ChunkRefTable } from "../../../core/storage/repair/ref-table.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import type { ChunkLocation } from "../../../core/storage/store/sink.ts";
import { runtime } from "../../platform/runtime.ts";

export interface IndexBucketOptions {
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
  /** Reports progress: the size of the chunk just read, and the total bytes to read. */
  readonly onChunk?: (bytes: number, total: number) => void;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface IndexBucketReport {
  /** False when the signal ended the run. */
  complete: boolean;
  chunks: number;
  /** The number of chunks that had no usable segment. */
  missing: number;
  /** The stored size of those chunks. */
  missingBytes: number;
  /** How many of those chunks this run indexed. */
  made: number;
  /** The number of deleted chunks that a segment still referred to. */
  strays: number;
}

/** Lists the bucket's chunks and builds the missing segments. */
export async function indexBucket(
  bucket: Bucket,
  options: IndexBucketOptions,
): Promise<IndexBucketReport> {
  const { objects, indexPrefix } = bucket;
  const { signal } = options;
  const report = {
    complete: false,
    chunks: 0,
    missing: 0,
    missingBytes: 0,
    made: 0,
    strays: 0,
  };
  /**
   * All chunks in the bucket. The table's `kb` column is reused here to hold the object size in
   * bytes.
   */
  const storedChunks = new ChunkRefTable();
  try {
    for await (const { name, size } of listChunks(objects, { indexPrefix, signal }))
      storedChunks.add(name, { kb: size, entries: 0 });
    report.chunks = storedChunks.count;
    await buildSegments(bucket, { storedChunks, report }, options);
    report.complete = !signal.aborted;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  return report;
}

/** Indexes the chunks that no segment covers yet, and adds the counts to `report`. */
async function buildSegments(
  bucket: Bucket,
  {
    storedChunks,
    report,
  }: { readonly storedChunks: ChunkRefTable; readonly report: IndexBucketReport },
  { signal, dryRun, onChunk, onFinding }: IndexBucketOptions,
): Promise<void> {
  const storedBytes = ({ tenant, fingerprint, ref }: ChunkLocation) => {
    const row = storedChunks.find({ tenant, fingerprint, ...ref });
    return row === undefined ? 0 : storedChunks.sizeAt(row).kb;
  };
  const { codecs, clock } = runtime;
  const locations = listIndexLocations(new Buckets([bucket]));
  const options = {
    locations,
    schema: bucket.schema ?? [],
    codecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    signal,
  };
  const policy = { graceMs: 0, merges: false, catchUpDays: Number.POSITIVE_INFINITY };
  const onUncovered = (chunk: ChunkLocation) => {
    report.missing++;
    report.missingBytes += storedBytes(chunk);
  };
  // A dry run comes first. It reads only segment footers, and yields the total for the progress
  // bar.
  let result = await new SegmentMaintenance().run(options, {
    ...policy,
    dryRun: true,
    onUncovered,
  });
  const findings: Finding[] = [];
  if (result.chunks === 0 && storedChunks.count > 0 && result.failures.length === 0) {
    const problem = "names none of the stored chunks; if the index is elsewhere, use --config.file";
    findings.push({ kind: "unusual", key: bucket.indexPrefix, what: problem });
  } else if (!dryRun) {
    const total = report.missingBytes;
    // The real run counts the uncovered chunks again.
    report.missing = report.missingBytes = 0;
    result = await new SegmentMaintenance().run(options, {
      ...policy,
      verifies: true,
      onUncovered,
      onCovered: () => report.made++,
      onChunk(chunk, problem) {
        const bytes = storedBytes(chunk);
        onChunk?.(bytes, total);
        if (problem !== undefined)
          findings.push({
            kind: bytes > 0 ? "damaged" : "missing",
            key: bucket.chunks.formatKey(chunk),
            what: problem,
          });
      },
    });
  }
  report.strays += result.strays;
  for (const { table, error } of result.failures) {
    if (!(error instanceof Corrupt)) throw error;
    findings.push({ kind: "damaged", key: bucket.indexPrefix + table, what: error.message });
  }
  for (const finding of findings) await onFinding(finding);
}

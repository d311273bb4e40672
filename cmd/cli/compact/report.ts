/**
 * Formats what `lokits compact` prints after a compactor pass or dry run, as text or as one JSON
 * object. It covers each step of the pass: merging index files, applying retention and deletes,
 * deleting marked chunks, merging small chunks, recompressing old ones, and full-text indexing.
 */
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { ChunkMergeReport } from "../../../core/storage/compactor/merge-chunks.ts";
import type { PassReport } from "../../../core/storage/compactor/pass.ts";
import type { RecompressReport } from "../../../core/storage/compactor/recompress.ts";
import { formatByteCount } from "./bucket-tools.ts";

export interface ReportOptions {
  readonly dryRun: boolean;
  /** The number of streams to list. */
  readonly streams: number;
  /** The configured `retention_size` in bytes, or 0 if there is no size limit. */
  readonly sizeBytes: number;
}

/**
 * Collects the failures of all steps of a pass. An index segment failure is omitted if the same
 * table already failed in an earlier step.
 */
export function listTableFailures({
  compaction,
  retention,
  joined: chunkMerge,
  overlaps,
  packed: recompression,
  segments,
  sweep,
}: PassReport) {
  const earlier = [compaction, retention, chunkMerge, overlaps, recompression].flatMap(
    (step) => step?.failures ?? [],
  );
  const tables = new Set(earlier.map(({ table }) => table));
  return [
    ...earlier,
    ...segments.failures.filter(({ table }) => !tables.has(table)),
    ...(sweep?.failures ?? []).map(({ key, error }) => ({ table: key, error })),
  ];
}

/** Returns true if the pass changed nothing and nothing needs the operator's attention. */
export function isUneventful(report: PassReport): boolean {
  const {
    compaction,
    retention,
    sweep,
    segments,
    joined: chunkMerge,
    packed: recompression,
  } = report;
  const eventCounts = [
    compaction.filesIn,
    report.orphans,
    retention?.removals.total.chunks,
    retention?.removals.total.lines,
    retention?.finished.length,
    retention?.unconfirmedReductions.length,
    sweep?.chunksDeleted,
    sweep?.chunksRestored,
    segments.written + segments.removed,
    chunkMerge?.chunksBefore,
    report.overlaps?.chunksBefore,
    recompression?.packed,
    listTableFailures(report).length,
  ];
  return !eventCounts.some(Boolean);
}

/**
 * Formats the report as JSON. In it, `losses` is what retention removed, `withheld` is what it
 * would also remove with --confirm, and `indexSegments` counts the chunks that lacked an index segment.
 */
export function formatJsonReport(report: PassReport, { dryRun, streams }: ReportOptions): string {
  const { compaction, retention, sweep, segments, packed: recompression } = report;
  const { made, missing, missingKb, written, removed } = segments;
  // The failures of all steps are listed together, so each step's own list is dropped.
  const { failures: _, ...compacted } = compaction;
  const allFailures = listTableFailures(report);
  return JSON.stringify({
    dryRun,
    ...compacted,
    failures: allFailures.map(({ table, error }) => ({ table, error: errorMessage(error) })),
    ...(retention && {
      retention: {
        modified: retention.modified,
        deleted: retention.deleted,
        isFirst: retention.isFirst,
        bytesAre: "uncompressed, of whole KiB a chunk and at least one",
        losses: retention.removals.report({ streams }),
        oldest: Object.fromEntries(
          [...retention.oldestMs].map(([tenant, ms]) => [tenant, formatDate(ms)]),
        ),
        unconfirmed: retention.unconfirmedReductions,
        ...(retention.unconfirmedReductions.length > 0 && {
          withheld: retention.withheldRemovals.report({ streams }),
        }),
        deletes: retention.finished.map(({ request: { tenant, id, part, query }, receipt }) => ({
          tenant,
          id,
          part,
          query,
          ...receipt,
        })),
      },
    }),
    ...(sweep && { sweep: { ...sweep, failures: undefined } }),
    ...(report.orphans ? { orphans: report.orphans } : {}),
    ...(missing > 0 && { indexSegments: { made, missing, missingKb } }),
    ...(written + removed > 0 && { segments: { written, removed } }),
    ...(report.joined && { joined: { ...report.joined, failures: undefined } }),
    ...(report.overlaps?.chunksBefore && { overlaps: { ...report.overlaps, failures: undefined } }),
    ...(recompression && { packed: { ...recompression, failures: undefined } }),
  });
}

export function formatTextReport(report: PassReport, options: ReportOptions): string {
  const { compaction, retention, sweep, segments, packed: recompression } = report;
  const { tables, filesIn, filesOut } = compaction;
  const verb = options.dryRun ? "would become" : "became";
  const lines = [
    `${tables} tables: ${pluralize(filesIn, "index file")} ${verb} ${filesOut}, one for each tenant of a table`,
  ];
  if (report.orphans) lines.push(`orphans: ${report.orphans} unindexed chunks recovered`);
  if (retention !== undefined) lines.push(...formatRetention(retention, options));
  if (sweep !== undefined && sweep.markFiles + sweep.chunksDeleted > 0)
    lines.push(`sweep: ${sweep.chunksDeleted} marked chunks deleted`);
  if (sweep?.chunksRestored)
    lines.push(`sweep: ${sweep.chunksRestored} marked chunks are needed and were indexed again`);
  if (report.joined?.chunksBefore) lines.push(formatMergeReport(report.joined, options));
  if (report.overlaps?.chunksBefore) lines.push(formatOverlapReport(report.overlaps, options));
  if (recompression !== undefined && recompression.chunks > 0)
    lines.push(formatRecompressReport(recompression, options));
  if (segments.missing > 0) {
    const size = `~${formatByteCount(1024 * segments.missingKb)} uncompressed`;
    lines.push(
      options.dryRun
        ? `index segments: ${pluralize(segments.missing, "chunk")} without one, ${size}, would be read`
        : `index segments: built for ${segments.made} of ${segments.missing} chunks without one, ${size}`,
    );
  }
  if (segments.removed > 0)
    lines.push(`index segments: ${segments.written} written, ${segments.removed} removed`);
  // A damaged file fails both compaction and retention of its table, but is listed once.
  const failures = listTableFailures(report);
  lines.push(
    ...new Set(failures.map(({ table, error }) => `failed: ${table}: ${errorMessage(error)}`)),
  );
  return lines.join("\n");
}

function formatMergeReport(
  { chunksBefore, chunksAfter, duplicates }: ChunkMergeReport,
  { dryRun }: ReportOptions,
): string {
  if (dryRun) return `joining: ${pluralize(chunksBefore, "chunk")} would be read`;
  return `joining: ${pluralize(chunksBefore, "chunk")} became ${chunksAfter}, ${duplicates} duplicate lines dropped`;
}

function formatOverlapReport(
  { chunksBefore, chunksAfter, duplicates }: ChunkMergeReport,
  { dryRun }: ReportOptions,
): string {
  const chunks = pluralize(chunksBefore, "chunk");
  if (dryRun) return `overlaps: ${chunks} would be compared with others`;
  return `overlaps: ${chunks} removed, ${chunksAfter} written, ${pluralize(duplicates, "duplicate line")} dropped`;
}

function formatRecompressReport(report: RecompressReport, { dryRun }: ReportOptions): string {
  const { chunks, kb, packed: shrunkChunks, bytesBefore, bytesAfter } = report;
  if (dryRun)
    return `packing: ${chunks} cold chunks, ~${formatByteCount(1024 * kb)} uncompressed, would be read`;
  const sizes =
    shrunkChunks > 0
      ? `, ${formatByteCount(bytesBefore)} became ${formatByteCount(bytesAfter)}`
      : "";
  return `packing: ${shrunkChunks} of ${chunks} cold chunks are smaller${sizes}`;
}

function formatRetention(
  retention: NonNullable<PassReport["retention"]>,
  { dryRun, streams, sizeBytes }: ReportOptions,
): string[] {
  const { removals, withheldRemovals, unconfirmedReductions, oldestMs, finished } = retention;
  const lines = formatRemovals(
    dryRun ? "would be removed" : "removed",
    removals.report({ streams }),
  );
  if (retention.isFirst) {
    const would = dryRun ? "would be" : "was";
    lines.push(`the first time that retention ${would} applied to this bucket`);
  }
  if (sizeBytes > 0)
    lines.push(`retention_size is ${formatByteCount(sizeBytes)} of objects as stored, compressed`);
  for (const { request, receipt } of finished) {
    const { tenant, id, query } = request;
    const { linesRemoved, chunksRemoved, chunksRewritten } = receipt;
    lines.push(
      `delete request ${id} of ${tenant}, ${query}: ${pluralize(linesRemoved, "line")} removed, ${pluralize(chunksRemoved, "chunk")} removed, ${chunksRewritten} rewritten`,
    );
  }
  for (const [tenant, ms] of oldestMs) lines.push(`oldest line of ${tenant}: ${formatDate(ms)}`);
  if (unconfirmedReductions.length === 0) return lines;
  lines.push("not confirmed, since less would be kept than before:");
  lines.push(...unconfirmedReductions.map((change) => `  ${change}`));
  lines.push(
    ...formatRemovals("would be removed with --confirm", withheldRemovals.report({ streams })),
  );
  return lines;
}

type RemovalReport = ReturnType<NonNullable<PassReport["retention"]>["removals"]["report"]>;

function formatRemovals(verb: string, { total, tenants, streams, days }: RemovalReport): string[] {
  if (total.lines === 0 && total.chunks === 0) return [`retention: nothing ${verb}`];
  // Sizes are approximate: the index stores whole uncompressed KiB per chunk.
  const formatAmount = ({ chunks, lines, bytes }: typeof total) =>
    `${pluralize(lines, "line")}, ~${formatByteCount(bytes)} uncompressed, ${pluralize(chunks, "chunk")}`;
  return [
    `retention: ${formatAmount(total)} ${verb}`,
    ...tenants.map((removal) => `  tenant ${removal.tenant}: ${formatAmount(removal)}`),
    ...streams.map(
      (removal) => `  stream ${removal.tenant} ${removal.stream}: ${formatAmount(removal)}`,
    ),
    ...days.map((removal) => `  day ${removal.day}: ${formatAmount(removal)}`),
  ];
}

function formatDate(ms: number): string | undefined {
  return Number.isFinite(ms) ? new Date(ms).toISOString() : undefined;
}

function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

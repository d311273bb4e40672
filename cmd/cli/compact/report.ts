/** Formats the report of a compactor pass or dry run, as text or as one JSON object. */
import type { ChunkMergeReport } from "../../../core/storage/compactor/merge-chunks.ts";
import type { PassReport } from "../../../core/storage/compactor/pass.ts";
import type { RecompressReport } from "../../../core/storage/compactor/recompress.ts";
import { formatByteCount } from "./bucket-tools.ts";

export interface ReportOptions {
  readonly dryRun: boolean;
  /** The number of streams to list. */
  readonly streams: number;
  /** `retention_size`, 0 for none. */
  readonly sizeBytes: number;
}

/** A table that cannot be compacted cannot be indexed either, and is listed once. */
export function tableFailures({ compaction, retention, joined, packed, segments }: PassReport) {
  const earlier = [compaction, retention, joined, packed].flatMap((step) => step?.failures ?? []);
  const tables = new Set(earlier.map(({ table }) => table));
  return [...earlier, ...segments.failures.filter(({ table }) => !tables.has(table))];
}

/** The pass changed nothing, and nothing needs the operator's attention. */
export function isUneventful(report: PassReport): boolean {
  const { compaction, retention, sweep, segments, joined, packed } = report;
  return ![
    compaction.filesIn,
    report.orphans,
    retention?.removals.total.chunks,
    retention?.removals.total.lines,
    retention?.finished.length,
    retention?.unconfirmedReductions.length,
    sweep?.chunksDeleted,
    segments.written + segments.removed,
    joined?.chunksBefore,
    packed?.packed,
    tableFailures(report).length,
  ].some(Boolean);
}

export function formatJsonReport(report: PassReport, { dryRun, streams }: ReportOptions): string {
  const { compaction, retention, sweep, segments, packed } = report;
  const { made, missing, missingKb, written, removed } = segments;
  const { failures: _, ...compacted } = compaction;
  const all = tableFailures(report);
  return JSON.stringify({
    dryRun,
    ...compacted,
    failures: all.map(({ table, error }) => ({ table, error: errorMessage(error) })),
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
          withheld: retention.unconfirmed.report({ streams }),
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
    ...(sweep && { sweep }),
    ...(report.orphans ? { orphans: report.orphans } : {}),
    ...(missing > 0 && { skipFiles: { made, missing, missingKb } }),
    ...(written + removed > 0 && { segments: { written, removed } }),
    ...(report.joined && { joined: { ...report.joined, failures: undefined } }),
    ...(packed && { packed: { ...packed, failures: undefined } }),
  });
}

export function formatTextReport(report: PassReport, options: ReportOptions): string {
  const { compaction, retention, sweep, segments, packed } = report;
  const { tables, filesIn, filesOut } = compaction;
  const verb = options.dryRun ? "would become" : "became";
  const lines = [
    `${tables} tables: ${filesIn} index files ${verb} ${filesOut}, one for each tenant of a table`,
  ];
  if (report.orphans) lines.push(`orphans: ${report.orphans} unindexed chunks recovered`);
  if (retention !== undefined) lines.push(...formatRetention(retention, options));
  if (sweep !== undefined && sweep.markFiles > 0)
    lines.push(`sweep: ${sweep.chunksDeleted} marked chunks deleted`);
  if (report.joined?.chunksBefore) lines.push(formatJoinReport(report.joined, options));
  if (packed !== undefined && packed.chunks > 0) lines.push(formatPackReport(packed, options));
  if (segments.missing > 0) {
    const size = `~${formatByteCount(1024 * segments.missingKb)} uncompressed`;
    lines.push(
      options.dryRun
        ? `index segments: ${segments.missing} chunks without one, ${size}, would be read`
        : `index segments: built for ${segments.made} of ${segments.missing} chunks without one, ${size}`,
    );
  }
  if (segments.removed > 0)
    lines.push(`index segments: ${segments.written} written, ${segments.removed} removed`);
  // A damaged file fails both compaction and retention of its table, but is listed once.
  const failures = tableFailures(report);
  lines.push(
    ...new Set(failures.map(({ table, error }) => `failed: ${table}: ${errorMessage(error)}`)),
  );
  return lines.join("\n");
}

function formatJoinReport(
  { chunksBefore, chunksAfter, duplicates }: ChunkMergeReport,
  { dryRun }: ReportOptions,
): string {
  if (dryRun) return `joining: ${chunksBefore} chunks would be read`;
  return `joining: ${chunksBefore} chunks became ${chunksAfter}, ${duplicates} duplicate lines dropped`;
}

function formatPackReport(report: RecompressReport, { dryRun }: ReportOptions): string {
  const { chunks, kb, packed, bytesBefore, bytesAfter } = report;
  if (dryRun)
    return `packing: ${chunks} cold chunks, ~${formatByteCount(1024 * kb)} uncompressed, would be read`;
  const sizes =
    packed > 0 ? `, ${formatByteCount(bytesBefore)} became ${formatByteCount(bytesAfter)}` : "";
  return `packing: ${packed} of ${chunks} cold chunks are smaller${sizes}`;
}

function formatRetention(
  retention: NonNullable<PassReport["retention"]>,
  { dryRun, streams, sizeBytes }: ReportOptions,
): string[] {
  const { removals, unconfirmed, unconfirmedReductions, oldestMs, finished } = retention;
  const lines = formatLosses(dryRun ? "would go" : "went", removals.report({ streams }));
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
      `delete request ${id} of ${tenant}, ${query}: ${linesRemoved} lines removed, ${chunksRemoved} chunks gone, ${chunksRewritten} written again`,
    );
  }
  for (const [tenant, ms] of oldestMs) lines.push(`oldest line of ${tenant}: ${formatDate(ms)}`);
  if (unconfirmedReductions.length === 0) return lines;
  lines.push("not confirmed, since less would be kept than before:");
  lines.push(...unconfirmedReductions.map((change) => `  ${change}`));
  lines.push(...formatLosses("would go with --confirm", unconfirmed.report({ streams })));
  return lines;
}

type Losses = ReturnType<NonNullable<PassReport["retention"]>["removals"]["report"]>;

function formatLosses(verb: string, { total, tenants, streams, days }: Losses): string[] {
  if (total.lines === 0 && total.chunks === 0) return [`retention: nothing ${verb}`];
  // Sizes are approximate: the index stores whole uncompressed KiB per chunk.
  const amount = ({ chunks, lines, bytes }: typeof total) =>
    `${lines} lines, ~${formatByteCount(bytes)} uncompressed, ${chunks} chunks`;
  return [
    `retention: ${amount(total)} ${verb}`,
    ...tenants.map((loss) => `  tenant ${loss.tenant}: ${amount(loss)}`),
    ...streams.map((loss) => `  stream ${loss.tenant} ${loss.stream}: ${amount(loss)}`),
    ...days.map((loss) => `  day ${loss.day}: ${amount(loss)}`),
  ];
}

function formatDate(ms: number): string | undefined {
  return Number.isFinite(ms) ? new Date(ms).toISOString() : undefined;
}

function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * `lokits compact stats`: reads a bucket's index and prints its line, byte, chunk and stream counts
 * and its label cardinality.
 */

import type { ArgsDef } from "citty";
import {
  type BucketStats,
  bucketStats,
  type TenantStats,
} from "../../../core/storage/repair/stats.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { formatTextTable } from "../../terminal/text-table.ts";
import { defineFlagCommand } from "../define-command.ts";
import { BUCKET_ARGS, forEachBucket, formatByteCount, QUIET_ARGS } from "./bucket-tools.ts";
import { formatMillis } from "./inspect-format.ts";

const DEFAULT_TOP = 20;

const args: ArgsDef = {
  ...BUCKET_ARGS,
  tenant: { type: "string", description: "Only this tenant, may be repeated", valueHint: "ID" },
  top: {
    type: "string",
    description: `Rows of each list, ${DEFAULT_TOP} by default, 0 for all`,
    valueHint: "N",
  },
  ...QUIET_ARGS,
};

export const command = defineFlagCommand({
  description: `Count lines, bytes, chunks, streams and label values of a bucket by tenant and day, from its index

Examples:
  lokits compact stats --store file:///srv/loki
  lokits compact stats --store s3://logs --tenant team-a --top 50 --output jsonl`,
  args,
  run: stats,
});

async function stats(flags: Flags): Promise<number> {
  return await forEachBucket(flags, (bucket) => printBucketStats(bucket, flags), {
    tenants: flags.list("tenant"),
  });
}

async function printBucketStats(bucket: Bucket, flags: Flags): Promise<number> {
  const tenants = flags.list("tenant");
  const maxRows = flags.integer("top") ?? DEFAULT_TOP;
  const progress = new Progress("stats", { quiet: flags.isEnabled("quiet"), unit: "index files" });
  const report = await bucketStats({
    store: bucket.objects,
    chunks: bucket.chunks,
    codecs: runtime.codecs,
    indexPrefix: bucket.indexPrefix,
    ...(tenants.length > 0 && { tenants }),
    onFile: ({ size }, total) => progress.add({ bytes: size, items: 1, totalBytes: total }),
  });
  progress.done();
  const lines =
    flags.text("output") === "jsonl" ? formatJson(report) : formatText(report, maxRows || Infinity);
  await print(lines);
  for (const { problem } of report.problems) console.error(`lokits compact stats: ${problem}`);
  return report.problems.length > 0 ? 1 : 0;
}

function* formatJson({ tenants, tables, indexSegments, problems }: BucketStats): Generator<string> {
  for (const { fromMs, throughMs, ...rest } of tenants) {
    const times =
      rest.chunks > 0 ? { from: formatMillis(fromMs), through: formatMillis(throughMs) } : {};
    yield JSON.stringify({ kind: "tenant", ...rest, ...times });
  }
  for (const { dayMs, ...rest } of tables)
    yield JSON.stringify({ kind: "table", ...rest, day: formatDay(dayMs) });
  if (indexSegments.files > 0) yield JSON.stringify({ kind: "index-segments", ...indexSegments });
  for (const problem of problems) yield JSON.stringify({ kind: "problem", ...problem });
}

function* formatText(
  { tenants, tables, indexSegments }: BucketStats,
  maxRows: number,
): Generator<string> {
  const shown = tenants.slice(0, maxRows);
  // A leading space in a title right-aligns the column.
  yield* formatTextTable(
    ["tenant", " bytes", " lines", " chunks", " streams", "from", "through"],
    shown.map((tenant) => [
      tenant.tenant,
      ...formatSizeCells(tenant),
      tenant.chunks > 0 ? formatMillis(tenant.fromMs) : "",
      tenant.chunks > 0 ? formatMillis(tenant.throughMs) : "",
    ]),
  );
  yield* formatOmitted(tenants.length, maxRows, "tenants");
  yield "";
  const newest = tables.toReversed();
  yield* formatTextTable(
    ["table", "day", " bytes", " lines", " chunks", " streams", " files", " index"],
    newest
      .slice(0, maxRows)
      .map((table) => [
        table.table,
        formatDay(table.dayMs),
        ...formatSizeCells(table),
        String(table.files),
        formatByteCount(table.indexBytes),
      ]),
  );
  yield* formatOmitted(tables.length, maxRows, "tables");
  for (const tenant of shown) {
    yield "";
    const rows = tenant.labels.slice(0, maxRows);
    const cells = rows.map(({ name, values, exact }) => [name, formatEstimate(values, exact)]);
    yield* formatTextTable([`label (tenant ${tenant.tenant})`, " values"], cells);
    yield* formatOmitted(tenant.labels.length, maxRows, "labels");
  }
  if (indexSegments.files === 0) return;
  yield "";
  yield `index segments: ${indexSegments.files}, ${formatByteCount(indexSegments.bytes)}`;
}

function formatSizeCells(
  row: Pick<TenantStats, "bytes" | "lines" | "chunks" | "streams" | "exact">,
) {
  const { bytes, lines, chunks, streams, exact } = row;
  return [formatByteCount(bytes), String(lines), String(chunks), formatEstimate(streams, exact)];
}

function* formatOmitted(count: number, maxRows: number, noun: string): Generator<string> {
  if (count > maxRows) yield `… ${count - maxRows} ${noun} more: --top 0 shows all`;
}

function formatEstimate(count: number, exact: boolean): string {
  return exact ? String(count) : `~${count}`;
}

function formatDay(ms: number): string {
  return formatMillis(ms).slice(0, "2023-10-28".length);
}

/**
 * `lokits compact index`: builds the full-text index ("index segments") for the chunks of a bucket
 * that lack it, such as those written by Loki. This file has the command's flags and output;
 * index-bucket.ts does the work.
 */

import type { ArgsDef } from "citty";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import type { Flags } from "../../terminal/flags.ts";
import {
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  forEachBucket,
  formatByteCount,
  QUIET_ARGS,
} from "./bucket-tools.ts";
import { type IndexBucketReport, indexBucket } from "./index-bucket.ts";

const args: ArgsDef = {
  ...BUCKET_ARGS,
  "dry-run": {
    type: "boolean",
    description: "Report how much would be read, and change nothing",
  },
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `Build index segments, which let queries skip text, for chunks that have none, such as Loki's

Each of these chunks is read once. Damaged segments are rebuilt.
An interrupted run resumes when it is started again; servers may be running meanwhile.

Examples:
  lokits compact index --store s3://logs --dry-run
  lokits compact index --config.file /etc/loki/config.yaml`,
  args,
  run: (flags, signal) => forEachBucket(flags, (bucket) => indexAndReport(bucket, flags, signal)),
});

async function indexAndReport(bucket: Bucket, flags: Flags, signal: AbortSignal): Promise<number> {
  const { progress, printRecord, printFinding } = createReporter(flags, "index segments", "chunks");
  const dryRun = flags.isEnabled("dry-run");
  let findings = 0;
  const report = await indexBucket(bucket, {
    dryRun,
    signal,
    onChunk: (bytes, total) => progress.add({ bytes, items: 1, totalBytes: total }),
    onFinding: (finding) => {
      findings++;
      return printFinding(finding);
    },
  });
  await printRecord({ kind: "report", dryRun, ...report }, formatSummary(report, dryRun));
  if (!report.complete) return INTERRUPTED;
  return findings > 0 ? 1 : 0;
}

function formatSummary(report: IndexBucketReport, dryRun: boolean): string {
  const { chunks, missing, missingBytes, made, strays, complete } = report;
  const chunkCounts = `${missing} of ${chunks} chunks`;
  const bytes = formatByteCount(missingBytes);
  const deleted = dryRun ? "would be deleted" : "deleted";
  const clauses = [
    dryRun
      ? `${chunkCounts} have no index segment: ${bytes} would be read`
      : `${chunkCounts} had no index segment, ${bytes}: ${made} made`,
  ];
  if (strays > 0) clauses.push(`${strays} of removed chunks ${deleted}`);
  if (!complete) clauses.push("interrupted");
  return clauses.join("; ");
}

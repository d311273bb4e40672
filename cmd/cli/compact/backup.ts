/** `lokits compact backup`: makes a consistent copy of a store that servers may be using. */

import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { type BackupReport, backUp } from "../../../core/storage/compactor/backup.ts";
import { runtime } from "../../platform/runtime.ts";
import { openBucket } from "../../stores/open-buckets.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import {
  assertTargetOutsideSource,
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  formatByteCount,
  QUIET_ARGS,
} from "./bucket-tools.ts";
import { NOT_ALL_LINES, openCopySource } from "./copy-source.ts";
import { loadAppliedDeletes } from "./store-state.ts";

const args: ArgsDef = {
  ...BUCKET_ARGS,
  to: {
    type: "string",
    description: "An empty folder or bucket for the copy",
    valueHint: "BUCKET",
  },
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `Make a consistent copy of a bucket, even while servers use it

The copy has the rules, and every line that was flushed before the start. If the
server's data directory is on this machine, it has the unflushed lines too.
Repeat an interrupted command to continue it. Exit code 1 when an object of the
source is missing or damaged. To restore, copy the backup to an empty bucket.

Examples:
  lokits compact backup --data-dir lokits-data --to /backup/monday
  lokits compact backup --data-dir lokits-data --store s3://logs --to s3://backup/monday
  lokits compact backup --store /backup/monday --to restored/chunks`,
  args,
  run: backup,
});

async function backup(flags: Flags, signal: AbortSignal): Promise<number> {
  const address = flags.text("to");
  if (!address) throw new UsageError("--to is required: an empty folder or bucket");
  const logger = NOOP_LOGGER;
  await assertTargetOutsideSource(flags, address);
  const source = await openCopySource(flags);
  const buckets = source.buckets.all;
  const { objects, chunks } = buckets[0]!;
  if (buckets.some((bucket) => bucket.objects !== objects || bucket.indexObjects !== objects))
    throw new UsageError("the configuration has several stores: copy each with --store");
  const target = await openBucket({ store: address, config: undefined, logger });
  const { progress, printRecord, printFinding } = createReporter(flags, "backup", "objects");
  const report = await backUp({
    ...runtime,
    objects,
    chunks,
    indexes: buckets.map((bucket) => ({ store: objects, prefix: bucket.indexPrefix })),
    sourceName: source.names[0]!,
    earlierFindings: source.findings,
    target: target.objects,
    logger,
    signal,
    appliedDeletes: () => loadAppliedDeletes(flags),
    onObject: (bytes, totalBytes) => progress.add({ bytes, items: 1, totalBytes }),
    onFinding: printFinding,
  }).finally(() => progress.done());
  const { hasAllLines } = source;
  await printRecord({ kind: "report", ...report, hasAllLines }, formatSummary(report, hasAllLines));
  return report.findings > 0 ? 1 : 0;
}

function formatSummary(report: BackupReport, hasAllLines: boolean): string {
  const { chunks, indexFiles, unindexed, bytes, findings } = report;
  const clauses = [
    `${pluralize(chunks, "chunk")} and ${pluralize(indexFiles, "index file")}, ${formatByteCount(bytes)} written`,
  ];
  if (unindexed > 0)
    clauses.push(
      `${pluralize(unindexed, "chunk")} in no index: a pass or compact rebuild indexes those that are needed`,
    );
  if (findings > 0) clauses.push(`${pluralize(findings, "object")} missing or damaged`);
  else clauses.push(hasAllLines ? "the backup is complete" : NOT_ALL_LINES);
  return clauses.join("; ");
}

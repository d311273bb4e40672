/**
 * `lokits compact verify`: checks a bucket and reports missing, truncated, damaged and orphaned
 * objects. An orphan is a chunk that no index file lists.
 */

import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { SKIP_PROBABLY_REPLACED } from "../../../core/storage/compactor/evidence.ts";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import { type VerifyReport, verifyBucket } from "../../../core/storage/repair/verify.ts";
import type { VerifyState } from "../../../core/storage/repair/verify-progress.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { tableNamed } from "../../../core/storage/tsdb/table.ts";
import { runtime } from "../../platform/runtime.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { parseDuration } from "../../terminal/time-flags.ts";
import {
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  forEachBucket,
  formatByteCount,
  QUIET_ARGS,
  RESUME_ARGS,
  readLocation,
} from "./bucket-tools.ts";
import { readMarkedChunks } from "./marked-chunks.ts";
import { ResumeFile } from "./resume-file.ts";
import { listUnreadTables } from "./store-state.ts";

const DEFAULT_GRACE = "1h";

const args: ArgsDef = {
  ...BUCKET_ARGS,
  sample: {
    type: "string",
    description: "Read only this fraction of the objects; all are listed",
    valueHint: "1%",
  },
  seed: {
    type: "string",
    description: "Seed for --sample; random by default",
    valueHint: "N",
  },
  grace: {
    type: "string",
    description: `Minimum age at which an unindexed chunk is orphaned, ${DEFAULT_GRACE} by default`,
    valueHint: "1h",
  },
  ...RESUME_ARGS,
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `Read a bucket and list what is missing, truncated, damaged or orphaned; exit code 1 when anything is

Examples:
  lokits compact verify --store file:///srv/loki
  lokits compact verify --store s3://logs --sample 1%
  lokits compact verify --store s3://logs --resume verify.json --output jsonl`,
  args,
  run: verify,
});

async function verify(flags: Flags, signal: AbortSignal): Promise<number> {
  const share = parseSampleRate(flags.text("sample"));
  const graceNs = parseDuration("grace", flags.text("grace") ?? DEFAULT_GRACE);
  return await forEachBucket(flags, (bucket, all) =>
    verifyAndReport(bucket, all, { flags, share, graceNs, signal }),
  );
}

interface VerifyRun {
  readonly flags: Flags;
  /** The fraction of objects to read, from --sample. */
  readonly share: number;
  /** How old an unindexed chunk must be to count as orphaned, in nanoseconds. */
  readonly graceNs: bigint;
  readonly signal: AbortSignal;
}

async function verifyAndReport(
  bucket: Bucket,
  all: readonly Bucket[],
  { flags, share, graceNs, signal }: VerifyRun,
): Promise<number> {
  const location = readLocation(flags);
  const resume = new ResumeFile<VerifyState>(flags.text("resume"), {
    tool: "verify",
    ...location,
    share,
  });
  const state = await resume.load();
  // A resumed run keeps its seed, so that it continues with the same sample.
  const seed = state?.seed ?? flags.integer("seed") ?? runtime.random.int(0, 2 ** 31);
  const { progress, printRecord } = createReporter(flags, "verify", "objects");
  const report = await verifyBucket({
    store: bucket.objects,
    codecs: runtime.codecs,
    clock: runtime.clock,
    indexPrefix: bucket.indexPrefix,
    owns: (table) => bucket.schema === undefined || tableNamed(bucket.schema, table) !== undefined,
    unreadTables: await listUnreadTables(bucket, all, flags),
    sample: { share, seed },
    graceMs: Number(graceNs / 1_000_000n),
    schemaFromMs: bucket.schema?.[0]?.fromMs,
    marked: readMarkedChunks(bucket, flags, {
      // A compactor may have indexed or deleted a chunk since the index was read.
      kinds: ["obsolete", "skipped", "indexed", "absent"],
      ...(share < 1 && { skip: SKIP_PROBABLY_REPLACED }),
      signal,
    }),
    signal,
    state,
    onState: (checkpoint) => resume.save(checkpoint),
    onObject: (bytes, total) => progress.add({ bytes, items: 1, totalBytes: total }),
    onFinding: (finding) => printRecord(finding, formatFinding(finding)),
  });
  await printRecord({ kind: "report", seed, ...report }, formatSummary(report));
  if (!report.complete) return INTERRUPTED;
  await resume.remove();
  return report.sound ? 0 : 1;
}

function parseSampleRate(text: string | undefined): number {
  if (text === undefined) return 1;
  const [, number, percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(text) ?? [];
  const share = Number(number) / (percent === "%" ? 100 : 1);
  // The negated form also rejects NaN, which results from malformed text.
  if (!(share > 0 && share <= 1))
    throw new UsageError(`--sample is "${text}", want a fraction such as 1% or 0.01`);
  return share;
}

function formatFinding({ kind, key, what }: Finding): string {
  return `${kind.padEnd("truncated".length)}  ${key}  ${what}`;
}

function formatSummary(report: VerifyReport): string {
  const {
    read: chunksRead,
    bytes,
    lines,
    listed: storedChunks,
    named: indexedChunks,
    indexFiles,
    young: recentUnindexed,
    marked,
    findings,
    complete,
  } = report;
  const { files: segmentCount, strays } = report.indexSegments;
  const found = Object.entries(findings).filter(([, count]) => count > 0);
  const okMessage = recentUnindexed > 0 ? "no other findings" : "no problems found";
  const clauses = [
    `${chunksRead} of ${storedChunks} chunks read, ${formatByteCount(bytes)}, ${pluralize(lines, "line")}`,
    `${indexedChunks} listed in ${pluralize(indexFiles, "index file")}`,
  ];
  if (recentUnindexed > 0)
    clauses.push(`${recentUnindexed} not indexed yet: --grace 0s lists them`);
  if (marked > 0) clauses.push(`${marked} marked for deletion`);
  if (segmentCount > 0) {
    const stale = strays > 0 ? `, ${strays} of removed chunks; compact index repairs them` : "";
    clauses.push(pluralize(segmentCount, "index segment") + stale);
  }
  clauses.push(
    found.length === 0 ? okMessage : found.map(([kind, count]) => `${count} ${kind}`).join(", "),
  );
  if (!complete) clauses.push("interrupted");
  return clauses.join("; ");
}

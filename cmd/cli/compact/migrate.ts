/** `lokits compact migrate`: copies a bucket, optionally changing encoding, schema or tenant. */

import type { ArgsDef } from "citty";
import { UTC } from "../../../core/lib/go/zone.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { Schema, SchemaVersion } from "../../../core/model/schema.ts";
import { ENCODINGS, type EncodingName } from "../../../core/ports/codecs.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import {
  type MigrateReport,
  type MigrateState,
  migrateBucket,
} from "../../../core/storage/compactor/migrate.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../../core/storage/store/index/discover-schema.ts";
import { runtime } from "../../platform/runtime.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import { openBucket } from "../../stores/open-buckets.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { parseTime } from "../../terminal/time-flags.ts";
import {
  assertTargetOutsideSource,
  assertTenantsExist,
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  formatByteCount,
  QUIET_ARGS,
  RESUME_ARGS,
  readLocation,
} from "./bucket-tools.ts";
import { NOT_ALL_LINES, openCopySource } from "./copy-source.ts";
import { migrateIndexes } from "./migrate-index.ts";
import { ResumeFile } from "./resume-file.ts";
import { isStoreShared, loadAppliedDeletes, loadDeletes } from "./store-state.ts";
import { beginWholeMigration } from "./whole-migration.ts";

/** A timestamp later than any log line's, used when --from or --to is omitted. */
const UNBOUNDED_NS = 2n ** 62n;

const args: ArgsDef = {
  ...BUCKET_ARGS,
  "to-store": {
    type: "string",
    description: "The bucket to write; it may have lines already",
    valueHint: "s3://bucket",
  },
  index: {
    type: "enum",
    options: ["tsdb"],
    description: "Rewrite the bucket's older index in place instead; chunks stay as they are",
  },
  "dry-run": { type: "boolean", description: "With --index: report what would be done" },
  "chunk-encoding": {
    type: "enum",
    options: Object.keys(ENCODINGS),
    description: "Encoding of chunks in the target; unchanged by default",
  },
  schema: {
    type: "enum",
    options: ["v11", "v12", "v13"],
    description: "Schema of the target; by default its own or the source's",
  },
  "index-prefix": {
    type: "string",
    description: "Table name prefix in the target; by default its own or the source's",
    valueHint: "PREFIX",
  },
  tenant: {
    type: "string",
    description: "Only this tenant, or this one under another name; may be repeated",
    valueHint: "ID[=NEW]",
  },
  from: { type: "string", description: "Only lines from this time on", valueHint: "TIME" },
  to: {
    type: "string",
    description: "Only lines before this time; or the bucket to write, as --to-store",
    valueHint: "TIME|BUCKET",
  },
  ...RESUME_ARGS,
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `Copy a bucket, optionally changing encoding, schema, tenants or time range

Servers may keep running. The copy has the rules, and every line that was flushed
before the start. If the server's data directory is on this machine, it has the
unflushed lines too. An empty target also takes over the delete requests and the
state of retention and alerts. Other targets get no deleted lines. Lines are
counted on both sides; exit code 1 when any could not be read. A repeated run
skips finished work; for a part of the tenants or times, that needs --resume.

--index tsdb instead converts a boltdb-shipper or boltdb index in place, and verifies it before deleting the
old files. It is safe to interrupt. At the end it prints the new schema_config.

Examples:
  lokits compact migrate --index tsdb --config.file /etc/loki/config.yaml
  lokits compact migrate --data-dir lokits-data --to s3://logs?region=eu-central-1
  lokits compact migrate --store s3://old --to s3://new --schema v13 --chunk-encoding zstd --resume m.json
  lokits compact migrate --store s3://logs --to file:///copy --tenant team-a=team-b --from 2023-10-01 --to 2023-11-01`,
  args,
  run: migrate,
});

async function migrate(flags: Flags, signal: AbortSignal): Promise<number> {
  if (flags.text("index") !== undefined) return await migrateIndexes(flags, signal);
  if (flags.isEnabled("dry-run"))
    throw new UsageError("--dry-run requires --index: a copy has no dry run");
  const destination = parseDestination(flags);
  const tenants = parseTenantMapping(flags.list("tenant"));
  const window = { from: flags.text("from"), to: destination.end };
  const timeContext = { zone: UTC, now: runtime.clock.now(), prefersPast: false };
  const bounds = {
    from: window.from === undefined ? -UNBOUNDED_NS : parseTime("from", window.from, timeContext),
    to: window.to === undefined ? UNBOUNDED_NS : parseTime("to", window.to, timeContext),
  };
  if (bounds.from >= bounds.to)
    throw new UsageError(`--from ${window.from} is not before --to ${window.to}`);
  const { buckets, names, findings, hasAllLines, stored } = await openCopySource(flags);
  if (names.length > 1)
    throw new UsageError(
      `the configuration has periods in ${names.join(", ")}: select one with --store`,
    );
  const source = buckets.all[0]!;
  const hasAllTimes = window.from === undefined && window.to === undefined;
  await assertTargetOutsideSource(flags, destination.address);
  await assertTenantsExist([source], [...(tenants?.keys() ?? [])]);
  const target = await openBucket({
    store: destination.address,
    config: undefined,
    logger: NOOP_LOGGER,
  });
  const schema = await resolveSchema(flags, source, target);
  const encoding = flags.text("chunk-encoding") as EncodingName | undefined;
  const resume = new ResumeFile<MigrateState>(flags.text("resume"), {
    tool: "migrate",
    ...readLocation(flags),
    target: destination.address,
    encoding,
    schema: schema.map(({ schema: version }) => version),
    tenants: flags.list("tenant"),
    window,
  });
  const { progress, printRecord, printFinding } = createReporter(flags, "migrate", "chunks");
  const resumed = await resume.load();
  const listDeletes = () => loadDeletes(flags);
  // The policy names tenants, and tells a default server that the schema is its own.
  const copiesPolicy = !["tenant", "schema", "index-prefix"].some((name) => flags.wasPassed(name));
  const isWhole = hasAllTimes && tenants === undefined;
  const whole = isWhole
    ? await beginWholeMigration({
        source,
        stored: { name: names[0]!, objects: stored },
        target,
        job: JSON.stringify([encoding, schema.map((period) => period.schema + period.indexPrefix)]),
        copiesPolicy,
        listDeletes,
      })
    : undefined;
  if (isWhole && whole === undefined) {
    const what = "nothing to do: the source has not changed since it was migrated to this target";
    await printRecord({ kind: "note", what }, what);
    return 0;
  }
  let bytesRead = 0;
  const report = await migrateBucket({
    ...runtime,
    logger: NOOP_LOGGER,
    objects: source.objects,
    chunks: source.chunks,
    indexes: [{ store: source.indexObjects, prefix: source.indexPrefix }],
    earlierFindings: findings,
    appliedDeletes: () => loadAppliedDeletes(flags),
    listDeletes: whole?.settleDeletes ?? listDeletes,
    ignoresOrphans: await isStoreShared(flags),
    copiesPolicy: copiesPolicy && (await target.files.tables()).length === 0,
    copiesRules: hasAllTimes,
    target: {
      objects: target.objects,
      chunks: target.withSchema(schema).chunks,
      segmentWriter: target.segmentWriter,
      indexPrefix: target.indexPrefix,
      schema,
    },
    tenants,
    ...bounds,
    encoding: encoding === undefined ? undefined : ENCODINGS[encoding],
    signal,
    state: resumed ?? whole?.state,
    onState: async (state) => {
      await resume.save(state);
      await whole?.saveState(state);
    },
    onChunk: (bytes, total) => {
      bytesRead += bytes;
      progress.add({ bytes, items: 1, totalBytes: total });
    },
    onFinding: printFinding,
    onTable: (table, tenant, lines) =>
      printRecord(
        { kind: "table", table, tenant, lines },
        `${table} of ${tenant}: ${pluralize(lines, "line")}`,
      ),
  });
  progress.done();
  if (report.complete && !hasAllLines)
    await printRecord({ kind: "note", what: NOT_ALL_LINES }, NOT_ALL_LINES);
  const hasSucceeded = report.isWhole && report.damaged === 0;
  const notes = (report.complete && (await whole?.finish(hasSucceeded))) || [];
  const summary = [formatSummary(report, bytesRead), ...notes].join("; ");
  await printRecord({ kind: "report", ...report, hasAllLines }, summary);
  if (!report.complete) return INTERRUPTED;
  await resume.remove();
  return hasSucceeded ? 0 : 1;
}

/**
 * Returns the target bucket and the end time. `--to` can give either, and may be repeated to give
 * both: a number or date is the end time, and anything else is the bucket.
 */
function parseDestination(flags: Flags): { address: string; end: string | undefined } {
  const isTime = (text: string) => /^(-?\d+|\d{4}-\d\d-\d\d.*)$/.test(text);
  const values = flags.list("to");
  const addresses = [flags.text("to-store"), ...values.filter((text) => !isTime(text))].filter(
    (text) => text !== undefined,
  );
  const ends = values.filter(isTime);
  if (addresses.length !== 1 || ends.length > 1)
    throw new UsageError(
      "exactly one target bucket is required, as --to file:///path or --to s3://bucket",
    );
  return { address: addresses[0]!, end: ends[0] };
}

function parseTenantMapping(values: readonly string[]): ReadonlyMap<string, string> | undefined {
  if (values.length === 0) return undefined;
  return new Map(
    values.map((text) => {
      const [tenant = "", name = tenant, ...rest] = text.split("=");
      if (tenant === "" || name === "" || rest.length > 0)
        throw new UsageError(`--tenant is "${text}", want ID or ID=NEW`);
      return [tenant, name];
    }),
  );
}

/** Uses the target's schema if it has tables, else the source's, and applies the flags on top. */
async function resolveSchema(flags: Flags, source: Bucket, target: Bucket): Promise<Schema> {
  const isEmpty = (await target.files.tables()).length === 0;
  const schema = isEmpty
    ? (source.schema ?? (await discoverSchema(source)))
    : await discoverSchema(target);
  const version = flags.text("schema");
  const prefix = flags.text("index-prefix");
  return schema.map((period) => ({
    ...period,
    store: "tsdb",
    ...(version !== undefined && { schema: version as SchemaVersion }),
    ...(prefix !== undefined && { indexPrefix: prefix }),
  }));
}

function formatSummary(report: MigrateReport, bytes: number): string {
  const { chunks, linesIn, linesOut, linesNamed, damaged, complete } = report;
  const { linesExpected, linesDeleted, unindexed, skipped } = report;
  const clauses = [
    `${pluralize(chunks, "chunk")} of ${formatByteCount(bytes)}: ${pluralize(linesIn, "line")} in, ${pluralize(linesOut, "line")} out`,
  ];
  const duplicates = linesIn - linesDeleted - linesOut;
  if (linesDeleted > 0) clauses.push(`${linesDeleted} left out for delete requests`);
  if (duplicates > 0) clauses.push(`${duplicates} were duplicates within their chunk`);
  if (linesExpected !== linesIn) clauses.push(`the index of the source names ${linesExpected}`);
  if (linesNamed !== linesOut) clauses.push(`the index of the target names ${linesNamed}`);
  if (unindexed > 0) clauses.push(`${unindexed} of the chunks were in no index`);
  if (skipped > 0)
    clauses.push(
      `${pluralize(skipped, "unindexed chunk")} that may be another program's left out: compact verify lists them, and after compact rebuild they are copied`,
    );
  if (damaged > 0) clauses.push(`${damaged} objects were missing or damaged`);
  if (!complete) clauses.push("interrupted");
  return clauses.join("; ");
}

/**
 * `lokits compact rebuild`: rebuilds a bucket's index from its chunks. `rebuildIndex` does the
 * work; this file supplies the options, saves progress and prints the report. Chunks that contain
 * lines of processed delete requests are rewritten without those lines before they are indexed.
 */

import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { Corrupt } from "../../../core/model/errors.ts";
import { DAY_MS, isBolt, type Schema, type SchemaVersion } from "../../../core/model/schema.ts";
import { adoptTables, type UnreadTable } from "../../../core/storage/compactor/unread-tables.ts";
import { filtersByTenant } from "../../../core/storage/deletes/filter.ts";
import { type RebuildReport, rebuildIndex } from "../../../core/storage/repair/rebuild.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../../core/storage/store/index/discover-schema.ts";
import { runtime } from "../../platform/runtime.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import type { Flags } from "../../terminal/flags.ts";
import {
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  forEachBucket,
  QUIET_ARGS,
  RESUME_ARGS,
  readLocation,
} from "./bucket-tools.ts";
import { areMarksReadable, readMarkedChunks } from "./marked-chunks.ts";
import { ResumeFile } from "./resume-file.ts";
import { listUnreadTables, loadAppliedDeletes } from "./store-state.ts";

/** The default prefix of index table names, taken from Loki's documentation. */
const DEFAULT_TABLE_PREFIX = "index_";

const args: ArgsDef = {
  ...BUCKET_ARGS,
  schema: {
    type: "enum",
    options: ["v11", "v12", "v13"],
    description: "Schema of all tables; by default from the configuration or the chunks",
  },
  "index-prefix": {
    type: "string",
    description: `Table name prefix if no table exists, ${DEFAULT_TABLE_PREFIX} by default`,
    valueHint: "PREFIX",
  },
  tenant: { type: "string", description: "Only this tenant, may be repeated", valueHint: "ID" },
  replace: {
    type: "boolean",
    description: "Rewrite existing tables too, then remove their old index files",
  },
  "without-marked": {
    type: "boolean",
    description: "Leave out marked chunks that the compactor would delete",
  },
  "ignore-deletes": {
    type: "boolean",
    description: "Also index lines that match a processed delete request",
  },
  "dry-run": { type: "boolean", description: "Report what would be written and change nothing" },
  ...RESUME_ARGS,
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `Rebuild a bucket's index from its chunks, one file for each tenant and table

Existing tables gain their unindexed chunks, except marked ones whose lines are all expired, deleted
or in an indexed chunk. Tables without an index gain those too, unless --without-marked
is given. Lines of processed delete requests are left out. Unreadable chunks are reported and skipped.

Examples:
  lokits compact rebuild --store file:///srv/loki
  lokits compact rebuild --config.file /etc/loki/config.yaml --replace --resume rebuild.json`,
  args,
  run: rebuild,
});

async function rebuild(flags: Flags, signal: AbortSignal): Promise<number> {
  let chunks = 0;
  const tenants = flags.list("tenant");
  const unread: UnreadTable[] = [];
  const isPartial =
    tenants.length > 0 || flags.isEnabled("dry-run") || flags.text("schema") !== undefined;
  const code = await forEachBucket(
    flags,
    async (bucket, all) => {
      const isFirstOfStore =
        all.find(({ indexObjects }) => indexObjects === bucket.indexObjects) === bucket;
      if (!isPartial && isFirstOfStore && (await areMarksReadable(bucket.objects)))
        unread.push(...(await listUnreadTables(bucket, all, flags)));
      const report = await rebuildBucket(bucket, flags, signal);
      chunks += report.chunks;
      return report.code;
    },
    { allowsSharedStore: flags.text("schema") === undefined },
  );
  if (code === INTERRUPTED) return code;
  await adoptTables(unread);
  for (const { folder, replacement, problem } of unread) {
    console.error(
      replacement === ""
        ? `warning: ${folder}: ${problem}`
        : `the chunks of ${folder} are now in ${replacement}; the next pass moves the old table away`,
    );
  }
  // The index may be gone, so an unknown tenant is recognized afterward by its lack of chunks.
  if (tenants.length > 0 && chunks === 0 && code === 0)
    throw new Error(`--tenant: the bucket has no ${tenants.join(", ")}`);
  return code;
}

async function rebuildBucket(
  bucket: Bucket,
  flags: Flags,
  signal: AbortSignal,
): Promise<{ code: number; chunks: number }> {
  const replace = flags.isEnabled("replace");
  const dryRun = flags.isEnabled("dry-run");
  const tenants = flags.list("tenant");
  const resume = new ResumeFile<readonly string[]>(flags.text("resume"), {
    tool: "rebuild",
    ...readLocation(flags),
    replace,
    tenants,
  });
  const { progress, printRecord, printFinding } = createReporter(flags, "rebuild", "chunks");
  const schema = parseSchemaFlags(flags);
  const filters = filtersByTenant(
    flags.isEnabled("ignore-deletes") || dryRun ? [] : await readDeletes(flags),
  );
  let damaged = 0;
  let deletedLines = 0;
  const report = await rebuildIndex({
    store: bucket.objects,
    codecs: runtime.codecs,
    clock: runtime.clock,
    indexPrefix: bucket.indexPrefix,
    schema: schema ?? bucket.schema ?? (await discoverBoltSchema(bucket)),
    // A configured schema may span several stores, so rebuild only this store's tables.
    ...(schema === undefined &&
      bucket.schema !== undefined && { owns: (table: string) => bucket.ownsTable(table) }),
    tablePrefix: flags.text("index-prefix") ?? DEFAULT_TABLE_PREFIX,
    tenants: tenants.length > 0 ? tenants : undefined,
    replace,
    marked: readMarkedChunks(bucket, flags, { kinds: ["obsolete"], signal }),
    // If marks are corrupt, the unindexed chunks of an indexed table may hold deleted lines.
    skipIndexedTables: !(await areMarksReadable(bucket.objects)),
    withoutMarked: flags.isEnabled("without-marked"),
    deletes: {
      filters,
      chunks: bucket.chunks,
      onDeleted: (lines) => {
        deletedLines += lines;
      },
    },
    dryRun,
    signal,
    done: await resume.load(),
    onDone: async (done) => {
      if (!dryRun) await resume.save(done);
    },
    onObject: (bytes, total) => progress.add({ bytes, items: 1, totalBytes: total }),
    onFinding: (finding) => {
      damaged++;
      return printFinding(finding);
    },
    onJob: (job) => {
      const { table, tenant, chunks, entries, series } = job;
      const text = dryRun
        ? `${table} of ${tenant} would get an index of ${pluralize(chunks, "chunk")}`
        : `${table} of ${tenant}: ${pluralize(chunks, "chunk")}, ${pluralize(entries, "line")}, ${series} series`;
      return printRecord({ kind: "table", ...job }, text);
    },
  });
  await printRecord({ kind: "report", ...report }, formatSummary(report, dryRun));
  if (report.isPrefixGuessed && flags.text("index-prefix") === undefined && report.chunks > 0) {
    console.error(
      `warning: the table prefix is unknown, so tables are named ${DEFAULT_TABLE_PREFIX}…; a server that is configured otherwise (loki_index_ in Loki's charts) does not find them: set it with --config.file or --index-prefix`,
    );
  }
  if (deletedLines > 0) {
    console.error(
      `warning: ${deletedLines} lines match processed delete requests and were left out: --ignore-deletes indexes them`,
    );
  }
  if (report.damagedFiles > 0) {
    console.error(
      `warning: ${report.damagedFiles} damaged index files are left beside the new ones: --replace removes them`,
    );
  }
  const { chunks } = report;
  if (!report.complete) return { code: INTERRUPTED, chunks };
  if (!dryRun) await resume.remove();
  return { code: damaged > 0 ? 1 : 0, chunks };
}

/** Loads the processed delete requests, so that the rebuild does not bring deleted lines back. */
async function readDeletes(flags: Flags): Promise<DeleteRequest[]> {
  try {
    return await loadAppliedDeletes(flags);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    throw new Corrupt(`${error.message}; --ignore-deletes rebuilds without the requests`, {
      cause: error,
    });
  }
}

/** Returns a single-period schema if --schema is given. */
function parseSchemaFlags(flags: Flags): Schema | undefined {
  const schema = flags.text("schema") as SchemaVersion | undefined;
  if (schema === undefined) return undefined;
  const indexPrefix = flags.text("index-prefix") ?? DEFAULT_TABLE_PREFIX;
  const store = { store: "tsdb", objectStore: "filesystem" };
  return [{ fromMs: 0, schema, ...store, indexPrefix, tableMs: DAY_MS }];
}

/** Returns the discovered schema only for a BoltDB index; TSDB tables need none. */
async function discoverBoltSchema(bucket: Bucket): Promise<Schema | undefined> {
  const schema = await discoverSchema(bucket);
  return schema.some(isBolt) ? schema : undefined;
}

function formatSummary(report: RebuildReport, dryRun: boolean): string {
  const { written, removed, kept, chunks, leftOut, complete } = report;
  const clauses = [pluralize(chunks, "chunk")];
  if (!dryRun) clauses.push(`${pluralize(written, "index file")} written`);
  if (removed > 0) clauses.push(`${removed} old ones removed`);
  if (kept > 0) clauses.push(`${kept} tables of tenants have an index and were left as they are`);
  if (leftOut > 0) clauses.push(`${pluralize(leftOut, "chunk")} could not be read`);
  if (!complete) clauses.push("interrupted");
  return clauses.join("; ");
}

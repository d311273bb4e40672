/** `lokits compact migrate --index tsdb`: converts BoltDB indexes to TSDB in place. */

import { resolve } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Config } from "../../../core/config/config.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { DAY_MS } from "../../../core/model/schema.ts";
import { formatMigratedConfig } from "../../../core/server/settings/schema-config.ts";
import type { PassOptions } from "../../../core/storage/compactor/pass.ts";
import {
  type LocalIndex,
  type MigratedIndex,
  migrateIndex,
} from "../../../core/storage/repair/migrate-index.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { createReporter } from "./bucket-tools.ts";
import { EXIT_LEASE_HELD, loadPassOptions, runWithLease } from "./pass.ts";
import { loadFile } from "./store-state.ts";

/** Flags of `compact migrate` that apply only when copying a bucket. */
const COPY_ONLY_FLAGS = [
  "to",
  "to-store",
  "chunk-encoding",
  "schema",
  "index-prefix",
  "tenant",
  "from",
];

/**
 * Converts every index while holding the compactor lease (a dry run takes none), and returns the
 * exit code.
 */
export async function migrateIndexes(flags: Flags, signal: AbortSignal): Promise<number> {
  const conflicting = COPY_ONLY_FLAGS.find((name) => flags.wasPassed(name));
  if (conflicting !== undefined)
    throw new UsageError(`--${conflicting} applies to a copy, but --index converts in place`);
  const file = flags.text("config.file");
  const config = file === undefined ? undefined : (await loadFile(file)).config;
  const options = { ...(await loadPassOptions(flags, stderrLogger("error"))), signal };
  const work = (passOptions: PassOptions) => migrateAll(passOptions, { flags, config });
  const exitCode = flags.isEnabled("dry-run")
    ? await work(options)
    : await runWithLease(options, work);
  return exitCode ?? EXIT_LEASE_HELD;
}

async function migrateAll(
  { locations, codecs, schema, signal }: PassOptions,
  { flags, config }: { readonly flags: Flags; readonly config: Config | undefined },
): Promise<number> {
  const dryRun = flags.isEnabled("dry-run");
  const { progress, printRecord, printFinding } = createReporter(flags, "migrate", "chunks");
  const totals = { tables: 0, chunks: 0, lines: 0, removed: 0, damaged: 0 };
  let complete = true;
  for (const [index, { store, prefix, chunks }] of locations.entries()) {
    const report = await migrateIndex({
      store,
      chunks,
      codecs,
      schema,
      dryRun,
      indexPrefix: prefix,
      ...(signal !== undefined && { signal }),
      // The tables of a local index go to the store of the oldest period.
      local: index === 0 && config !== undefined ? openLocalIndex(config) : undefined,
      onFinding: printFinding,
      onTable: (table) =>
        printRecord(
          { kind: "table", ...table },
          `${table.table}: ${table.series} series, ${pluralize(table.chunks, "chunk")}, ${pluralize(table.lines, "line")}`,
        ),
      onChunk: () => progress.add({ bytes: 0, items: 1, totalBytes: 0 }),
    });
    for (const name of ["tables", "chunks", "lines", "removed", "damaged"] as const)
      totals[name] += report[name];
    complete &&= report.complete;
  }
  progress.done();
  const newConfigYaml = config === undefined ? "" : formatMigratedConfig(config);
  const report = { complete, ...totals };
  await printRecord(
    { kind: "report", ...report, config: newConfigYaml },
    formatSummary(report, { dryRun, newConfigYaml }),
  );
  if (!complete) return INTERRUPTED;
  return totals.damaged > 0 ? 1 : 0;
}

/**
 * Opens the on-disk index of schema periods with `store: boltdb`. Returns undefined if none is
 * configured.
 */
function openLocalIndex(config: Config): LocalIndex | undefined {
  const periods = config.items("schema_config.configs").filter(({ store }) => store === "boltdb");
  const folder = config.text("storage_config.boltdb.directory");
  if (periods.length === 0 || folder === "") return undefined;
  const tables = periods.map((period) => ({
    prefix: String(period["index.prefix"]),
    // The period is in nanoseconds. Tables that are not daily are treated as weekly.
    days: Number(period["index.period"]) / 1e6 === DAY_MS ? (1 as const) : (7 as const),
  }));
  return { folder: new DiskObjectStore(resolve(folder)), tables };
}

function formatSummary(
  { complete, tables, chunks, lines, removed, damaged }: MigratedIndex,
  { dryRun, newConfigYaml }: { readonly dryRun: boolean; readonly newConfigYaml: string },
): string {
  if (tables === 0 && damaged === 0) return "there is no older index: nothing to do";
  const clauses = [
    `${tables} tables ${dryRun ? "would be" : "are"} tsdb: ${pluralize(chunks, "chunk")}, ${pluralize(lines, "line")}`,
  ];
  if (removed > 0) clauses.push(`${removed} old files removed`);
  if (damaged > 0) clauses.push(`${damaged} tables are left as they are`);
  if (!complete) clauses.push("interrupted");
  const isDone = complete && damaged === 0 && newConfigYaml !== "";
  return (
    clauses.join("; ") + (isDone ? `\nput this into the configuration:\n${newConfigYaml}` : "")
  );
}

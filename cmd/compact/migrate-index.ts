/** `lokits compact migrate --index tsdb`: Loki's older indexes as tsdb, where they lie. */
import { resolve } from "node:path";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import type { PassOptions } from "../../core/compactor/pass.ts";
import type { Config } from "../../core/config/config.ts";
import { loadConfig } from "../../core/config/load.ts";
import { DAY_MS } from "../../core/model/schema.ts";
import {
  type LocalIndex,
  type MigratedIndex,
  migrateIndex,
} from "../../core/repair/migrate-index.ts";
import { migratedConfig } from "../../core/settings/schema-config.ts";
import { type Flags, UsageError } from "../common/flags.ts";
import { Progress } from "../common/progress.ts";
import { INTERRUPTED } from "../common/stop-signals.ts";
import { stderrJournal } from "../wire/telemetry/journal.ts";
import { readTextFile } from "../wire/text-file.ts";
import { reportWriter } from "./bucket-tools.ts";
import { BUSY, leased, passOptions } from "./pass.ts";

/** Options of `migrate` that are about a copy. */
const OF_COPIES = ["to", "to-store", "chunk-encoding", "schema", "index-prefix", "tenant", "from"];

export async function migrateIndexes(flags: Flags, signal: AbortSignal): Promise<number> {
  const other = OF_COPIES.find((name) => flags.given(name));
  if (other !== undefined)
    throw new UsageError(`--${other} applies to a copy, but --index converts in place`);
  const file = flags.text("config.file");
  const config =
    file === undefined
      ? undefined
      : (
          await loadConfig({
            args: ["-config.file", file],
            readFile: readTextFile,
            env: process.env,
          })
        ).config;
  const options = { ...(await passOptions(flags, stderrJournal("error"))), signal };
  const work = (own: PassOptions) => migrateAll(own, { flags, config });
  const done = flags.on("dry-run") ? await work(options) : await leased(options, work);
  return done ?? BUSY;
}

async function migrateAll(
  { sites, codecs, schema, signal }: PassOptions,
  { flags, config }: { readonly flags: Flags; readonly config: Config | undefined },
): Promise<number> {
  const dryRun = flags.on("dry-run");
  const progress = new Progress("migrate", { quiet: flags.on("quiet"), things: "chunks" });
  const say = reportWriter(flags, progress);
  const sum = { tables: 0, chunks: 0, lines: 0, removed: 0, damaged: 0 };
  let complete = true;
  for (const [index, { store, prefix, chunks }] of sites.entries()) {
    const report = await migrateIndex({
      store,
      chunks,
      codecs,
      schema,
      dryRun,
      indexPrefix: prefix,
      ...(signal !== undefined && { signal }),
      // Its tables go where the oldest period keeps its chunks.
      local: index === 0 && config !== undefined ? localIndex(config) : undefined,
      onFinding: (finding) => say(finding, `${finding.kind}  ${finding.key}  ${finding.what}`),
      onTable: (table) =>
        say(
          { kind: "table", ...table },
          `${table.table}: ${table.series} series, ${table.chunks} chunks, ${table.lines} lines`,
        ),
      onChunk: () => progress.add({ bytes: 0, lines: 1, total: 0 }),
    });
    for (const name of ["tables", "chunks", "lines", "removed", "damaged"] as const)
      sum[name] += report[name];
    complete &&= report.complete;
  }
  progress.done();
  const text = config === undefined ? "" : migratedConfig(config);
  const report = { complete, ...sum };
  await say({ kind: "report", ...report, config: text }, summary(report, { dryRun, text }));
  if (!complete) return INTERRUPTED;
  return sum.damaged > 0 ? 1 : 0;
}

/** Undefined when no period is of `boltdb`. */
function localIndex(config: Config): LocalIndex | undefined {
  const periods = config.items("schema_config.configs").filter(({ store }) => store === "boltdb");
  const folder = config.text("storage_config.boltdb.directory");
  if (periods.length === 0 || folder === "") return undefined;
  const tables = periods.map((period) => ({
    prefix: String(period["index.prefix"]),
    days: Number(period["index.period"]) / 1e6 === DAY_MS ? (1 as const) : (7 as const),
  }));
  return { folder: new DiskObjectStore(resolve(folder)), tables };
}

function summary(
  { complete, tables, chunks, lines, removed, damaged }: MigratedIndex,
  { dryRun, text }: { readonly dryRun: boolean; readonly text: string },
): string {
  if (tables === 0 && damaged === 0) return "there is no older index: nothing to do";
  const parts = [
    `${tables} tables ${dryRun ? "would be" : "are"} tsdb: ${chunks} chunks, ${lines} lines`,
    ...(removed > 0 ? [`${removed} old files removed`] : []),
    ...(damaged > 0 ? [`${damaged} tables are left as they are`] : []),
    ...(complete ? [] : ["interrupted"]),
  ];
  const isDone = complete && damaged === 0 && text !== "";
  return parts.join("; ") + (isDone ? `\nput this into the configuration:\n${text}` : "");
}

/** One pass over a bucket, as Loki's compactor makes it: `lokits compact` without a word after it. */

import { readFile } from "node:fs/promises";
import { type ArgsDef, defineCommand } from "citty";
import type { PassOptions } from "../../core/compactor/pass.ts";
import { runPass } from "../../core/compactor/pass.ts";
import { leaveLeases, underLease } from "../../core/compactor/service.ts";
import { loadConfig } from "../../core/config/load.ts";
import type { Journal } from "../../core/ports/journal.ts";
import { UNMETERED } from "../../core/ports/meter.ts";
import { type Flags, parseFlags, UsageError } from "../common/flags.ts";
import { print } from "../common/output.ts";
import { parseDuration } from "../common/times.ts";
import {
  compactorSettings,
  DEFAULT_JOINING,
  leaseHolder,
  packingAfter,
  sitesOf,
} from "../wire/compactor/compactor.ts";
import { appliedDeletes, bucketRequests, importFromLoki } from "../wire/compactor/deletes.ts";
import { commandBarrier } from "../wire/compactor/flush-barrier.ts";
import { checkedSettings } from "../wire/config.ts";
import { COMMAND_LIMITS } from "../wire/query/command-limits.ts";
import { runtime } from "../wire/runtime.ts";
import { bucketsOf, writableBuckets } from "../wire/storage/bucket.ts";
import { commandSegments } from "../wire/storage/segments.ts";
import { storeOfConfig } from "../wire/storage/store-config.ts";
import { stderrJournal } from "../wire/telemetry/journal.ts";
import { REPORT_ARGS, untilInterrupted } from "./bucket-tools.ts";
import { isUneventful, jsonReport, tableFailures, textReport } from "./report.ts";

const args: ArgsDef = {
  store: { type: "string", description: "Bucket to compact", valueHint: "BUCKET" },
  "config.file": {
    type: "string",
    description:
      "Loki's configuration: its retention and deletes; its bucket unless --store is given",
    valueHint: "FILE",
  },
  "dry-run": {
    type: "boolean",
    description: "Report changes by tenant, stream and day without making them",
  },
  "skip-files": {
    type: "boolean",
    description: "Read chunks to build and merge index segments; --no-skip-files for none",
  },
  "join-after": {
    type: "string",
    description:
      "Join small chunks in days that ended this long ago; overrides compactor.join_after",
    valueHint: "6h",
  },
  "pack-after": {
    type: "string",
    description:
      "Recompress chunks of days that ended this long ago; overrides compactor.pack_after",
    valueHint: "48h",
  },
  confirm: {
    type: "boolean",
    description: "Apply retention that is shorter than before",
  },
  streams: {
    type: "string",
    description: "Number of most affected streams to report",
    default: "10",
    valueHint: "N",
  },
  quiet: {
    type: "boolean",
    alias: "q",
    description: "Log only errors, and print no text report if nothing changed",
  },
  ...REPORT_ARGS,
};

/** Another compactor has the lease: nothing was done, and trying later is enough. */
export const BUSY = 3;
/** Rules of retention wait to be confirmed; everything else was done. */
const UNCONFIRMED = 4;

export const command = defineCommand({
  meta: {
    name: "compact",
    description: `Compact a bucket's index and apply retention and deletes

Leaves one index file per tenant and table. With --config.file it also applies retention and
delete requests, and deletes marked chunks after retention_delete_delay.
Exit codes: 1 a table failed, 3 another compactor is running, 4 shorter retention waits for --confirm

Examples:
  lokits compact --store file:///srv/loki
  lokits compact --config.file /etc/loki/config.yaml --dry-run`,
  },
  args,
  run: ({ rawArgs }) => untilInterrupted((signal) => compact(rawArgs, signal)),
});

async function compact(rawArgs: readonly string[], signal: AbortSignal): Promise<number> {
  const flags = parseFlags(rawArgs, { args });
  const quiet = flags.on("quiet");
  // What makes no sense is refused before anything is done.
  const streams = flags.count("streams") ?? 0;
  const joinAfterMs = durationMs(flags, "join-after");
  const packAfterMs = durationMs(flags, "pack-after");
  // A terminal sees how far it is; everything else gets the lines that operators know.
  const isShown = !quiet && process.stderr.isTTY === true;
  const journal = stderrJournal(quiet ? "error" : isShown ? "warn" : "info");
  const base = await passOptions(flags, journal);
  const { joining = DEFAULT_JOINING } = base;
  const options: LeasedOptions = {
    ...base,
    joining: { ...joining, afterMs: joinAfterMs ?? joining.afterMs },
    dryRun: flags.on("dry-run"),
    provesAll: true,
    buildsSegments: !flags.given("skip-files") || flags.on("skip-files"),
    signal,
    ...(isShown && { onTable: drawTable, onJoined: drawJoined }),
    ...(packAfterMs !== undefined && { packing: packingAfter(packAfterMs) }),
  };
  const report = options.dryRun ? await runPass(options) : await leased(options, runPass);
  if (isShown) process.stderr.write("\r\x1b[K");
  if (report === undefined) return BUSY;
  const told = flags.text("output") === "jsonl" ? jsonReport : textReport;
  // cron mails any output.
  if (quiet && told === textReport && !options.dryRun && isUneventful(report)) return 0;
  const { sizeBytes } = options.retention;
  await print([told(report, { dryRun: flags.on("dry-run"), streams, sizeBytes })]);
  if (tableFailures(report).length > 0) return 1;
  return (report.retention?.shrinkages.length ?? 0) > 0 ? UNCONFIRMED : 0;
}

/** With how long a lease that cannot be read is somebody's, where a configuration says it. */
export type LeasedOptions = PassOptions & { readonly unreadMs?: number };

/** Undefined when another compactor is at work. */
export async function leased<T>(
  options: LeasedOptions,
  work: (guarded: PassOptions) => Promise<T>,
): Promise<T | undefined> {
  let result: T | undefined;
  const own = { ...options, holder: leaseHolder() };
  const held = await underLease(own, async (guarded) => {
    result = await work(guarded);
  }).finally(() => leaveLeases(own));
  if (held !== undefined) {
    const until = new Date(held.endMs).toISOString();
    console.error(`lokits compact: another compactor, ${held.holder}, is at work until ${until}`);
  }
  return result;
}

/** With a configuration everything that it says; with a bucket alone its index files are merged. */
export async function passOptions(flags: Flags, journal: Journal): Promise<LeasedOptions> {
  const [store, config] = [flags.text("store"), flags.text("config.file")];
  if (config !== undefined) return await configured(config, store, flags, journal);
  if (store === undefined) throw new UsageError("--store or --config.file is wanted");
  if (flags.on("confirm")) throw new UsageError("--confirm is about --config.file");
  const { buckets, schema } = await writableBuckets({ store, config, journal });
  return {
    ...runtime,
    sites: sitesOf(buckets),
    schema,
    journal,
    meter: UNMETERED,
    tenantLimits: COMMAND_LIMITS,
    ignoresOrphans: true,
    choice: { skipLatestTables: 0, tablesMax: 0, parallelism: 1 },
    retention: { enabled: false, sizeBytes: 0, confirmed: false, tableTimeoutMs: 0 },
    sweeping: { delayMs: 2 * 3_600_000, workers: 16 },
  };
}

async function configured(
  file: string,
  store: string | undefined,
  flags: Flags,
  journal: Journal,
): Promise<LeasedOptions> {
  const loaded = await loadConfig({
    // The name is one file's: commas in it are no list.
    args: ["-config.file", file],
    readFile: (path) => readFile(path, "utf8"),
    env: process.env,
  });
  const settings = checkedSettings(loaded);
  await settings.limits.reload();
  const storage = await storeOfConfig(file, store);
  const { limits, schema } = settings;
  const segments = commandSegments(loaded.config.bool("storage_config.skip_files"));
  const buckets = bucketsOf(storage, { limits, journal, uploader: leaseHolder(), segments });
  const { deletes, retention, ...rest } = compactorSettings(loaded.config);
  const app = { ...settings, verifyOnly: false, storage } as const;
  const requests = retention.enabled ? await bucketRequests(app, journal) : undefined;
  // With --store, the working directory of the configuration belongs to another bucket.
  if (requests !== undefined && store === undefined && !flags.on("dry-run")) {
    await importFromLoki(app, requests, journal).catch((err) =>
      journal.log("error", "failed to import pending deletes from Loki", { err }),
    );
  }
  return {
    ...runtime,
    ...rest,
    sites: sitesOf(buckets),
    schema,
    journal,
    meter: UNMETERED,
    tenantLimits: limits,
    appliedDeletes: () => appliedDeletes(app, journal),
    unreadMs: 2 * loaded.config.ms("compactor.compaction_interval"),
    retention: { ...retention, confirmed: retention.confirmed || flags.on("confirm") },
    ...(requests && {
      deletes: { requests, settings: deletes, barrier: commandBarrier(settings, journal) },
    }),
  };
}

function durationMs(flags: Flags, name: string): number | undefined {
  const text = flags.text(name);
  return text === undefined ? undefined : Number(parseDuration(name, text) / 1_000_000n);
}

function drawJoined(table: string, chunks: number): void {
  process.stderr.write(`\r\x1b[Kjoined ${chunks} chunks of ${table}`);
}

function drawTable(done: number, total: number, what: string): void {
  process.stderr.write(`\r\x1b[K${what} ${done} of ${total} tables`);
}

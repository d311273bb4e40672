/**
 * `lokits compact` without a subcommand: runs one compactor pass over a bucket. A pass merges index
 * files, applies retention and deletes, and maintains chunks and index segments. Except in a dry
 * run, it holds the lease, an expiring lock in the bucket that keeps other compactors out.
 */

import { type ArgsDef, defineCommand } from "citty";
import { createScratchDisk } from "../../../adapters/disk/unnamed-file.ts";
import { watchLimit } from "../../../adapters/runtime/bun/gc.ts";
import { loadConfig } from "../../../core/config/load.ts";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import type { PassOptions } from "../../../core/storage/compactor/pass.ts";
import { runPass } from "../../../core/storage/compactor/pass.ts";
import { endLeaseReservations, withLease } from "../../../core/storage/compactor/service.ts";
import { startSegmentBuild } from "../../platform/background.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { anonymousMemory, memoryLimit } from "../../platform/memory.ts";
import { runtime } from "../../platform/runtime.ts";
import {
  createLeaseHolderId,
  createRecompressSettings,
  DEFAULT_CHUNK_MERGE,
  readCompactorSettings,
} from "../../server/compactor/compactor.ts";
import {
  importFromLoki,
  listAppliedDeletes,
  openBucketRequests,
} from "../../server/compactor/deletes.ts";
import { createCliFlushBarrier } from "../../server/compactor/flush-barrier.ts";
import { buildCheckedSettings } from "../../server/config.ts";
import { protectExistingData, protectForDryRun } from "../../stores/bucket-origin.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import {
  createServerBuckets,
  openBuckets,
  openWritableBuckets,
} from "../../stores/open-buckets.ts";
import { openServerLogs } from "../../stores/server-logs.ts";
import { describesServer, openServerStores, toLoadOptions } from "../../stores/store-config.ts";
import { type Flags, parseFlags, UsageError } from "../../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { parseDuration } from "../../terminal/time-flags.ts";
import { DATA_DIR_ARGS, readLocation, runInterruptible } from "./bucket-tools.ts";
import { formatJsonReport, formatTextReport, isUneventful, listTableFailures } from "./report.ts";

const args: ArgsDef = {
  store: { type: "string", description: "Bucket to compact", valueHint: "BUCKET" },
  "config.file": {
    type: "string",
    description:
      "Loki's configuration: its retention and deletes; its bucket unless --store is given",
    valueHint: "FILE",
  },
  ...DATA_DIR_ARGS,
  retention: {
    type: "string",
    description: "Remove lines that are older than this, and apply delete requests, as for serve",
    valueHint: "30d",
  },
  "dry-run": {
    type: "boolean",
    description: "Report changes by tenant, stream and day without making them",
  },
  "index-segments": {
    type: "boolean",
    description: "Read chunks to build and merge index segments; --no-index-segments for none",
  },
  "merge-overlaps": {
    type: "boolean",
    description: "Remove duplicate lines from overlapping chunks; --no-merge-overlaps keeps them",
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
    description:
      "Apply retention that is shorter than before, to another program's logs, or after a jump of the clock",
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
  output: REPORT_OUTPUT_ARG,
};

const CLEAR_LINE = "\r\x1b[K";

/** Exit code: another compactor holds the lease, and nothing was done. */
export const EXIT_LEASE_HELD = 3;
/** Exit code: shorter retention awaits confirmation, and everything else was done. */
const EXIT_UNCONFIRMED = 4;

const TOOL_SUMMARIES: Record<string, string> = {
  inspect: "show one chunk or index file",
  verify: "list what is missing, truncated, damaged or orphaned",
  rebuild: "rebuild the index from the chunks",
  "accept-loss": "let queries succeed without lost lines",
  backup: "make a consistent copy of a bucket that is in use",
  migrate: "copy a bucket, or convert its index",
  stats: "count lines, bytes, streams and label values by tenant and day",
  index: "build missing index segments",
};

const TOOL_LINES = Object.entries(TOOL_SUMMARIES).map(
  ([name, text]) => `  compact ${name.padEnd(12)} ${text}`,
);

export const command = defineCommand({
  meta: {
    name: "compact",
    description: `Compact a bucket's index and apply retention and deletes

Leaves one index file per tenant and table. With --retention or --config.file it also applies
retention and delete requests, and deletes marked chunks after retention_delete_delay.
Exit codes: 1 a table failed, 3 another compactor is running, 4 shorter retention waits for --confirm

Examples:
  lokits compact --store file:///srv/loki
  lokits compact --data-dir /var/lib/lokits --retention 30d
  lokits compact --config.file /etc/loki/config.yaml --dry-run

Tools:
${TOOL_LINES.join("\n")}`,
  },
  args,
  run: ({ rawArgs }) => runCheckedPass(parseFlags(rawArgs, args)),
});

/** Without these checks, a mistyped read-only subcommand would start a pass and modify the bucket. */
async function runCheckedPass(flags: Flags): Promise<number> {
  const [subcommand] = flags.positionals;
  if (subcommand !== undefined) {
    const names = Object.keys(TOOL_SUMMARIES).join(", ");
    throw new UsageError(
      `unknown subcommand "${subcommand}", want one of ${names}, or none for one pass`,
    );
  }
  await openBuckets({ ...readPassLocation(flags), logger: NOOP_LOGGER, mustExist: true });
  return await runInterruptible((signal) => compact(flags, signal));
}

async function compact(flags: Flags, signal: AbortSignal): Promise<number> {
  const quiet = flags.isEnabled("quiet");
  // Validate the flags before changing anything.
  const streams = flags.integer("streams") ?? 0;
  const joinAfterMs = readDurationFlagMs(flags, "join-after");
  const packAfterMs = readDurationFlagMs(flags, "pack-after");
  // A terminal gets a progress line instead of the usual log lines.
  const showsProgress = !quiet && process.stderr.isTTY === true;
  const logLevel = showsProgress ? "warn" : "info";
  const logger = stderrLogger(quiet ? "error" : logLevel);
  const base = await loadPassOptions(flags, logger);
  const { chunkMerge = DEFAULT_CHUNK_MERGE } = base;
  const options: LeasedOptions = {
    ...base,
    chunkMerge: {
      ...chunkMerge,
      afterMs: joinAfterMs ?? chunkMerge.afterMs,
      mergesOverlaps: flags.wasPassed("merge-overlaps")
        ? flags.isEnabled("merge-overlaps")
        : chunkMerge.mergesOverlaps,
    },
    dryRun: flags.isEnabled("dry-run"),
    verifyAllIndexes: true,
    buildsSegments: !flags.wasPassed("index-segments") || flags.isEnabled("index-segments"),
    signal,
    ...(showsProgress && { onTable: drawTableProgress, onChunksMerged: drawMergeProgress }),
    ...(packAfterMs !== undefined && { recompression: createRecompressSettings(packAfterMs) }),
  };
  // The engine does not know the memory limit, and would let garbage exceed it.
  watchLimit(signal, memoryLimit(), undefined, anonymousMemory);
  const report = options.dryRun
    ? await runPass(await protectForDryRun(options))
    : await runWithLease(options, runPass);
  if (showsProgress) process.stderr.write(CLEAR_LINE);
  if (report === undefined) return EXIT_LEASE_HELD;
  const formatReport = flags.text("output") === "jsonl" ? formatJsonReport : formatTextReport;
  // With --quiet, print nothing if nothing happened, because cron sends an email for any output.
  if (quiet && formatReport === formatTextReport && !options.dryRun && isUneventful(report))
    return 0;
  const { sizeBytes } = options.retention;
  await print([formatReport(report, { dryRun: flags.isEnabled("dry-run"), streams, sizeBytes })]);
  if (listTableFailures(report).length > 0) return 1;
  return (report.retention?.unconfirmedReductions.length ?? 0) > 0 ? EXIT_UNCONFIRMED : 0;
}

/**
 * Pass options for running under the compactor lease. `unreadableTermMs` is how long a corrupt
 * lease file is assumed to be held; it is set only when there is a configuration file.
 */
export type LeasedOptions = PassOptions & { readonly unreadableTermMs?: number };

/**
 * Runs `work` while holding the bucket's compactor lease. If another compactor holds it, prints a
 * message and returns undefined.
 */
export async function runWithLease<T>(
  options: LeasedOptions,
  work: (passOptions: PassOptions) => Promise<T>,
): Promise<T | undefined> {
  await protectExistingData(options);
  let result: T | undefined;
  const leaseOptions = { ...options, holder: createLeaseHolderId() };
  const otherLease = await withLease(leaseOptions, async (passOptions) => {
    result = await work(passOptions);
  }).finally(() => endLeaseReservations(leaseOptions));
  if (otherLease !== undefined) {
    const until = new Date(otherLease.endMs).toISOString();
    console.error(
      `lokits compact: another compactor, ${otherLease.holder}, holds the lease until ${until}`,
    );
  }
  return result;
}

function readPassLocation(flags: Flags): ReturnType<typeof readLocation> {
  return { ...readLocation(flags), retention: flags.text("retention") };
}

/**
 * Builds the pass options from the flags that describe a server. If only --store is given, defaults
 * are used, with retention and deletes disabled.
 */
export async function loadPassOptions(flags: Flags, logger: Logger): Promise<LeasedOptions> {
  const location = readPassLocation(flags);
  if (flags.isEnabled("confirm") && (location.config ?? location.retention) === undefined)
    throw new UsageError("--confirm requires --config.file or --retention");
  if (describesServer(location)) return await loadConfiguredOptions(flags, logger);
  const { buckets, schema } = await openWritableBuckets({ ...location, logger });
  return {
    ...runtime,
    scratchDisk: createScratchDisk(),
    locations: listIndexLocations(buckets),
    schema,
    logger,
    meter: NOOP_METER,
    tenantLimits: COMMAND_LIMITS,
    // The schema was inferred, so unindexed chunks may belong to an index that was not found.
    ignoresOrphans: true,
    // A `maxTables` of 0 selects all tables.
    tableSelection: { skipLatestTables: 0, maxTables: 0, parallelism: 1 },
    retention: {
      enabled: false,
      sizeBytes: 0,
      confirmed: false,
      tableTimeoutMs: 0,
      isUnknown: true,
    },
    sweepSettings: { delayMs: 2 * 3_600_000, workers: 16 },
  };
}

async function loadConfiguredOptions(flags: Flags, logger: Logger): Promise<LeasedOptions> {
  const location = readPassLocation(flags);
  const { store } = location;
  const loaded = await loadConfig(toLoadOptions(location));
  const settings = buildCheckedSettings(loaded);
  await settings.limits.reload();
  const storage = await openServerStores(location, store);
  const { limits } = settings;
  const { schema } = storage;
  const segments = {
    enabled: loaded.config.bool("storage_config.index_segments"),
    startBuild: startSegmentBuild,
  };
  // A preview includes the unflushed lines, because the server may store them before the real pass.
  const buckets =
    flags.isEnabled("dry-run") && location.dataDir !== undefined
      ? (await openServerLogs({ ...location, logger })).buckets
      : createServerBuckets(storage, { limits, logger, uploader: createLeaseHolderId(), segments });
  const { deletes, retention, ...rest } = readCompactorSettings(loaded.config);
  const app = { ...settings, verifyOnly: false, storage } as const;
  const requests = retention.enabled ? await openBucketRequests(app, logger) : undefined;
  // With --store, the working directory of the configuration belongs to another bucket.
  if (requests !== undefined && store === undefined && !flags.isEnabled("dry-run")) {
    await importFromLoki(app, requests, logger).catch((err) =>
      logger.log("error", "failed to import pending deletes from Loki", { err }),
    );
  }
  return {
    ...runtime,
    scratchDisk: createScratchDisk(),
    ...rest,
    locations: listIndexLocations(buckets),
    schema,
    logger,
    meter: NOOP_METER,
    tenantLimits: limits,
    appliedDeletes: () => listAppliedDeletes(app, logger),
    unreadableTermMs: 2 * loaded.config.ms("compactor.compaction_interval"),
    retention: {
      ...retention,
      confirmed: flags.isEnabled("confirm"),
      // A missing --retention does not say that the server keeps everything.
      ...(location.config === undefined &&
        !retention.enabled &&
        retention.sizeBytes <= 0 && { isUnknown: true, recordsKeepAll: false }),
    },
    ...(requests && {
      deletes: { requests, settings: deletes, barrier: createCliFlushBarrier(settings, logger) },
    }),
  };
}

function readDurationFlagMs(flags: Flags, name: string): number | undefined {
  const text = flags.text(name);
  return text === undefined ? undefined : Number(parseDuration(name, text) / 1_000_000n);
}

function drawMergeProgress(table: string, chunks: number): void {
  process.stderr.write(`${CLEAR_LINE}merged ${chunks} chunks of ${table}`);
}

function drawTableProgress(done: number, total: number, phase: string): void {
  process.stderr.write(`${CLEAR_LINE}${phase} ${done} of ${total} tables`);
}

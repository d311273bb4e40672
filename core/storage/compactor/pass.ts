/**
 * One compactor pass over all configured stores. In order, it recovers unindexed chunks, compacts
 * the index, applies retention and deletes, joins old chunks, merges overlapping ones, recompresses,
 * deletes the chunks marked for deletion (the "sweep"), and updates index segments.
 *
 * A delete request becomes processed once every table has been visited and the replaced chunks are
 * swept.
 */

import { UnknownVersion } from "../../lib/bytes/versioned-json.ts";
import { once } from "../../lib/concurrency/once.ts";
import { Unavailable } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Random } from "../../ports/clock.ts";
import type { DeleteRequests, RewrittenRequest } from "../../ports/delete-requests.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { withoutPendingRepetitions } from "../deletes/missed-requests.ts";
import { rangesOverlap } from "../tsdb/table.ts";
import {
  type CompactAllReport,
  compactAll,
  type IndexLocation,
  listSchemaTables,
  type TableSelection,
} from "./compact-table.ts";
import { DeleteAudit } from "./delete-audit.ts";
import { hasUnfinishedDeletes } from "./delete-progress.ts";
import {
  DeleteRun,
  type DeleteSettings,
  type FinishedRequest,
  type FlushBarrier,
} from "./delete-run.ts";
import { affects, type TableFailure } from "./failure.ts";
import { findMissedIndex } from "./foreign-index.ts";
import { redateMarks, redateReceipts } from "./future-dates.ts";
import type { IndexDeps } from "./index-io.ts";
import type { ChunkJobOptions } from "./index-jobs.ts";
import {
  type ChunkMergeOptions,
  type ChunkMergeReport,
  type ChunkMergeSettings,
  mergeColdChunks,
} from "./merge-chunks.ts";
import { mergeOverlaps } from "./merge-overlaps.ts";
import { type OrphanOptions, recoverForDeletes, recoverOrphans } from "./orphans.ts";
import {
  type RecompressReport,
  type RecompressSettings,
  recompressColdChunks,
} from "./recompress.ts";
import { RemovalStats } from "./removal-stats.ts";
import { type Summable, sumReports } from "./reports.ts";
import { restoreChunks } from "./restore-chunks.ts";
import {
  applyRetention,
  type RetentionOptions,
  type RetentionReport,
  type RetentionSettings,
} from "./retention.ts";
import { checkClock, describeJump, MAX_STOP_MS } from "./retention-clock.ts";
import { recordKeepAll } from "./retention-policy.ts";
import {
  type MaintenanceOptions,
  purgeSegments,
  SegmentMaintenance,
  type SegmentReport,
} from "./segments.ts";
import { useSharedListing, withSharedListings } from "./shared-listing.ts";
import { deleteSkipFiles } from "./skip-files-migration.ts";
import { isStoreFull } from "./spare-space.ts";
import { findWaitingRequests, type SweepOptions, type SweepReport, sweep } from "./sweep.ts";
import { reportProcessed, reportRetention } from "./telemetry.ts";
import { findUnreadTables, retireAdoptedTables } from "./unread-tables.ts";
import { verifyUnknownTables } from "./verify-indexes.ts";

export interface PassOptions
  extends MaintenanceOptions,
    Pick<RetentionOptions, "previousPass" | "rulesAtStart"> {
  readonly random: Random;
  readonly tenantLimits: LimitsProvider;
  readonly tableSelection: TableSelection;
  readonly retention: RetentionSettings;
  /** How long a marked chunk is kept, and how many chunks are deleted concurrently. */
  readonly sweepSettings: { readonly delayMs: number; readonly workers: number };
  readonly chunkMerge?: ChunkMergeSettings;
  readonly onChunksMerged?: NonNullable<ChunkMergeOptions["onChunksMerged"]>;
  readonly finishedTables?: NonNullable<ChunkMergeOptions["finishedTables"]>;
  readonly leaseTable?: ChunkMergeOptions["leaseTable"];
  readonly recompression?: RecompressSettings;
  readonly deletes?: {
    readonly requests: DeleteRequests;
    readonly settings: DeleteSettings;
    readonly barrier?: FlushBarrier;
  };
  readonly appliedDeletes?: NonNullable<OrphanOptions["appliedDeletes"]>;
  /**
   * Set when unindexed chunks may belong to an unknown index: the schema was inferred, or
   * `compactor.recover_orphans` is off.
   */
  readonly ignoresOrphans?: boolean;
  readonly preview?: RetentionOptions["preview"];
  /** Also verifies the index files that need no merging. */
  readonly verifyAllIndexes?: boolean;
  /** Does that for these tables only. */
  readonly tablesToVerify?: ReadonlySet<string>;
  /** Called for each table that had files to merge, with the array index of its location. */
  readonly onMerged?: (indexLocation: number, table: string) => void;
}

export interface PassReport {
  readonly compaction: CompactAllReport;
  /** Undefined if retention, the size limit and deletes are all disabled. */
  readonly retention: PassRetention | undefined;
  readonly sweep: SweepReport | undefined;
  /** Orphaned chunks that the periodic scan recovered. */
  readonly orphans?: number;
  readonly segments: SegmentReport;
  /** The result of chunk merging, or undefined if it is disabled. */
  readonly joined: ChunkMergeReport | undefined;
  /** The result of merging overlapping chunks, or undefined if it is disabled. */
  readonly overlaps: ChunkMergeReport | undefined;
  /** The result of recompression, or undefined if it is disabled. */
  readonly packed: RecompressReport | undefined;
}

/** The retention results of all stores. */
export interface PassRetention extends RetentionReport {
  /** The data that was removed, or would be in a dry run. */
  readonly removals: RemovalStats;
  /** The data that would be removed if the policy were confirmed. */
  readonly withheldRemovals: RemovalStats;
  readonly finished: readonly FinishedRequest[];
}

/** A single pass scans for orphans this long, and leaves the rest to the next one. */
const ORPHAN_SCAN_MS = 120_000;

/** Runs every step once. A dry run skips orphan recovery and the sweep. */
export async function runPass(passOptions: PassOptions): Promise<PassReport> {
  const maintenance = new SegmentMaintenance();
  const options = { ...withSharedListings(passOptions), onMerged: maintenance.onMerged };
  const { dryRun, clock } = options;
  if (!dryRun) await deleteSkipFiles(options);
  const scan = dryRun ? undefined : await runOrphanScan(options, clock.ticksMs() + ORPHAN_SCAN_MS);
  const [compaction, retention] = await withSweepOnFullStore(options, async () => {
    return [await runCompaction(options), await runRetention(options)] as const;
  });
  return {
    compaction,
    retention,
    joined: await runChunkMerge(options),
    overlaps: await runOverlapMerge(options),
    packed: await runRecompression(options),
    sweep: dryRun ? undefined : await runSweep(options),
    ...(scan && { orphans: scan.count }),
    segments: await maintenance.run(options, { graceMs: 0, merges: true, catchUpDays: 0 }),
  };
}

/**
 * Runs `work`. If the store is full, sweeps before rethrowing so that the next attempt has space.
 */
export async function withSweepOnFullStore<T>(
  options: PassOptions,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isStoreFull(error) || options.dryRun) throw error;
    const { chunksDeleted } = await runSweep(options);
    options.logger.log("warn", "store is full, only the sweep was done", { chunksDeleted });
    throw error;
  }
}

export async function runCompaction(options: PassOptions): Promise<CompactAllReport> {
  const { meter, clock, locations, onMerged, ...rest } = options;
  const name = "loki_boltdb_shipper_compact_tables_operation";
  const startMs = clock.ticksMs();
  if (!options.dryRun && !options.retention.isUnknown) await retireAdoptedTables(options);
  const reports: CompactAllReport[] = [];
  for (const [number, { store, prefix }] of [
    ...locations.map(useSharedListing).entries(),
  ].toReversed()) {
    const merged = (table: string) => onMerged?.(number, table);
    const indexLocation = { ...rest, clock, store, prefix, onMerged: merged };
    const report = await compactAll(indexLocation);
    reports.push(
      rest.verifyAllIndexes ? await addUnknownTableFailures(report, indexLocation) : report,
    );
  }
  const report = reports.reduce(sumReports);
  const status = report.failures.length === 0 ? "success" : "failure";
  meter.count(`${name}_total`, 1, { status });
  if (status === "success") {
    meter.gauge(`${name}_duration_seconds`, (clock.ticksMs() - startMs) / 1000);
  }
  return report;
}

/**
 * Applies retention and the delete requests that are due. If `repeated` is given, those requests
 * are applied again in place of the due ones.
 */
export async function runRetention(
  options: PassOptions,
  repeated?: readonly RewrittenRequest[],
): Promise<PassRetention | undefined> {
  const { retention, locations, deletes: deleteOptions, onMerged: _, ...rest } = options;
  const isEnabled = retention.enabled || retention.sizeBytes > 0 || deleteOptions !== undefined;
  if (retention.recordsKeepAll && !retention.enabled && retention.sizeBytes <= 0 && !options.dryRun)
    for (const { objects } of locations) await recordKeepAll(objects, retention, options.logger);
  if (!isEnabled) return undefined;
  const startMs = options.clock.ticksMs();
  const deletes = await beginDeletes(options, repeated);
  const removalStats = { removals: new RemovalStats(), withheldRemovals: new RemovalStats() };
  const appliesDeletes = deletes !== undefined && !options.dryRun;
  if (appliesDeletes) await redateAllMarks(options);
  const scanFailures = appliesDeletes
    ? await scanStoresForOrphans(options, (store) => recoverForDeletes(deletes, store))
    : [];
  const reports: RetentionReport[] = [];
  for (const indexLocation of locations.toReversed()) {
    const retentionOptions = {
      ...rest,
      ...(deletes ? indexLocation : useSharedListing(indexLocation)),
      ...removalStats,
      retention,
      ...(deletes && { deletes }),
    };
    reports.push(await applyRetention(retentionOptions));
  }
  const sum = reports.reduce(sumRetentions);
  // Index segments contain words from the deleted lines, so they must be purged before a request
  // can finish.
  const purgeFailures = appliesDeletes
    ? (await purgeSegments(options, deletes.tenants)).failures
    : [];
  const unread = appliesDeletes ? await findTablesHoldingBack(deletes.ranges, options) : [];
  const finished =
    (await deletes?.finish([...sum.failures, ...scanFailures, ...purgeFailures, ...unread])) ?? [];
  const failures = [
    // A damaged table fails the scan and the purge too, and is reported once.
    // The chunks of an unread table look like orphans, and are not reported one by one.
    ...(sum.failures.length > 0
      ? sum.failures
      : [...(unread.length > 0 ? [] : scanFailures), ...purgeFailures]),
    ...(deletes?.unreadableChunks ?? []),
    ...unread,
  ];
  const report = { ...sum, ...removalStats, failures, finished };
  reportRetention(report, { ...options, tookMs: options.clock.ticksMs() - startMs });
  for (const { request } of finished) {
    const fields = { user: request.tenant, id: request.id, part: request.part };
    options.logger.log(
      "info",
      "delete request applied, waiting for retention_delete_delay",
      fields,
    );
  }
  return report;
}

/**
 * Scans until `untilMs` on the monotonic clock, and returns how many orphaned chunks were recovered.
 * A failure is logged and does not end the pass.
 */
export async function runOrphanScan(
  options: PassOptions,
  untilMs: number,
): Promise<{ count: number; isFinished: boolean }> {
  const sum = { count: 0, isFinished: true };
  await scanStoresForOrphans(options, async (store) => {
    const { count, isFinished } = await recoverOrphans(store, untilMs);
    sum.count += count;
    sum.isFinished &&= isFinished;
  });
  return sum;
}

async function scanStoresForOrphans(
  options: PassOptions,
  scan: (store: OrphanOptions) => Promise<unknown>,
): Promise<TableFailure[]> {
  if (options.ignoresOrphans) return [];
  const failures: TableFailure[] = [];
  const onSkipped = (failure: TableFailure) => {
    options.logger.log("warn", "failed to scan for orphaned chunks", { err: failure.error });
    failures.push(failure);
  };
  for (const indexes of Map.groupBy(options.locations, ({ objects }) => objects).values()) {
    try {
      await scan({ ...options, ...createSweepOptions(indexes[0]!, options), indexes, onSkipped });
    } catch (error) {
      if (options.signal?.aborted) throw error;
      onSkipped({ table: "orphaned chunks", error });
    }
  }
  return failures;
}

/**
 * Merges small chunks in every location. No index is started after `untilMs` on the monotonic
 * clock.
 */
export async function runChunkMerge(
  options: PassOptions,
  untilMs = Infinity,
): Promise<ChunkMergeReport | undefined> {
  const { chunkMerge } = options;
  if (chunkMerge === undefined || chunkMerge.afterMs === 0) return undefined;
  return await rewriteInLocations(mergeColdChunks, { ...options, chunkMerge, untilMs });
}

/** Merges overlapping chunks in every location, until `untilMs` on the monotonic clock. */
export async function runOverlapMerge(
  options: PassOptions,
  untilMs = Infinity,
): Promise<ChunkMergeReport | undefined> {
  const { chunkMerge } = options;
  if (!chunkMerge?.mergesOverlaps) return undefined;
  // The newest lines come first, so that a long history does not delay them.
  const locations = options.locations.toReversed();
  return await rewriteInLocations(mergeOverlaps, { ...options, chunkMerge, untilMs }, locations);
}

/** Runs a job that replaces chunks in each location, and adds up the reports. */
async function rewriteInLocations<Options extends PassOptions, Report extends Summable<Report>>(
  rewrite: (options: Options & ChunkJobOptions) => Promise<Report>,
  options: Options,
  order = options.locations,
): Promise<Report> {
  const store = options.locations.at(-1)!.objects;
  const hasUnfinishedDelete = await hasUnfinishedDeletes({ ...options, store });
  const reports: Report[] = [];
  for (const indexLocation of order.map(useSharedListing))
    reports.push(await rewrite({ ...options, ...indexLocation, hasUnfinishedDelete }));
  return reports.reduce(sumReports);
}

/**
 * Recompresses cold chunks in every location. No index is started after `untilMs` on the monotonic
 * clock.
 */
export async function runRecompression(
  options: PassOptions,
  untilMs = Infinity,
): Promise<RecompressReport | undefined> {
  const { recompression } = options;
  if (recompression === undefined || recompression.afterMs === 0) return undefined;
  return await rewriteInLocations(recompressColdChunks, { ...options, recompression, untilMs });
}

/** Sweeps every store, and completes the delete requests that waited for it. */
export async function runSweep(options: PassOptions): Promise<SweepReport> {
  const reports: SweepReport[] = [];
  const swept = new Set<ObjectStore>();
  await redateAllMarks(options);
  const rewritten = options.deletes
    ? await redateReceipts(options.deletes.requests, options.clock)
    : [];
  const audit = new DeleteAudit(rewritten);
  // Such a clock takes the lease from a running compactor, and finds its newest marks due. That
  // compactor may yet take their chunks out of the index, and nothing else would delete them.
  const hasJumped = once(async () => (await findLargeJump(options)) !== undefined);
  for (const { objects, chunks } of options.locations) {
    if (swept.has(objects)) continue;
    swept.add(objects);
    const sweepOptions = createSweepOptions({ objects, chunks }, options);
    reports.push(
      await sweep(sweepOptions, {
        needsMark: async (chunk) =>
          (await audit.check(chunk, sweepOptions)) ||
          (chunk.lastIndexedMs === Infinity && (await hasJumped())),
        restore: (marks, evidence) => restoreChunks(marks, evidence, sweepOptions),
      }),
    );
  }
  const repeated = audit.requestsToRepeat;
  if (repeated.length > 0) {
    options.logger.log("warn", "repeating delete requests: their lines were indexed again", {
      requests: repeated.map(({ id }) => id).join(","),
    });
    await runRetention(options, repeated);
  }
  await completeDeletes(audit.passedRequests, options, [...swept]);
  return reports.reduce(sumReports);
}

async function redateAllMarks(options: PassOptions): Promise<void> {
  for (const store of new Set(options.locations.map(({ objects }) => objects)))
    await redateMarks(store, options.clock);
}

/**
 * Sets requests to processed once all deletion marks from before the end of their run are swept.
 * Waiting only for the run's own marks is not enough: chunks dropped earlier by merging,
 * recompression or retention may hold the same lines.
 */
async function completeDeletes(
  rewritten: readonly RewrittenRequest[],
  options: PassOptions,
  stores: readonly ObjectStore[],
): Promise<void> {
  const requests = options.deletes?.requests;
  if (requests === undefined) return;
  const swept: RewrittenRequest[] = [];
  const byRun = Map.groupBy(rewritten, ({ receipt }) => receipt.processedMs);
  for (const [endMs, run] of byRun) {
    const waiting: RewrittenRequest[] = [];
    for (const objects of stores)
      waiting.push(
        ...(await findWaitingRequests(run, endMs, {
          ...options,
          ...options.sweepSettings,
          objects,
        })),
      );
    swept.push(...run.filter((request) => !waiting.includes(request)));
  }
  const toRange = ({ tenant, startMs, endMs }: RewrittenRequest) => ({
    tenant,
    fromMs: startMs,
    throughMs: endMs,
  });
  const omitHeldBack = async (from: RewrittenRequest[], failures: readonly TableFailure[]) => {
    const left = from.filter((request) => !failures.some((at) => affects(at, toRange(request))));
    return left.length === 0 ? left : withoutPendingRepetitions(left, await requests.list());
  };
  const ready = await omitHeldBack(swept, await findTablesHoldingBack(swept.map(toRange), options));
  if (ready.length === 0) return;
  // The purge of the delete run misses a segment that the store did not list yet.
  const purge = await purgeSegments(options, new Set(ready.map(({ tenant }) => tenant)));
  for (const request of await omitHeldBack(ready, purge.failures)) {
    const receipt = { ...request.receipt, processedMs: options.clock.nowMs() };
    await requests.process(request.tenant, request.id, request.part, receipt);
    reportProcessed({ request, receipt }, options);
  }
}

/** Returns a failure for each table in these ranges that a delete run does not visit. */
async function findTablesHoldingBack(
  ranges: DeleteRun["ranges"],
  options: PassOptions,
): Promise<TableFailure[]> {
  if (ranges.length === 0) return [];
  const tables = (await findUnreadTables(options)).filter((table) =>
    ranges.some((range) => rangesOverlap(range, table.range)),
  );
  if (tables.length > 0) {
    const { folder, problem } = tables[0]!;
    options.logger.log("error", "delete requests wait for tables outside the schema", {
      count: tables.length,
      first: folder,
      err: problem,
    });
  }
  return tables.map(({ folder, range, problem }) => ({
    table: folder,
    range,
    error: new Unavailable(problem),
  }));
}

/** Returns the sweep options for one store, with every index that can reference its chunks. */
export function createSweepOptions(
  { objects, chunks }: Pick<IndexLocation, "objects" | "chunks">,
  options: PassOptions,
): PassOptions & SweepOptions & { readonly indexes: readonly IndexLocation[] } {
  const indexes = options.locations.filter((indexLocation) => indexLocation.objects === objects);
  return { ...options, ...options.sweepSettings, objects, chunks, indexes };
}

/**
 * Starts or resumes a run of delete requests. Its progress is kept in the store of the newest
 * schema period.
 */
async function beginDeletes(
  options: PassOptions,
  repeated: readonly RewrittenRequest[] | undefined,
): Promise<DeleteRun | undefined> {
  const { deletes, tenantLimits: limits, locations } = options;
  if (deletes === undefined) return undefined;
  const { settings, ...deleteDeps } = deletes;
  const barrier: FlushBarrier = async (due, signal) =>
    (await isClockFarAhead(options)) ? [] : ((await deletes.barrier?.(due, signal)) ?? due);
  const deps = { ...options, ...deleteDeps, barrier, limits, store: locations.at(-1)!.objects };
  if (repeated !== undefined) return DeleteRun.repeat(deps, repeated);
  try {
    const run = await DeleteRun.begin(deps, settings);
    // With a wrong prefix, a run would find no lines and report them as deleted.
    const folder = run && (await findMissedIndex(createSweepOptions(locations.at(-1)!, options)));
    if (folder === undefined) return run;
    options.logger.log("error", "deletes are paused: the index is not under path_prefix", {
      folder,
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof UnknownVersion)) throw error;
    options.logger.log("error", "deletes are paused: a newer release started this run", {
      err: error.message,
    });
    return undefined;
  }
}

/** Such a clock would end the time to cancel a request, and the wait for unflushed lines. */
async function isClockFarAhead(options: PassOptions): Promise<boolean> {
  const change = await findLargeJump(options);
  if (change === undefined) return false;
  options.logger.log("error", "deletes are paused: the clock has jumped", {
    change,
    hint: "lokits compact --config.file FILE --confirm accepts the time",
  });
  return true;
}

/** Describes an unconfirmed jump of the clock that is too long for a stop, if there is one. */
async function findLargeJump(options: PassOptions): Promise<string | undefined> {
  if (options.retention.confirmed) return undefined;
  const { objects: store, measureDisk } = options.locations.at(-1)!;
  const { nowMs, jumpMs } = await checkClock("none", {
    ...options,
    store,
    measureDisk,
    dryRun: true,
  });
  return jumpMs > MAX_STOP_MS ? describeJump(nowMs, jumpMs) : undefined;
}

/** Adds a failure for each corrupt table that is not in the schema. */
async function addUnknownTableFailures(
  report: CompactAllReport,
  options: IndexDeps & { readonly schema: Schema },
): Promise<CompactAllReport> {
  const schemaTables = new Set((await listSchemaTables(options)).map(({ name }) => name));
  return {
    ...report,
    failures: [...report.failures, ...(await verifyUnknownTables(schemaTables, options))],
  };
}

function sumRetentions(a: RetentionReport, b: RetentionReport): RetentionReport {
  const oldestMs = new Map<Tenant, number>(a.oldestMs);
  for (const [tenant, ms] of b.oldestMs) {
    oldestMs.set(tenant, Math.min(ms, oldestMs.get(tenant) ?? Infinity));
  }
  return {
    modified: a.modified + b.modified,
    deleted: a.deleted + b.deleted,
    isFirst: a.isFirst || b.isFirst,
    unconfirmedReductions: [...new Set([...a.unconfirmedReductions, ...b.unconfirmedReductions])],
    oldestMs,
    failures: [...a.failures, ...b.failures],
  };
}

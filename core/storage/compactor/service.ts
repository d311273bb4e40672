/**
 * The compactor's background loop. It runs periodic passes, and between them deletes the chunks
 * whose deletion delay has passed (a "sweep"). All work happens under a lease, so only one of
 * several servers runs passes on a bucket, and another takes over if it dies. If it falls behind
 * with rewriting chunks, the others lease days of that work. Failures are logged and retried on the
 * next pass; they never stop the server.
 */

import type { ObjectStore } from "../../ports/object-store.ts";
import type { Table } from "../tsdb/table.ts";
import type { IndexLocation } from "./compact-table.ts";
import { ConsistentListingStore } from "./consistent-listing.ts";
import { SpaceReclaimer } from "./full-store.ts";
import { Lease, type LeaseHolder, readRunningTerm } from "./lease.ts";
import type { LeaseDeps } from "./lease-terms.ts";
import { ORPHAN_AGE_MS } from "./orphans.ts";
import type { PassOptions, PassRetention } from "./pass.ts";
import {
  runChunkMerge,
  runCompaction,
  runOrphanScan,
  runOverlapMerge,
  runRecompression,
  runRetention,
  runSweep,
  withSweepOnFullStore,
} from "./pass.ts";
import { type ClockReading, readClocks } from "./retention-clock.ts";
import { snapshotRules } from "./retention-policy.ts";
import { SegmentMaintenance, type SegmentReport } from "./segments.ts";
import { withSharedListings } from "./shared-listing.ts";
import { deleteSkipFiles } from "./skip-files-migration.ts";
import { isSweepDue, type SweepReport } from "./sweep.ts";

/** How often to check for chunks whose deletion delay has passed. */
const SWEEP_INTERVAL_MS = 60_000;
/**
 * The delay before the first search for chunks without a segment, and the number of recent days
 * searched.
 */
const FIRST_CATCH_UP_MS = 20_000;
const CATCH_UP_DAYS = 14;
/**
 * A segment may refer to unindexed chunks for this many passes. At the default interval, that is
 * longer than an ingester takes to upload its index.
 */
const SEGMENT_GRACE_PASSES = 3;

/** A compactor without the lease looks for shared work at least this often in each interval. */
const STANDBY_TICKS = 10;

/** The orphan scan stops when this share of the time until the next pass is over. */
const ORPHAN_SCAN_INTERVAL_SHARE = 0.8;

/** The alert for a stalled compactor reads this metric, so it covers every step of a pass. */
const LAST_SUCCESS_METRIC =
  "loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds";
const RUNNING_METRIC = "loki_boltdb_shipper_compactor_running";

export interface CompactorOptions
  extends Omit<PassOptions, "signal" | "dryRun" | "verifyAllIndexes"> {
  /**
   * Whether this instance is the elected compactor. Needed because Loki's compactors ignore the
   * lease.
   */
  readonly isLeader?: () => boolean;
  /**
   * Whether the bucket may be changed. It is also asked at the start, so that it can warn well
   * before the first pass.
   */
  readonly mayChangeBucket?:
    | ((options: PassOptions, isPass: boolean) => Promise<boolean>)
    | undefined;
  /** Identifies this process in the lease. */
  readonly holder: string;
  readonly compactionIntervalMs: number;
  /** 0 applies retention on every pass. */
  readonly retentionIntervalMs: number;
}

type RewriteReports = readonly ({ readonly failures: readonly unknown[] } | undefined)[];

export class Compactor {
  readonly #options: CompactorOptions;
  readonly #stopping = new AbortController();
  #loop: Promise<void> | undefined;
  #lastRetentionMs = -Infinity;
  #previousPass: ClockReading | undefined;
  #lastOrphanScanMs = -Infinity;
  /** Files that need no merging are verified once per process. */
  #hasVerified = false;
  /** These are verified again, so that their damage fails every pass until it is repaired. */
  #failedTables = new Set<string>();
  /** The marks of a failed sweep stay due, and are retried only by full passes. */
  #hasSweepFailed = false;
  #hasHeldLease = false;
  /** Whether the last attempt to work found that another compactor is in charge. */
  #isStandby = false;
  /** Whether the last pass ran out of time for rewriting chunks. The next one then shares that work. */
  #isBehind = false;
  #isMigrated = false;
  readonly #segments = new SegmentMaintenance();
  readonly #finishedTables = new Map<string, string>();

  constructor(options: CompactorOptions) {
    this.#options = { ...options, rulesAtStart: snapshotRules(options.tenantLimits) };
  }

  /** Returns at once. The first pass is after one interval, as with Loki. */
  start(): void {
    this.#loop ??= this.#run();
  }

  /**
   * Aborts the current work at its next step, which is always safe, and lets another server take
   * over immediately.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#loop;
    this.#options.meter.gauge(RUNNING_METRIC, 0);
    if (this.#hasHeldLease) await endLeaseReservations(this.#options);
  }

  async #run(): Promise<void> {
    const { clock, compactionIntervalMs, mayChangeBucket } = this.#options;
    const { signal } = this.#stopping;
    this.#options.meter.gauge(RUNNING_METRIC, 0);
    // A failure is reported when the question is repeated before the first work.
    if (mayChangeBucket) await mayChangeBucket({ ...this.#options, signal }, false).catch(() => {});
    let nextPassMs = clock.ticksMs() + compactionIntervalMs;
    let tickMs = this.#segments.hasBacklog(this.#options.locations)
      ? FIRST_CATCH_UP_MS
      : SWEEP_INTERVAL_MS;
    while (!signal.aborted) {
      const waitMs = Math.max(0, nextPassMs - clock.ticksMs());
      await clock.sleep(Math.min(tickMs, waitMs), signal);
      if (signal.aborted) return;
      const isDue = clock.ticksMs() >= nextPassMs;
      if (isDue) nextPassMs = clock.ticksMs() + compactionIntervalMs;
      await this.#runDueWork(isDue);
      if (this.#isStandby) await this.#takeSharedWork();
      const standbyTickMs = this.#isStandby ? compactionIntervalMs / STANDBY_TICKS : Infinity;
      tickMs = Math.min(SWEEP_INTERVAL_MS, standbyTickMs);
    }
  }

  /**
   * Runs a full pass if `isPass` is set. Otherwise it only sweeps and builds missing index
   * segments, as needed.
   */
  async #runDueWork(isPass: boolean): Promise<void> {
    const { logger, meter, compactionIntervalMs, isLeader } = this.#options;
    const { signal } = this.#stopping;
    if (isLeader?.() === false) {
      this.#isStandby = true;
      return;
    }
    try {
      if ((await this.#options.mayChangeBucket?.({ ...this.#options, signal }, isPass)) === false)
        return;
      const shouldSweep = isPass || (!this.#hasSweepFailed && (await this.#hasDueMarks()));
      const hasSegmentBacklog = this.#segments.hasBacklog(this.#options.locations);
      if (!shouldSweep && !hasSegmentBacklog) return;
      const twoPassesMs = 2 * compactionIntervalMs;
      // Ignore the last holder's reservation when building missing segments: after a crash, that
      // holder is this server's previous process.
      const leaseOptions = {
        reservationMs: hasSegmentBacklog && !isPass ? 0 : twoPassesMs,
        unreadableTermMs: twoPassesMs,
      };
      const otherHolder = await withLease(
        { ...this.#options, signal, ...leaseOptions, previousPass: this.#previousPass },
        async (options, lease) => {
          this.#hasHeldLease = true;
          meter.gauge(RUNNING_METRIC, 1);
          if (isPass) return await this.#runFullPass(options, lease);
          if (shouldSweep) await this.#sweep(options);
          if (hasSegmentBacklog) await this.#updateSegments(options, { merges: false });
        },
      );
      this.#isStandby = otherHolder !== undefined;
      if (otherHolder === undefined) return;
      meter.gauge(RUNNING_METRIC, 0);
      logger.log(shouldSweep ? "info" : "debug", "another compactor holds the lease", {
        holder: otherHolder.holder,
        until: new Date(otherHolder.endMs).toISOString(),
      });
    } catch (error) {
      if (signal.aborted) return;
      logger.log("error", "failed to run compaction", { err: error });
    }
  }

  async #hasDueMarks(): Promise<boolean> {
    const { locations, clock, sweepSettings } = this.#options;
    const dueMs = clock.nowMs() - sweepSettings.delayMs;
    for (const { objects } of locations) if (await isSweepDue(objects, dueMs)) return true;
    return false;
  }

  async #runFullPass(leased: PassOptions, lease: Lease): Promise<void> {
    const { clock, retentionIntervalMs, meter, compactionIntervalMs } = this.#options;
    let options = withSharedListings(leased);
    const startMs = clock.ticksMs();
    // The deadline for chunk merging and recompression.
    const untilMs = startMs + compactionIntervalMs / 2;
    if (!this.#isMigrated) await deleteSkipFiles(options);
    this.#isMigrated = true;
    const retention = await withSweepOnFullStore(options, async () => {
      const { failures } = await runCompaction({
        ...options,
        onMerged: this.#segments.onMerged,
        verifyAllIndexes: !this.#hasVerified,
        tablesToVerify: this.#failedTables,
      });
      this.#hasVerified = true;
      this.#failedTables = new Set(failures.map(({ table }) => table));
      const nowMs = clock.ticksMs();
      if (nowMs - this.#lastRetentionMs < retentionIntervalMs) return undefined;
      const report = await this.#applyRetention(options);
      if (report?.failures.length === 0) this.#lastRetentionMs = nowMs;
      return report;
    });
    const sweep = await this.#sweep(options);
    const leftMs = untilMs - clock.ticksMs();
    let rewrites: RewriteReports;
    if (this.#isBehind && leftMs > 0) {
      const sharedUntilMs = Math.floor(clock.nowMs() + leftMs);
      rewrites = await lease.share(sharedUntilMs, () => this.#rewriteShare(leased, sharedUntilMs));
      // The listing lacks what the others have written.
      options = withSharedListings(leased);
    } else rewrites = await this.#rewriteChunks(options, untilMs);
    this.#isBehind = clock.ticksMs() >= untilMs;
    const segments = await this.#updateSegments(options, { merges: true });
    const steps = [retention, sweep, ...rewrites, segments];
    if (this.#failedTables.size === 0 && !steps.some((step) => step?.failures.length))
      meter.gauge(LAST_SUCCESS_METRIC, clock.nowMs() / 1000);
    await this.#scanForOrphans(options, startMs);
  }

  /** Joins in if the holder of the lease shares its work. */
  async #takeSharedWork(): Promise<void> {
    const options = { ...this.#options, signal: this.#stopping.signal };
    const { clock, logger, signal, mayChangeBucket } = options;
    try {
      const { sharedUntilMs = 0 } =
        (await readRunningTerm(this.#partLeaseDeps).catch(() => {})) ?? {};
      if (sharedUntilMs <= clock.nowMs() || (await mayChangeBucket?.(options, false)) === false)
        return;
      const locations = guardLocations(options, [], new Map());
      await this.#rewriteShare({ ...options, locations }, sharedUntilMs);
    } catch (error) {
      if (!signal.aborted) logger.log("error", "failed to run compaction", { err: error });
    }
  }

  get #partLeaseDeps(): LeaseDeps {
    const store = onePerStore(this.#options.locations).at(-1)!.objects;
    return { ...this.#options, store, signal: this.#stopping.signal };
  }

  /** Rewrites the chunks of those tables whose leases this compactor gets. */
  #rewriteShare(options: PassOptions, sharedUntilMs: number): Promise<RewriteReports> {
    const untilMs = options.clock.ticksMs() + sharedUntilMs - options.clock.nowMs();
    const leaseTable = ({ number }: Table) =>
      Lease.acquirePart(this.#partLeaseDeps, number, sharedUntilMs);
    return this.#rewriteChunks({ ...options, leaseTable }, untilMs);
  }

  async #rewriteChunks(passOptions: PassOptions, untilMs: number): Promise<RewriteReports> {
    const { clock, logger, compactionIntervalMs } = this.#options;
    const options = { ...passOptions, finishedTables: this.#finishedTables };
    const joined = await runChunkMerge(options, untilMs);
    if (joined !== undefined && joined.chunksBefore > 0) {
      const { chunksBefore: before, chunksAfter: after, duplicates } = joined;
      logger.log("info", "joined small chunks", { before, after, duplicates });
    }
    // A backlog of old tables to join must not take all the time from the new chunks.
    const overlapsUntilMs = Math.max(untilMs, clock.ticksMs() + compactionIntervalMs / 4);
    const overlaps = await runOverlapMerge(options, overlapsUntilMs);
    if (overlaps !== undefined && overlaps.chunksBefore > 0) {
      const { chunksBefore: removed, chunksAfter: written, duplicates } = overlaps;
      logger.log("info", "merged overlapping chunks", { removed, written, duplicates });
    }
    const packed = await runRecompression(options, untilMs);
    if (packed !== undefined && packed.packed > 0) {
      const { packed: count, bytesBefore: before, bytesAfter: after } = packed;
      logger.log("info", "packed cold chunks", { count, before, after });
    }
    return [joined, overlaps, packed];
  }

  async #applyRetention(options: PassOptions): Promise<PassRetention | undefined> {
    const reading = readClocks(options.clock);
    const report = await runRetention({ ...options, previousPass: this.#previousPass });
    this.#previousPass = reading;
    return report;
  }

  async #sweep(options: PassOptions): Promise<SweepReport> {
    const report = await runSweep(options);
    const { chunksDeleted: count, failures } = report;
    if (count > 0) options.logger.log("info", "deleted marked chunks", { count });
    this.#hasSweepFailed = failures.length > 0;
    return report;
  }

  /** Uses the time that the pass has left. An unfinished scan continues after the next pass. */
  async #scanForOrphans(options: PassOptions, passStartMs: number): Promise<void> {
    if (passStartMs - this.#lastOrphanScanMs < ORPHAN_AGE_MS) return;
    const untilMs = passStartMs + ORPHAN_SCAN_INTERVAL_SHARE * this.#options.compactionIntervalMs;
    const { count, isFinished } = await runOrphanScan(options, untilMs);
    if (isFinished) this.#lastOrphanScanMs = passStartMs;
    // Some of the recovered chunks may have expired.
    if (count > 0) await this.#applyRetention(options);
  }

  async #updateSegments(
    options: PassOptions,
    { merges }: { merges: boolean },
  ): Promise<SegmentReport> {
    const { clock, logger, meter, compactionIntervalMs } = this.#options;
    const report = await this.#segments.run(options, {
      merges,
      catchUpDays: CATCH_UP_DAYS,
      graceMs: SEGMENT_GRACE_PASSES * compactionIntervalMs,
      untilMs: clock.ticksMs() + compactionIntervalMs / 2,
    });
    const { chunks, missing, made, written, removed } = report;
    const uncovered = missing - made;
    if (options.locations.some((indexLocation) => indexLocation.segmentWriter))
      meter.gauge("lokits_segment_coverage_ratio", 1 - uncovered / Math.max(1, chunks));
    if (written + removed > 0)
      logger.log("info", "updated index segments", { written, removed, uncovered });
    return report;
  }
}

/**
 * Runs `work` while holding the lease of every store; writes fail once any lease is lost. If
 * another process holds a lease, returns that holder without running `work`. `work` gets the lease of
 * the last store.
 */
export async function withLease(
  options: PassOptions & Pick<LeaseDeps, "holder" | "reservationMs" | "unreadableTermMs">,
  work: (options: PassOptions, lease: Lease) => Promise<void>,
): Promise<LeaseHolder | undefined> {
  const leases: Lease[] = [];
  const reclaimers = new Map<ObjectStore, SpaceReclaimer>();
  let deletedForSpace = 0;
  try {
    for (const indexLocation of onePerStore(options.locations)) {
      const reclaimer = new SpaceReclaimer(indexLocation, options);
      reclaimers.set(indexLocation.objects, reclaimer);
      const lease = await reclaimer.acquireLease({ ...options, store: indexLocation.objects });
      if (!(lease instanceof Lease)) return lease;
      leases.push(lease);
      deletedForSpace += reclaimer.deletedObjects;
    }
    const leasedOptions = { ...options, locations: guardLocations(options, leases, reclaimers) };
    if (deletedForSpace > 0) await freeSpace(leasedOptions, deletedForSpace);
    await work(leasedOptions, leases.at(-1)!);
    return undefined;
  } finally {
    for (const lease of leases) await lease.release();
  }
}

/**
 * A released lease stays reserved for its last holder for a while. This gives up that reservation
 * in every store. The leases must already be released.
 */
export async function endLeaseReservations(
  options: Pick<PassOptions, "locations" | "clock" | "logger"> & Pick<LeaseDeps, "holder">,
): Promise<void> {
  for (const { objects: store } of onePerStore(options.locations)) {
    await Lease.endReservation({ ...options, store }).catch((err) =>
      options.logger.log("warn", "failed to end the lease reservation", { err }),
    );
  }
}

function onePerStore(locations: readonly IndexLocation[]): IndexLocation[] {
  return [
    ...new Map(locations.map((indexLocation) => [indexLocation.objects, indexLocation])).values(),
  ];
}

/** A store that was too full for the lease is too full for a pass, so it is swept first. */
async function freeSpace(options: PassOptions, objects: number): Promise<void> {
  const { chunksDeleted } = await runSweep(options);
  options.logger.log("warn", "store is full: freed space for the lease, then swept", {
    objects,
    chunksDeleted,
  });
}

/**
 * Wraps each store so that its writes require the leases and make room if it is full, and its
 * listings are consistent. Locations that share a store get the same wrapper, because stores are
 * compared by identity.
 */
function guardLocations(
  options: PassOptions,
  leases: readonly Lease[],
  reclaimers: ReadonlyMap<ObjectStore, SpaceReclaimer>,
): IndexLocation[] {
  const guards = new Map<ObjectStore, ObjectStore>();
  const guard = (store: ObjectStore) =>
    guards.getOrInsertComputed(store, () => {
      const leased = leases.reduce((inner, lease) => lease.guard(inner), store);
      return new ConsistentListingStore(reclaimers.get(store)?.wrap(leased) ?? leased, options);
    });
  return options.locations.map(({ store, objects, chunks, ...rest }) => {
    const guardedObjects = guard(objects);
    return {
      ...rest,
      store: guard(store),
      objects: guardedObjects,
      chunks: chunks.withStore(guardedObjects),
    };
  });
}

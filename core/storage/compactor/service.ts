/**
 * The compactor of a server: passes at their intervals and sweeps between them, each under the lease. Of
 * several servers on one bucket one works, and another when that one is gone. Nothing here ends the server: what fails is logged
 * and tried again with the next pass.
 */
import type { ObjectStore } from "../../ports/object-store.ts";
import { ConsistentListingStore } from "./consistent-listing.ts";
import { acquireLeaseOnFullStore } from "./full-store.ts";
import { Lease, type LeaseHolder } from "./lease.ts";
import type { LeaseDeps } from "./lease-terms.ts";
import { ORPHAN_AGE_MS } from "./orphans.ts";
import type { PassOptions } from "./pass.ts";
import {
  createSweepOptions,
  runChunkMerge,
  runCompaction,
  runOrphanScan,
  runRecompression,
  runRetention,
  runSkipFileCleanup,
  runSweep,
  withSweepOnFullStore,
} from "./pass.ts";
import type { Site } from "./run.ts";
import { SegmentMaintenance } from "./segments.ts";
import { isSweepDue } from "./sweep.ts";

/** How often marks are looked at. */
const SWEEP_MS = 60_000;
/** Looking for orphaned skip files reads the whole index, so only one pass in so many does it. */
const CLEANUP_PASSES = 36;
/** Uncovered chunks are first looked for so long after a start, and in so many of the newest days. */
const FIRST_CATCH_UP_MS = 20_000;
const CATCH_UP_DAYS = 14;
/** With the default interval this outlasts the period of an ingester's index uploads. */
const SEGMENT_GRACE_PASSES = 3;

const RUNNING = "loki_boltdb_shipper_compactor_running";

export interface CompactorOptions extends Omit<PassOptions, "signal" | "dryRun" | "provesAll"> {
  /** Whether the others leave the work to this one; Loki's compactors know of no lease. */
  readonly isChosen?: () => boolean;
  /** Names this process to others that wait. */
  readonly holder: string;
  readonly compactionIntervalMs: number;
  /** 0 for every pass. */
  readonly retentionIntervalMs: number;
}

export class Compactor {
  readonly #options: CompactorOptions;
  readonly #stopping = new AbortController();
  #loop: Promise<void> | undefined;
  #retainedMs = -Infinity;
  #scannedMs = -Infinity;
  /** Files that need no merging are read once in the life of a process. */
  #hasProved = false;
  #hasWorked = false;
  #passes = 0;
  readonly #segments = new SegmentMaintenance();

  constructor(options: CompactorOptions) {
    this.#options = options;
  }

  /** Returns at once. The first pass is after one interval, as with Loki. */
  start(): void {
    this.#loop ??= this.#run();
  }

  /**
   * Ends what is under way at its next step; that is safe wherever it is. Another server need not wait
   * for this one to come back.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#loop;
    this.#options.meter.gauge(RUNNING, 0);
    if (this.#hasWorked) await leaveLeases(this.#options);
  }

  async #run(): Promise<void> {
    const { clock, compactionIntervalMs } = this.#options;
    const { signal } = this.#stopping;
    this.#options.meter.gauge(RUNNING, 0);
    let passMs = clock.ticksMs() + compactionIntervalMs;
    let tickMs = this.#segments.hasBacklog(this.#options.sites) ? FIRST_CATCH_UP_MS : SWEEP_MS;
    while (!signal.aborted) {
      const waitMs = Math.max(0, passMs - clock.ticksMs());
      await clock.sleep(Math.min(tickMs, waitMs), signal);
      tickMs = SWEEP_MS;
      if (signal.aborted) return;
      const isDue = clock.ticksMs() >= passMs;
      if (isDue) passMs = clock.ticksMs() + compactionIntervalMs;
      await this.#attempt(isDue);
    }
  }

  /** A pass, or between passes a sweep and a catch-up of index segments if they are due. */
  async #attempt(isPass: boolean): Promise<void> {
    const { journal, meter, compactionIntervalMs, isChosen } = this.#options;
    const { signal } = this.#stopping;
    if (isChosen?.() === false) return;
    try {
      const sweeps = isPass || (await this.#hasMarks());
      const catchesUp = this.#segments.hasBacklog(this.#options.sites);
      if (!sweeps && !catchesUp) return;
      const twoPassesMs = 2 * compactionIntervalMs;
      // After a crash the last holder is this server's predecessor, so a catch-up does not defer to it.
      const turns = { yieldMs: catchesUp && !isPass ? 0 : twoPassesMs, unreadMs: twoPassesMs };
      const held = await underLease({ ...this.#options, signal, ...turns }, async (options) => {
        this.#hasWorked = true;
        meter.gauge(RUNNING, 1);
        if (isPass) return await this.#pass(options);
        if (sweeps) await runSweep(options);
        if (catchesUp) await this.#updateSegments(options, { merges: false });
      });
      if (held === undefined) return;
      meter.gauge(RUNNING, 0);
      journal.log(sweeps ? "info" : "debug", "another compactor is at work", {
        holder: held.holder,
        until: new Date(held.endMs).toISOString(),
      });
    } catch (error) {
      if (signal.aborted) return;
      journal.log("error", "failed to run compaction", { err: error });
    }
  }

  async #hasMarks(): Promise<boolean> {
    const { sites, clock, sweeping } = this.#options;
    const dueMs = clock.nowMs() - sweeping.delayMs;
    for (const { objects } of sites) if (await isSweepDue(objects, dueMs)) return true;
    return false;
  }

  async #pass(options: PassOptions): Promise<void> {
    const { clock, retentionIntervalMs, journal, compactionIntervalMs } = this.#options;
    if (clock.ticksMs() - this.#scannedMs >= ORPHAN_AGE_MS) {
      this.#scannedMs = clock.ticksMs();
      await runOrphanScan(options);
    }
    const untilMs = clock.ticksMs() + compactionIntervalMs / 2;
    await withSweepOnFullStore(options, async () => {
      const { onMerged } = this.#segments;
      await runCompaction({ ...options, onMerged, provesAll: !this.#hasProved });
      this.#hasProved = true;
      const nowMs = clock.ticksMs();
      if (nowMs - this.#retainedMs < retentionIntervalMs) return;
      const report = await runRetention(options);
      if (report?.failures.length === 0) this.#retainedMs = nowMs;
    });
    const { chunksDeleted } = await runSweep(options);
    if (chunksDeleted > 0) journal.log("info", "deleted marked chunks", { count: chunksDeleted });
    if (this.#passes++ % CLEANUP_PASSES === 0) await runSkipFileCleanup(options);
    const joined = await runChunkMerge(options, untilMs);
    if (joined !== undefined && joined.chunksBefore > 0) {
      const { chunksBefore: before, chunksAfter: after, duplicates } = joined;
      journal.log("info", "joined small chunks", { before, after, duplicates });
    }
    const packed = await runRecompression(options, untilMs);
    if (packed !== undefined && packed.packed > 0) {
      const { packed: count, bytesBefore: before, bytesAfter: after } = packed;
      journal.log("info", "packed cold chunks", { count, before, after });
    }
    await this.#updateSegments(options, { merges: true });
  }

  async #updateSegments(options: PassOptions, { merges }: { merges: boolean }): Promise<void> {
    const { clock, journal, meter, compactionIntervalMs } = this.#options;
    const { chunks, missing, made, written, removed } = await this.#segments.run(options, {
      merges,
      catchUpDays: CATCH_UP_DAYS,
      graceMs: SEGMENT_GRACE_PASSES * compactionIntervalMs,
      untilMs: clock.ticksMs() + compactionIntervalMs / 2,
    });
    const uncovered = missing - made;
    if (options.sites.some((site) => site.segmentWriter))
      meter.gauge("lokits_segment_coverage_ratio", 1 - uncovered / Math.max(1, chunks));
    if (written + removed > 0)
      journal.log("info", "updated index segments", { written, removed, uncovered });
  }
}

/**
 * Works with the leases of all stores, through stores that refuse writes once one is lost. Gives back who
 * holds a lease when that is somebody else; then nothing was done.
 */
export async function underLease(
  options: PassOptions & Pick<LeaseDeps, "holder" | "yieldMs" | "unreadMs">,
  work: (options: PassOptions) => Promise<void>,
): Promise<LeaseHolder | undefined> {
  const { clock, journal, holder, yieldMs = 0, unreadMs } = options;
  const leases: Lease[] = [];
  let deletedForRoom = 0;
  try {
    for (const site of onePerStore(options.sites)) {
      const turns = { holder, yieldMs, ...(unreadMs !== undefined && { unreadMs }) };
      const deps = { store: site.objects, clock, journal, ...turns };
      const { lease, deleted } = await acquireLeaseOnFullStore(
        deps,
        createSweepOptions(site, options),
      );
      if (!(lease instanceof Lease)) return lease;
      leases.push(lease);
      deletedForRoom += deleted;
    }
    const own = { ...options, sites: guarded(options, leases) };
    if (deletedForRoom > 0) await makeRoom(own, deletedForRoom);
    await work(own);
    return undefined;
  } finally {
    for (const lease of leases) await lease.release();
  }
}

/** Says in all stores that this holder, which has no lease now, will not come back for one. */
export async function leaveLeases(
  options: Pick<PassOptions, "sites" | "clock" | "journal"> & Pick<LeaseDeps, "holder">,
): Promise<void> {
  for (const { objects: store } of onePerStore(options.sites)) {
    await Lease.leave({ ...options, store }).catch((err) =>
      options.journal.log("warn", "others wait some more for the lease", { err }),
    );
  }
}

function onePerStore(sites: readonly Site[]): Site[] {
  return [...new Map(sites.map((site) => [site.objects, site])).values()];
}

/** A store that had no room for the lease has none for a pass either: what is marked goes first. */
async function makeRoom(options: PassOptions, objects: number): Promise<void> {
  const { chunksDeleted } = await runSweep(options);
  options.journal.log("warn", "store is full: deleted to have room for the lease, then swept", {
    objects,
    chunksDeleted,
  });
}

/** Sites of one store have one guard of it, so that they still are of one store. */
function guarded(options: PassOptions, leases: readonly Lease[]): Site[] {
  const guards = new Map<ObjectStore, ObjectStore>();
  const guard = (store: ObjectStore): ObjectStore => {
    const known =
      guards.get(store) ??
      new ConsistentListingStore(
        leases.reduce((inner, lease) => lease.guard(inner), store),
        options,
      );
    guards.set(store, known);
    return known;
  };
  return options.sites.map(({ store, objects, chunks, ...rest }) => {
    const own = guard(objects);
    return { ...rest, store: guard(store), objects: own, chunks: chunks.over(own) };
  });
}

/**
 * The ingester's lifecycle: WAL replay, periodic flushes and checkpoints, then shutdown. After
 * shutdown the WAL has every line that the store lacks.
 */

import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { WalLoss } from "../../model/wal-loss.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import type { IdentityFile } from "../../storage/wal/identity-file.ts";
import { WalWriter } from "../../storage/wal/writer.ts";
import { INDEX_PERIOD_MS } from "../recent/part-indexer.ts";
import type { Chunk } from "./active-stream.ts";
import { detectBadSectors } from "./bad-sectors.ts";
import { Checkpointer } from "./checkpointer.ts";
import type { Ingester, IngesterDeps } from "./ingester.ts";
import { recordReplayMetrics } from "./metrics.ts";
import { Recovery } from "./recovery.ts";
import { restoreDigests } from "./restore-digests.ts";
import { StoreHealth } from "./store-health.ts";
import type { Flusher, FlushProgress } from "./sweep.ts";
import { DISK_CHECK_MS, WalDiskMonitor } from "./wal-disk-monitor.ts";
import { WalLosses } from "./wal-losses.ts";

export type IngesterPhase =
  | { readonly name: "new" | "running" | "stopping" | "stopped" }
  | { readonly name: "replaying"; readonly done: number; readonly total: number };

interface StopOptions {
  readonly flush: boolean;
  /** For how long a failed flush is tried again. */
  readonly retryMs?: number;
}

const FLUSH_RETRY_MS = 2000;
const MAX_REWRITE_PAUSE_MS = 4000;
const PROGRESS_PERIOD_MS = 5000;
/** The folder of format 4 for scratch files, which may have text that is deleted later. */
const SPILL_FOLDER = "spill";
/** A sweep is urgent if the waiting chunks would fill this fraction of the ingester's memory. */
const BEHIND_FRACTION = 1 / 4;

export class IngesterLifecycle {
  readonly flusher: Flusher;
  /** Resolves when the WAL replay is complete. */
  readonly replayed: Promise<void>;
  /** Whether the replay skipped records that may have been acknowledged. */
  wasWalDamaged = false;
  /** Whether a stop has stored every line, so that only queries still need the parts. */
  hasStoredAll = false;
  /** Called when damage has lost lines while the ingester ran. */
  onLoss: (() => Promise<void>) | undefined;
  /** Undefined without a WAL or an identity file. */
  readonly losses: WalLosses | undefined;
  #setReplayed!: () => void;
  readonly #ingester: Ingester;
  readonly #deps: IngesterDeps;
  readonly #disk: WalDisk | undefined;
  readonly #identity: IdentityFile | undefined;
  readonly #checkpointer: Checkpointer | undefined;
  readonly #storeHealth: StoreHealth;
  readonly #stop = new AbortController();
  #wal: WalWriter | undefined;
  #diskMonitor: WalDiskMonitor | undefined;
  #loops: Promise<unknown> = Promise.resolve();
  #phase: IngesterPhase = { name: "new" };
  #stopped: Promise<void> | undefined;
  #needsSpace = false;
  #bufferAtLastPeriod = 0;

  /** Without a disk there is no WAL, and unflushed lines are lost with the process. */
  constructor(
    ingester: Ingester,
    sink: ChunkSink,
    plainDisk: WalDisk | undefined,
    identity?: IdentityFile,
  ) {
    const mustWait = () => this.#phase.name === "replaying";
    const { clock } = ingester.deps;
    const disk =
      plainDisk && detectBadSectors(plainDisk, { clock, signal: this.#stop.signal, mustWait });
    this.#identity = identity;
    this.#ingester = ingester;
    this.#deps = ingester.deps;
    this.#disk = disk;
    this.losses = disk && identity && new WalLosses(ingester, identity);
    this.replayed = new Promise((resolve) => {
      this.#setReplayed = resolve;
    });
    this.#checkpointer =
      disk && new Checkpointer({ ingester, disk, identity, losses: this.losses });
    ingester.parts.disk = disk;
    ingester.lines.onLoss = async (lost) => {
      this.wasWalDamaged = true;
      await Promise.all([this.losses?.add(lost), this.onLoss?.()]);
    };
    this.#storeHealth = new StoreHealth(sink, this.#deps);
    this.flusher = ingester.createFlusher(this.#storeHealth, () => this.#tryCheckpoint());
    ingester.rejectPushes("Ingester is starting: the WAL is being replayed");
  }

  get phase(): IngesterPhase {
    return this.#phase;
  }

  /** Whether other replicas can leave their uploads to this one. */
  get canUpload(): boolean {
    const { hasFailedUpload, outageMs } = this.#storeHealth;
    return this.#phase.name === "running" && !hasFailedUpload && outageMs === 0;
  }

  /** How long the store has been unavailable, or 0. */
  get storeOutageMs(): number {
    return this.#storeHealth.outageMs;
  }

  /** Uploads and indexes the closed chunks in the background. */
  requestUpload(): void {
    this.flusher.requestSweep({ uploadIndex: true, signal: this.#stop.signal });
  }

  /** Replays the WAL, then starts accepting pushes. */
  async start(): Promise<void> {
    const recovery = new Recovery(this.#ingester, this.flusher);
    if (this.#disk !== undefined) {
      await this.#disk.remove(SPILL_FOLDER);
      const { lines } = this.#ingester;
      lines.reserveKey(this.#identity?.value.lastReservedKey ?? 0);
      await this.#replay(recovery, this.#disk);
      await this.#identity?.update({ lastReservedKey: lines.lastReservedKey });
      await this.losses?.start(this.wasWalDamaged);
      await this.#ingester.indexer?.restore(this.#disk);
      await this.#ingester.parts.removeUnlistedFiles();
      await this.#openWal(this.#disk);
      // The next start would take the same damage for a new loss, which reaches up to that start.
      if ((this.wasWalDamaged && this.losses !== undefined) || recovery.hasOlderFormat)
        void this.#tryCheckpoint();
    }
    const { signal } = this.#stop;
    this.#ingester.onEarlyFlush((options) => {
      // After a failure, only the periodic sweep retries.
      if (!this.#storeHealth.hasFailedUpload && !signal.aborted)
        this.flusher.requestSweep({ ...options, signal });
    });
    this.#ingester.memory.measure();
    this.#ingester.acceptPushes();
    this.#setReplayed();
    this.#phase = { name: "running" };
    const { flushCheckPeriodMs, wal } = this.#deps.settings;
    const { indexer, lines } = this.#ingester;
    this.#bufferAtLastPeriod = lines.buffer.number;
    this.#loops = Promise.all([
      restoreDigests(this.#ingester, recovery.endPart, signal),
      indexer && this.#runPeriodically(INDEX_PERIOD_MS, () => indexer.update()),
      this.#runPeriodically(flushCheckPeriodMs, () => this.#sweep()),
      this.#runPeriodically(wal.checkpointDurationMs, () => this.#checkpointIfIdle()),
      this.#runPeriodically(DISK_CHECK_MS, () => this.#tidyParts()),
      this.#runPeriodically(DISK_CHECK_MS, () => this.#checkBacklog()),
      this.#runPeriodically(DISK_CHECK_MS, async () => this.#diskMonitor?.check()),
    ]);
  }

  /**
   * Flushes everything. Returns "done" if that finishes within `waitMs`. Otherwise it returns the
   * progress so far, and the flush continues in the background.
   */
  async flush(waitMs: number): Promise<FlushProgress | "done"> {
    const done = new AbortController();
    const flushed = this.flusher.flush().finally(() => done.abort());
    // A failure after the caller has returned is only logged.
    flushed.catch(() => {});
    await this.#deps.clock.sleep(waitMs, done.signal);
    if (!done.signal.aborted) return this.flusher.progress;
    await flushed;
    return "done";
  }

  /**
   * Stores and indexes the selected chunks, and takes them out of the WAL so that no replay brings them back.
   * Rejects unless all of that is done.
   */
  async flushSelected(isSelected: (chunk: Chunk) => boolean): Promise<void> {
    const phase = this.#phase.name;
    const selected = this.#ingester.listUnindexedChunks().filter(isSelected);
    if (phase === "stopped" && selected.length === 0) return;
    if (phase !== "running") throw new Unavailable(`the ingester is ${phase}`);
    for (const chunk of selected) chunk.closed = true;
    if (selected.length > 0) {
      await this.flusher.sweep({ isUrgent: true, signal: this.#stop.signal });
      await this.flusher.uploadIndex();
    }
    const unflushed = selected.filter(({ indexed }) => !indexed).length;
    if (unflushed > 0) throw new Unavailable(`${unflushed} chunks could not be flushed`);
    this.#stop.signal.throwIfAborted();
    // A checkpoint is needed even if nothing was selected, because chunks indexed since the last
    // one are still in the WAL.
    await this.#checkpoint();
  }

  /** Has the tenants' lines that are stored by now removed from the parts, in the background. */
  async purgeStoredLines(tenants: Iterable<Tenant>): Promise<void> {
    const { parts, lines } = this.#ingester;
    for (const tenant of tenants) parts.purge(tenant);
    // The next process goes on with it.
    if (this.#phase.name === "running" && lines.parts.length > 0) await this.#checkpoint();
  }

  /** Lets queries of a loss's time range succeed again. Returns the loss, if there was one. */
  async acceptLoss(): Promise<WalLoss | undefined> {
    if (this.#phase.name !== "running")
      throw new Unavailable(`the ingester is ${this.#phase.name}`);
    const loss = this.losses?.current;
    if (loss === undefined) return undefined;
    // This removes the damaged files, which the next start would report again.
    await this.#ingester.parts.tidy();
    await this.#checkpoint();
    await this.losses!.clear();
    this.#deps.logger.log("info", "the loss of the WAL's lines is accepted");
    return loss;
  }

  /**
   * Stops accepting pushes and shuts down. With `flush`, all chunks are stored first. It may be
   * called more than once.
   */
  stop(options: StopOptions): Promise<void> {
    this.#stopped ??= this.#shutDown(options);
    return this.#stopped;
  }

  async #shutDown({ flush, retryMs = 0 }: StopOptions): Promise<void> {
    this.#phase = { name: "stopping" };
    this.#ingester.rejectPushes("Ingester is shutting down");
    this.#stop.abort();
    const flushes = flush || this.#wal === undefined;
    const done = new AbortController();
    if (flushes) void this.#logFlushProgress(done.signal);
    await Promise.all([this.#loops, this.#ingester.indexer?.stop()]);
    try {
      if (flushes) {
        // The other replicas take over now, and leave out only the chunks that are indexed. The
        // flush retries a failure.
        if (this.flusher.sharing !== undefined) await this.flusher.uploadIndex().catch(() => {});
        await this.#flushWithRetries(retryMs);
        await this.#checkpoint();
        await this.#checkpointer?.removeGuard();
        this.hasStoredAll = true;
      } else if (await this.flusher.uploadIndex()) {
        await this.#tryCheckpoint();
      }
    } finally {
      done.abort();
      await this.#diskMonitor?.idle;
      await this.#checkpointer?.idle;
      await this.#wal?.close();
      this.#phase = { name: "stopped" };
    }
  }

  async #logFlushProgress(done: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    while (!done.aborted) {
      const chunks = this.#countUnstoredChunks();
      if (chunks > 0) logger.log("info", "flushing before the stop", { chunks_left: chunks });
      await clock.sleep(PROGRESS_PERIOD_MS, done);
    }
  }

  #countUnstoredChunks(): number {
    return this.#ingester.listUnindexedChunks().length;
  }

  async #flushWithRetries(retryMs: number): Promise<void> {
    const { clock, logger } = this.#deps;
    const deadlineMs = clock.ticksMs() + retryMs;
    for (;;) {
      try {
        return await this.flusher.sweep({ force: true });
      } catch (error) {
        if (clock.ticksMs() + FLUSH_RETRY_MS > deadlineMs) {
          const outcome =
            this.#wal === undefined
              ? "are lost, because the WAL is disabled"
              : "stay in the WAL: keep its directory for the next start";
          logger.log("error", `the lines that could not be flushed ${outcome}`, {
            chunks: this.#countUnstoredChunks(),
          });
          throw error;
        }
        await clock.sleep(FLUSH_RETRY_MS);
      }
    }
  }

  async #openWal(disk: WalDisk): Promise<void> {
    const { clock, logger, meter, settings } = this.#deps;
    const { sync } = settings.wal;
    const recorded = this.#identity?.value;
    const onDiskFull = () => void this.#diskMonitor?.freeSpace();
    this.#wal = await WalWriter.open(disk, {
      sync,
      clock,
      logger,
      meter,
      onDiskFull,
      lastSegment: Math.max(recorded?.lastSegment ?? -1, recorded?.checkpoint?.index ?? -1),
      onSegmentUsed: async (lastSegment) => {
        await Promise.all([this.#checkpointer!.addGuard(), this.losses?.noteSegment(lastSegment)]);
      },
      recordsAcknowledged: this.losses !== undefined,
    });
    const { losses } = this;
    this.#ingester.useWal({
      wal: this.#wal,
      checkpoint: () => this.#tryCheckpoint(),
      ...(losses && { cover: losses.cover.bind(losses) }),
    });
    this.#diskMonitor = new WalDiskMonitor({
      threshold: settings.wal.diskFullThreshold,
      clock,
      logger,
      isAllStored: () => this.#countUnstoredChunks() === 0,
      parts: this.#ingester.parts,
      flusher: this.flusher,
      disk,
      wal: this.#wal,
      checkpoint: () => this.#checkpoint(),
    });
  }

  async #replay(recovery: Recovery, disk: WalDisk): Promise<void> {
    const { logger, meter, clock } = this.#deps;
    const startMs = clock.ticksMs();
    meter.gauge("loki_ingester_wal_replay_active", 1);
    this.#phase = { name: "replaying", done: 0, total: 0 };
    const report = await recovery.run(disk, {
      expected: this.#identity?.value,
      onDamage: ({ segment, offset, kind, what }) =>
        logger.log("warn", "damage in the WAL", { segment, offset, kind, what }),
      onProgress: (done, total) => {
        this.#phase = { name: "replaying", done, total };
      },
    });
    const { corrupt, torn, holes, segments, records, bytes } = report;
    this.wasWalDamaged ||= corrupt > 0 || holes > 0;
    const { entries, duplicateGroups, orphanedGroups } = recovery.counts;
    const tookMs = clock.ticksMs() - startMs;
    recordReplayMetrics(meter, this.#ingester.instances(), {
      entries,
      duplicateGroups,
      bytes,
      corrupt: corrupt + holes,
      tookMs,
    });
    if (report.records === 0 && report.damage.length === 0) return;
    logger.log("info", "WAL replayed", {
      segments,
      records,
      entries,
      known: duplicateGroups,
      unknown: orphanedGroups,
      corrupt,
      torn,
      holes,
    });
  }

  /** The periodic sweep. It also catches up on what an outage of the store has left undone. */
  async #sweep(): Promise<void> {
    const ingester = this.#ingester;
    const isBehind = ingester.backlogBytes > BEHIND_FRACTION * ingester.memory.holder.maxBytes;
    const uploadIndex = isBehind || this.#storeHealth.hasFailedUpload;
    const { signal } = this.#stop;
    await this.flusher.sweep({ uploadIndex, isUrgent: uploadIndex, awaitsSegments: true, signal });
    // Another replica may have stored the chunks that failed here.
    if (this.#storeHealth.hasFailedUpload && !this.#hasChunksToStore())
      this.#storeHealth.forgetFailedUploads();
  }

  #hasChunksToStore(): boolean {
    return this.#ingester.listUnindexedChunks().some(({ closed }) => closed);
  }

  /** Watches the store, and the memory and disk space of the lines that wait for it. */
  async #checkBacklog(): Promise<void> {
    const ingester = this.#ingester;
    this.#storeHealth.check();
    const { meter } = this.#deps;
    ingester.memory.measure();
    ingester.memory.relieve();
    const backlogBytes = ingester.measureBacklog();
    meter.gauge("lokits_ingester_spill_files_bytes", ingester.parts.fileBytes);
    const isStoreDown = this.#storeHealth.outageMs > 0;
    ingester.backlog.update(backlogBytes, { isStoreDown });
    const isNearlyFull = (await this.#diskMonitor?.isNearlyFull()) ?? false;
    this.#needsSpace = isNearlyFull || this.#wal?.failing === true;
    const isBehind = backlogBytes > ingester.memory.holder.maxBytes;
    ingester.isDiskFull = isNearlyFull && (isStoreDown || isBehind);
    if (this.#needsSpace) await ingester.indexer?.leaveDisk(this.#disk!);
  }

  async #tidyParts(): Promise<void> {
    const { parts, indexer } = this.#ingester;
    // Rewriting is much faster than indexing, and queries read the text of a part in between. An
    // indexer that is behind is not awaited again, or the stored rows would fill the disk.
    const timeout = { clock: this.#deps.clock, ms: MAX_REWRITE_PAUSE_MS };
    let keepsUp = indexer !== undefined;
    const onRewritten = async () => {
      if (!keepsUp) return;
      const updated = indexer!.update().then(() => true);
      keepsUp = (await waitAtMost(timeout, updated)) ?? false;
    };
    await parts.tidy({ needsSpace: this.#needsSpace, signal: this.#stop.signal, onRewritten });
    if (parts.hasRetiredListedParts && !this.#stop.signal.aborted) await this.#tryCheckpoint();
  }

  /** A buffer that fills is sealed without this, and then has had a checkpoint lately. */
  async #checkpointIfIdle(): Promise<void> {
    const { lines } = this.#ingester;
    const isIdle = lines.buffer.number === this.#bufferAtLastPeriod;
    if (isIdle) await this.#ingester.seal();
    if (isIdle) lines.dropSpareBuffer();
    this.#bufferAtLastPeriod = lines.buffer.number;
  }

  async #tryCheckpoint(): Promise<void> {
    const { logger } = this.#deps;
    await this.#checkpoint().catch((error) =>
      logger.log("warn", "checkpoint failed, will retry with the next one", { err: error }),
    );
  }

  async #checkpoint(): Promise<void> {
    if (this.#wal !== undefined) await this.#checkpointer!.run(this.#wal);
  }

  async #runPeriodically(periodMs: number, work: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#deps;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      await clock.sleep(periodMs, signal);
      if (signal.aborted) return;
      // The next run retries. Nothing is released until then.
      await work().catch((error) =>
        logger.log("error", "ingester task failed", { err: String(error) }),
      );
    }
  }
}

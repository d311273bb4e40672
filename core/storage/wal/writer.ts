/**
 * Writes the WAL with group commit. Records that arrive during a write and sync form the next
 * batch, so under load many pushes share one sync. All calls in a batch resolve or reject together.
 * segment-writer.ts describes what a failure leaves on disk.
 */
import { assert, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { framedSizeMax } from "./frame.ts";
import { parseCheckpoint, parseSegmentNames, RECORD_SIZE_MAX } from "./layout.ts";
import { removeOrWarn, removeThrough } from "./remove.ts";
import { type RecordGroup, type SegmentOptions, SegmentWriter } from "./segment-writer.ts";

export interface WalOptions extends SegmentOptions {
  /**
   * When log() resolves: "commit" after the sync that covers the record, the others after its write.
   * "interval" syncs every `syncIntervalMs`, "never" only when a segment is finished.
   */
  readonly sync: "commit" | "interval" | "never";
  readonly syncIntervalMs?: number;
  readonly clock: Clock;
}

const SYNC_INTERVAL_MS = 1000;

/** One call of log(). */
interface PendingWrite extends RecordGroup {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class WalWriter {
  readonly #disk: WalDisk;
  readonly #options: WalOptions;
  readonly #logger: Logger;
  readonly #segments: SegmentWriter;
  #pending: PendingWrite[] = [];
  /** The tail of the job queue, which serializes access to the segment. */
  #jobs: Promise<void> = Promise.resolve();
  #closed = false;
  readonly #closing = new AbortController();
  #batchScheduled = false;
  #syncScheduled = false;
  #pendingProbe: Promise<void> | undefined;

  /**
   * Continues after the last segment; the first log() creates the next. Opening writes nothing, so
   * a server can start on a full disk. Partial checkpoints are removed.
   */
  static async open(disk: WalDisk, options: WalOptions): Promise<WalWriter> {
    const names = await disk.list("");
    let next = (parseSegmentNames(names).at(-1)?.index ?? -1) + 1;
    const logger = options.logger ?? NOOP_LOGGER;
    for (const name of names) {
      const checkpoint = parseCheckpoint(name);
      if (checkpoint === undefined) continue;
      if (checkpoint.partial) await removeOrWarn(disk, name, logger);
      else next = Math.max(next, checkpoint.index + 1);
    }
    return new WalWriter(disk, options, next);
  }

  private constructor(disk: WalDisk, options: WalOptions, next: number) {
    this.#disk = disk;
    this.#options = options;
    this.#logger = options.logger ?? NOOP_LOGGER;
    this.#segments = new SegmentWriter(disk, options, next);
  }

  /**
   * Logs a group of records, in call order. Resolves when they are as durable as configured; their
   * bytes must not change until then. Rejects with Unavailable on failure, although a replay may
   * still find them.
   */
  async log(records: Uint8Array | readonly Uint8Array[]): Promise<void> {
    if (this.#closed) throw new Unavailable("wal is stopped");
    const list = records instanceof Uint8Array ? [records] : records;
    if (list.length === 0) return;
    let size = 0;
    for (const record of list) {
      if (record.length > RECORD_SIZE_MAX) throw createSizeError(record.length);
      size += framedSizeMax(record.length);
    }
    await new Promise<void>((resolve, reject) => {
      this.#pending.push({ records: list, size, resolve, reject });
      this.#scheduleBatch();
    });
  }

  /** Whether the last write failed. */
  get failing(): boolean {
    return this.#segments.failing;
  }

  /**
   * Tests whether the WAL is writable again by writing a page of padding. Concurrent callers share
   * one probe. Rejects like log().
   */
  tryAgain(): Promise<void> {
    this.#pendingProbe ??= this.#enqueue(() => this.#probe()).finally(() => {
      this.#pendingProbe = undefined;
    });
    return this.#pendingProbe;
  }

  async #probe(): Promise<void> {
    if (this.#closed) throw new Unavailable("wal is stopped");
    // An earlier queued write may already have succeeded.
    if (this.failing) await this.#segments.writeProbe();
  }

  /** Finishes the segment, begins a new one, and gives the index of the finished one, which is synced. */
  roll(): Promise<number> {
    if (this.#closed) return Promise.reject(new Unavailable("wal is stopped"));
    return this.#enqueue(() => this.#segments.roll());
  }

  /**
   * Removes the segments up to `through` and the checkpoints before it. `checkpoint.<through>` must
   * be complete. Files that cannot be removed are logged and left for the next call.
   */
  async truncate(through: number): Promise<void> {
    assert(
      through < this.#segments.index,
      `truncation to ${through} reaches the segment being written`,
    );
    await removeThrough(this.#disk, through, this.#logger);
  }

  /**
   * Removes the whole WAL if `canRemove` allows it, and returns whether it did. The callback runs
   * while no write is in progress; records logged afterwards are kept.
   */
  clear(canRemove: () => boolean): Promise<boolean> {
    return this.#enqueue(async () => {
      // After close, another process may own the folder.
      if (this.#closed || !canRemove()) return false;
      await this.#segments.drop();
      await removeThrough(this.#disk, Number.POSITIVE_INFINITY, this.#logger);
      return true;
    });
  }

  /** Waits for what was logged before, then syncs and closes the segment. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort();
    await this.#enqueue(async () => {
      while (this.#pending.length > 0) await this.#writeBatch();
      await this.#segments.finish();
    });
  }

  /** Runs a job after all earlier ones, even if they failed. */
  #enqueue<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#jobs.then(job);
    this.#jobs = result.then(
      () => {},
      () => {},
    );
    return result;
  }

  #scheduleBatch(): void {
    if (this.#batchScheduled || this.#pending.length === 0) return;
    this.#batchScheduled = true;
    this.#enqueue(() => {
      this.#batchScheduled = false;
      return this.#writeBatch();
    });
  }

  async #writeBatch(): Promise<void> {
    const batch = this.#takeBatch();
    if (batch.length === 0) return;
    // Records that did not fit are queued behind any waiting roll.
    this.#scheduleBatch();
    const { sync } = this.#options;
    try {
      await this.#segments.write(batch, { isSynced: sync === "commit" });
    } catch (error) {
      for (const { reject } of batch) reject(error);
      return;
    }
    if (sync === "interval") this.#scheduleSync();
    for (const { resolve } of batch) resolve();
  }

  #takeBatch(): PendingWrite[] {
    const sizeMax = this.#segments.batchSizeMax;
    let size = 0;
    let count = 0;
    for (const { size: more } of this.#pending) {
      if (count > 0 && size + more > sizeMax) break;
      size += more;
      count++;
    }
    return this.#pending.splice(0, count);
  }

  #scheduleSync(): void {
    if (this.#syncScheduled) return;
    this.#syncScheduled = true;
    const { clock, syncIntervalMs } = this.#options;
    void clock
      .sleep(syncIntervalMs ?? SYNC_INTERVAL_MS, this.#closing.signal)
      .then(() => this.#enqueue(() => this.#runScheduledSync()));
  }

  async #runScheduledSync(): Promise<void> {
    this.#syncScheduled = false;
    await this.#segments.syncIfDirty();
  }
}

function createSizeError(size: number): LimitExceeded {
  return new LimitExceeded(
    "wal_record_size",
    `wal record is ${size} bytes, ${RECORD_SIZE_MAX} are allowed`,
  );
}

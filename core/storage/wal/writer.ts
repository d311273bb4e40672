/**
 * Writes the write-ahead log (WAL) with group commit. Records that arrive during a write and sync
 * form the next batch, so under load many pushes share one sync. All calls in a batch resolve or
 * reject together. `WalWriter` queues and batches the records, and `SegmentWriter` writes the
 * files.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { assert, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import type { AppendOptions, WalDisk, WalFile } from "../../ports/wal-disk.ts";
import { AcknowledgedFile, parseAcknowledgedName } from "./acknowledged.ts";
import { CommitDelay } from "./commit-delay.ts";
import { frameRecord, maxFramedSize, padPage } from "./frame.ts";
import {
  MAX_RECORD_SIZE,
  PAGE_SIZE,
  parseCheckpoint,
  parseSegmentNames,
  SEGMENT_SIZE,
  segmentName,
} from "./layout.ts";
import { PushGatherer } from "./push-gatherer.ts";

export interface WalOptions extends SegmentOptions {
  /**
   * When records are synced to disk:
   * - "commit": before log() resolves.
   * - "interval": every `syncIntervalMs`. log() resolves after the write.
   * - "never": only when a segment is finished. log() resolves after the write.
   */
  readonly sync: "commit" | "interval" | "never";
  readonly syncIntervalMs?: number;
  readonly clock: Clock;
  /** The last segment that got records. If it is lost, the gap stays until the next checkpoint. */
  readonly lastSegment?: number | undefined;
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
  readonly #commitDelay: CommitDelay | undefined;
  readonly #gatherer: PushGatherer | undefined;
  #pending: PendingWrite[] = [];
  /** The tail of the job queue, which serializes access to the segment. */
  #jobs: Promise<void> = Promise.resolve();
  #closed = false;
  readonly #closing = new AbortController();
  #batchScheduled = false;
  /** While a roll waits, the pending records belong behind it. */
  #waitingRolls = 0;
  #syncScheduled = false;
  #pendingProbe: Promise<void> | undefined;

  /**
   * Opens the log to continue after its last segment (numbered file), and removes partial
   * checkpoints. The next segment is not created until it is needed, so a server can start on a
   * full disk.
   */
  static async open(disk: WalDisk, options: WalOptions): Promise<WalWriter> {
    const names = await disk.list("");
    let nextIndex =
      Math.max(parseSegmentNames(names).at(-1)?.index ?? -1, options.lastSegment ?? -1) + 1;
    const logger = options.logger ?? NOOP_LOGGER;
    for (const name of names) {
      const checkpoint = parseCheckpoint(name);
      if (checkpoint === undefined) continue;
      if (checkpoint.partial) await removeOrWarn(disk, name, logger);
      else nextIndex = Math.max(nextIndex, checkpoint.index + 1);
    }
    return new WalWriter(disk, options, nextIndex);
  }

  private constructor(disk: WalDisk, options: WalOptions, nextIndex: number) {
    this.#disk = disk;
    this.#options = options;
    this.#logger = options.logger ?? NOOP_LOGGER;
    const syncsEveryWrite = options.sync === "commit";
    this.#segments = new SegmentWriter(disk, { ...options, syncsEveryWrite }, nextIndex);
    if (!syncsEveryWrite) return;
    const delay = (this.#commitDelay = new CommitDelay(options.clock));
    this.#gatherer = new PushGatherer(options.clock, (pushes) => (delay.gatheredPushes = pushes));
  }

  /** Returns a promise if a push of this size should wait for others before it is decoded. */
  gather(bytes: number): Promise<void> | undefined {
    return this.#gatherer?.gather(bytes);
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
      if (record.length > MAX_RECORD_SIZE) throw createSizeError(record.length);
      size += maxFramedSize(record.length);
    }
    await new Promise<void>((resolve, reject) => {
      this.#pending.push({ records: list, size, resolve, reject });
      this.#commitDelay?.afterQueueGrew(this.#pending);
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
  probeDisk(): Promise<void> {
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

  /**
   * Syncs and closes the current segment and starts a new one. Returns the index of the closed
   * segment, which ends with the records that were logged before this call.
   */
  roll(): Promise<number> {
    if (this.#closed) return Promise.reject(new Unavailable("wal is stopped"));
    const earlier = this.#pending.splice(0);
    this.#waitingRolls++;
    this.#commitDelay?.endWait();
    return this.#enqueue(async () => {
      try {
        while (earlier.length > 0) await this.#writeBatch(earlier);
        return await this.#segments.roll();
      } finally {
        this.#waitingRolls--;
        this.#scheduleBatch();
      }
    });
  }

  /**
   * Removes the segments up to and including `through`, and the checkpoints with a lower index.
   * `checkpoint.<through>` must be complete. Files that cannot be removed are logged and left for
   * the next call.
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
    this.#enqueue(async () => {
      const delay = this.#commitDelay?.beforeWrite(this.#pending);
      if (delay !== undefined) await delay;
      this.#batchScheduled = false;
      if (this.#waitingRolls === 0) await this.#writeBatch();
    });
  }

  async #writeBatch(queue = this.#pending): Promise<void> {
    const batch = this.#takeBatch(queue);
    if (batch.length === 0) return;
    // Records that did not fit get a new job at the end of the queue, so they cannot starve others.
    this.#scheduleBatch();
    const { sync } = this.#options;
    try {
      await this.#segments.write(batch, { shouldSync: sync === "commit" });
    } catch (error) {
      for (const { reject } of batch) reject(error);
      return;
    }
    this.#commitDelay?.afterWrite(batch.length + this.#pending.length);
    if (sync === "interval") this.#scheduleSync();
    for (const { resolve } of batch) resolve();
  }

  #takeBatch(queue: PendingWrite[]): PendingWrite[] {
    const maxSize = this.#segments.maxBatchSize;
    let size = 0;
    let count = 0;
    for (const { size: writeSize } of queue) {
      if (count > 0 && size + writeSize > maxSize) break;
      size += writeSize;
      count++;
    }
    return queue.splice(0, count);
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
    `wal record is ${size} bytes, ${MAX_RECORD_SIZE} are allowed`,
  );
}

// SegmentWriter writes and syncs the active segment. WalWriter serializes all calls to it.
//
// After a failed write or sync, the segment's contents are unknown. It is abandoned and the next
// batch starts a new one, so a torn, unacknowledged batch never precedes acknowledged data in a
// segment.

interface SegmentOptions {
  readonly segmentSize?: number;
  /** Called when a write fails because the disk is full. */
  readonly onDiskFull?: () => void;
  /** Called before the first records of a segment are acknowledged. It must not reject. */
  readonly onSegmentUsed?: (index: number) => Promise<void> | undefined;
  /** Records beside each segment how much of it was acknowledged. */
  readonly recordsAcknowledged?: boolean;
  readonly logger?: Logger;
  readonly meter?: Meter;
}

/** Most bytes of records that are framed and written at once. */
const MAX_BATCH_SIZE = 8 * 1024 * 1024;

/** A buffer that grew beyond this size is discarded. */
const MAX_RETAINED_BUFFER = 2 * MAX_BATCH_SIZE;

/** Records that are written together. */
interface RecordGroup {
  readonly records: readonly Uint8Array[];
  /** An upper bound on their framed size. */
  readonly size: number;
}

interface Segment {
  readonly index: number;
  readonly file: WalFile;
  /** Created with the first write of records. */
  acknowledgedFile?: AcknowledgedFile;
  offset: number;
  /** Whether it holds anything that was acknowledged. */
  acknowledged: boolean;
  /** Whether it holds bytes that no sync has covered. */
  dirty: boolean;
}

class SegmentWriter {
  /** The batch size limit, which only the records of a single call may exceed. */
  readonly maxBatchSize: number;
  readonly #disk: WalDisk;
  readonly #options: SegmentOptions & AppendOptions;
  readonly #logger: Logger;
  readonly #meter: Meter;
  readonly #segmentSize: number;
  #buffer = new ByteWriter(64 * 1024);
  #segment: Segment | undefined;
  /** Index of the next segment to be made. */
  #nextIndex: number;
  #failing = false;

  constructor(disk: WalDisk, options: SegmentOptions & AppendOptions, nextIndex: number) {
    this.#disk = disk;
    this.#options = options;
    this.#logger = options.logger ?? NOOP_LOGGER;
    this.#meter = options.meter ?? NOOP_METER;
    this.#segmentSize = options.segmentSize ?? SEGMENT_SIZE;
    this.maxBatchSize = Math.min(MAX_BATCH_SIZE, this.#segmentSize);
    this.#nextIndex = nextIndex;
  }

  /** Whether the last write failed. */
  get failing(): boolean {
    return this.#failing;
  }

  /** The index of the segment for the next write, unless it is full. */
  get index(): number {
    return this.#segment?.index ?? this.#nextIndex;
  }

  /**
   * Writes a batch, and syncs it if `shouldSync` is set. The caller may acknowledge the batch once
   * this resolves. Rejects with Unavailable.
   */
  async write(
    batch: readonly RecordGroup[],
    { shouldSync }: { shouldSync: boolean },
  ): Promise<void> {
    try {
      const segment = await this.#append(batch);
      if (shouldSync) await this.#sync(segment);
      if (!segment.acknowledged) await this.#options.onSegmentUsed?.(segment.index);
      segment.acknowledged = true;
      await segment.acknowledgedFile?.add(segment.offset, countRecords(batch));
    } catch (cause) {
      throw await this.#abandon(cause);
    }
    this.#updateHealth(undefined);
  }

  /** Writes a page of padding to test the disk. Rejects with Unavailable. */
  async writeProbe(): Promise<void> {
    try {
      const segment = this.#segment ?? (await this.#openSegment());
      this.#buffer.reset();
      segment.offset = padPage(this.#buffer, segment.offset) + PAGE_SIZE;
      this.#buffer.zeros(PAGE_SIZE);
      await segment.file.write(this.#buffer.view());
      await this.#sync(segment);
    } catch (cause) {
      throw await this.#abandon(cause);
    }
    this.#updateHealth(undefined);
  }

  /** Syncs unsynced bytes. No caller waits for this, so a failure only sets `failing`. */
  async syncIfDirty(): Promise<void> {
    const segment = this.#segment;
    if (segment === undefined || !segment.dirty) return;
    try {
      await this.#sync(segment);
    } catch (cause) {
      await this.#abandon(cause);
    }
  }

  /** Finishes the segment, begins a new one, and gives the index of the finished one. */
  async roll(): Promise<number> {
    // If no segment is open, create one just to finish it. The next checkpoint is named after the
    // returned index, so every roll must return a new one.
    const { index } = this.#segment ?? (await this.#openSegment());
    await this.finish();
    await this.#openSegment();
    return index;
  }

  /** Closes a segment that is about to be removed. */
  async drop(): Promise<void> {
    const segment = this.#segment;
    this.#segment = undefined;
    await segment?.acknowledgedFile?.close();
    await segment?.file.close().catch(() => {});
  }

  async #append(batch: readonly RecordGroup[]): Promise<Segment> {
    const size = batch.reduce((sum, records) => sum + records.size, 0);
    const current = this.#segment;
    if (current !== undefined && current.offset > 0 && current.offset + size > this.#segmentSize) {
      // A failure here abandons the old segment; this batch still goes to a new one.
      await this.finish().catch(() => {});
    }
    const segment = this.#segment ?? (await this.#openSegment());
    if (this.#options.recordsAcknowledged)
      segment.acknowledgedFile ??= await AcknowledgedFile.create(this.#disk, segment.index);
    const buffer = this.#buffer;
    buffer.reset();
    for (const { records } of batch) {
      for (const record of records) segment.offset = frameRecord(buffer, segment.offset, record);
    }
    segment.dirty = true;
    await segment.file.write(buffer.view());
    this.#meter.count("loki_ingester_wal_records_logged_total", countRecords(batch));
    this.#meter.count("loki_ingester_wal_logged_bytes_total", buffer.size);
    if (buffer.size > MAX_RETAINED_BUFFER) this.#buffer = new ByteWriter(64 * 1024);
    return segment;
  }

  async #sync(segment: Segment): Promise<void> {
    await segment.file.sync();
    segment.dirty = false;
  }

  async #openSegment(): Promise<Segment> {
    const index = this.#nextIndex;
    const file = await this.#disk.append(segmentName(index), this.#options);
    this.#nextIndex = index + 1;
    this.#segment = { index, file, offset: 0, acknowledged: false, dirty: false };
    return this.#segment;
  }

  /** Fills the last page, syncs and closes. */
  async finish(): Promise<void> {
    const segment = this.#segment;
    if (segment === undefined) return;
    this.#buffer.reset();
    padPage(this.#buffer, segment.offset);
    try {
      if (this.#buffer.size > 0) await segment.file.write(this.#buffer.view());
      await this.#sync(segment);
    } catch (cause) {
      throw await this.#abandon(cause);
    }
    this.#segment = undefined;
    await segment.acknowledgedFile?.close();
    await segment.file.close();
  }

  /** Abandons a segment after a failed write or sync. The next batch starts another. */
  async #abandon(cause: unknown): Promise<Unavailable> {
    const segment = this.#segment;
    const name = segmentName(this.index);
    this.#segment = undefined;
    const error =
      cause instanceof Unavailable
        ? cause
        : new Unavailable(`wal segment ${name} cannot be written`, { cause });
    this.#updateHealth(error);
    if (isDiskFull(cause)) {
      this.#meter.count("loki_ingester_wal_disk_full_failures_total", 1);
      this.#options.onDiskFull?.();
    }
    if (segment === undefined) return error;
    // Makes a last attempt to sync records that were acknowledged without a sync.
    if (segment.acknowledged && segment.dirty) await segment.file.sync().catch(() => {});
    await segment.acknowledgedFile?.close();
    await segment.file.close().catch(() => {});
    if (!segment.acknowledged) await this.#removeFailedSegment(segment.index);
    return error;
  }

  /** Logs only the transitions between failing and healthy. */
  #updateHealth(error: Unavailable | undefined): void {
    const failing = error !== undefined;
    if (failing === this.#failing) return;
    this.#failing = failing;
    if (failing) this.#logger.log("error", "wal cannot be written", { err: error.message });
    else this.#logger.log("info", "wal can be written again");
  }

  /**
   * Removes a segment that holds only failed writes. On a full disk, each retry would otherwise
   * leave one.
   */
  async #removeFailedSegment(index: number): Promise<void> {
    try {
      await this.#disk.remove(segmentName(index));
      this.#nextIndex = index;
    } catch {
      // The segment remains, and replay reports its partial record as torn. Its index is not
      // reused.
    }
  }
}

function countRecords(batch: readonly RecordGroup[]): number {
  return batch.reduce((sum, { records }) => sum + records.length, 0);
}

/** The system's error code appears in the message. */
function isDiskFull(cause: unknown): boolean {
  return cause instanceof Error && /ENOSPC|EDQUOT|no space left/i.test(cause.message);
}

// Removes WAL files. A failure is logged, and the file is left for the next attempt.

/** Removes the segments up to and including `through`, and the checkpoints with a lower index. */
async function removeThrough(disk: WalDisk, through: number, logger: Logger): Promise<void> {
  const names = await disk.list("");
  // In order, so that a crash midway leaves segments without a gap.
  for (const { name, index } of parseSegmentNames(names)) {
    if (index <= through) await removeOrWarn(disk, name, logger);
  }
  for (const name of names) {
    const checkpoint = parseCheckpoint(name);
    if (checkpoint !== undefined && checkpoint.index < through)
      await removeOrWarn(disk, name, logger);
    const index = parseAcknowledgedName(name);
    if (index !== undefined && index <= through) await removeOrWarn(disk, name, logger);
  }
}

async function removeOrWarn(disk: WalDisk, name: string, logger: Logger): Promise<void> {
  try {
    await disk.remove(name);
  } catch (error) {
    logger.log("warn", "wal file cannot be removed", { name, err: String(error) });
  }
}

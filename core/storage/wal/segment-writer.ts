/**
 * Writes and syncs the active WAL segment. The caller (writer.ts) serializes all calls.
 *
 * After a failed write or sync, the segment's contents are unknown. It is abandoned and the next
 * batch starts a new one, so a torn, unacknowledged batch never precedes acknowledged data in a
 * segment.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Unavailable } from "../../model/errors.ts";
import { type Logger, NOOP_LOGGER } from "../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import type { WalDisk, WalFile } from "../../ports/wal-disk.ts";
import { frameRecord, padPage } from "./frame.ts";
import { PAGE_SIZE, SEGMENT_SIZE, segmentName } from "./layout.ts";

export interface SegmentOptions {
  readonly segmentSize?: number;
  /** Called when a write fails because the disk is full. */
  readonly full?: () => void;
  readonly logger?: Logger;
  readonly meter?: Meter;
}

/** Most bytes of records that are framed and written at once. */
const BATCH_SIZE_MAX = 8 * 1024 * 1024;

/** A buffer that grew beyond this size is discarded. */
const RETAINED_BUFFER_MAX = 2 * BATCH_SIZE_MAX;

/** Records that are written together. */
export interface RecordGroup {
  readonly records: readonly Uint8Array[];
  /** An upper bound on their framed size. */
  readonly size: number;
}

interface Segment {
  readonly index: number;
  readonly file: WalFile;
  offset: number;
  /** Whether it holds anything that was acknowledged. */
  acknowledged: boolean;
  /** Whether it holds bytes that no sync has covered. */
  dirty: boolean;
}

export class SegmentWriter {
  /** The batch size limit, which only the records of a single call may exceed. */
  readonly batchSizeMax: number;
  readonly #disk: WalDisk;
  readonly #options: SegmentOptions;
  readonly #logger: Logger;
  readonly #meter: Meter;
  readonly #segmentSize: number;
  #buffer = new ByteWriter(64 * 1024);
  #segment: Segment | undefined;
  /** Index of the next segment to be made. */
  #nextIndex: number;
  #failing = false;

  constructor(disk: WalDisk, options: SegmentOptions, next: number) {
    this.#disk = disk;
    this.#options = options;
    this.#logger = options.logger ?? NOOP_LOGGER;
    this.#meter = options.meter ?? NOOP_METER;
    this.#segmentSize = options.segmentSize ?? SEGMENT_SIZE;
    this.batchSizeMax = Math.min(BATCH_SIZE_MAX, this.#segmentSize);
    this.#nextIndex = next;
  }

  /** Whether the last write failed. */
  get failing(): boolean {
    return this.#failing;
  }

  /** The index of the segment for the next write, unless it is full. */
  get index(): number {
    return this.#segment?.index ?? this.#nextIndex;
  }

  /** The batch may be acknowledged when this resolves. Rejects with Unavailable. */
  async write(batch: readonly RecordGroup[], { isSynced }: { isSynced: boolean }): Promise<void> {
    try {
      const segment = await this.#append(batch);
      if (isSynced) await this.#sync(segment);
      segment.acknowledged = true;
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
    // A checkpoint is named after this index, so it must be one that no checkpoint has yet.
    const { index } = this.#segment ?? (await this.#openSegment());
    await this.finish();
    await this.#openSegment();
    return index;
  }

  /** Closes a segment that is about to be removed. */
  async drop(): Promise<void> {
    const segment = this.#segment;
    this.#segment = undefined;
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
    const buffer = this.#buffer;
    buffer.reset();
    for (const { records } of batch) {
      for (const record of records) segment.offset = frameRecord(buffer, segment.offset, record);
    }
    segment.dirty = true;
    await segment.file.write(buffer.view());
    const count = batch.reduce((sum, { records }) => sum + records.length, 0);
    this.#meter.count("loki_ingester_wal_records_logged_total", count);
    this.#meter.count("loki_ingester_wal_logged_bytes_total", buffer.size);
    if (buffer.size > RETAINED_BUFFER_MAX) this.#buffer = new ByteWriter(64 * 1024);
    return segment;
  }

  async #sync(segment: Segment): Promise<void> {
    await segment.file.sync();
    segment.dirty = false;
  }

  async #openSegment(): Promise<Segment> {
    const index = this.#nextIndex;
    const file = await this.#disk.append(segmentName(index));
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
      this.#options.full?.();
    }
    if (segment === undefined) return error;
    // Makes a last attempt to sync records that were acknowledged without a sync.
    if (segment.acknowledged && segment.dirty) await segment.file.sync().catch(() => {});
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
      // It stays and is read as torn; the next segment has the next index.
    }
  }
}

/** The system's error code appears in the message. */
function isDiskFull(cause: unknown): boolean {
  return cause instanceof Error && /ENOSPC|EDQUOT|no space left/i.test(cause.message);
}

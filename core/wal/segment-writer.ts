/**
 * The segment that the log is written to. Its caller (writer.ts) does one thing at a time.
 *
 * When a write or a sync fails nobody knows what of it is on the disk. The segment is left as it is,
 * and the next batch begins a new one: what a reader finds of the failed batch was never
 * acknowledged, and its torn end does not stand before anything that is.
 */
import { ByteWriter } from "../bytes/writer.ts";
import { Unavailable } from "../model/errors.ts";
import { type Journal, SILENT } from "../ports/journal.ts";
import type { LogDisk, LogFile } from "../ports/log-disk.ts";
import { type Meter, UNMETERED } from "../ports/meter.ts";
import { frameRecord, padPage } from "./frame.ts";
import { PAGE_SIZE, SEGMENT_SIZE, segmentName } from "./layout.ts";

export interface SegmentOptions {
  readonly segmentSize?: number;
  /** Called when a write found no room on the disk. */
  readonly full?: () => void;
  readonly journal?: Journal;
  readonly meter?: Meter;
}

/** Most bytes of records that are framed and written at once. */
const BATCH_SIZE_MAX = 8 * 1024 * 1024;

/** A buffer that a large record blew up beyond this is not kept. */
const BUFFER_KEPT_MAX = 2 * BATCH_SIZE_MAX;

/** Records that belong together. */
export interface Records {
  readonly records: readonly Uint8Array[];
  /** Bytes that they take of a segment, at most. */
  readonly size: number;
}

interface Segment {
  readonly index: number;
  readonly file: LogFile;
  offset: number;
  /** Whether it holds anything that was acknowledged. */
  acknowledged: boolean;
  /** Whether it holds bytes that no sync has covered. */
  dirty: boolean;
}

export class SegmentWriter {
  /** Bytes that a batch may have, unless it is the records of one call. */
  readonly batchSizeMax: number;
  readonly #disk: LogDisk;
  readonly #options: SegmentOptions;
  readonly #journal: Journal;
  readonly #meter: Meter;
  readonly #segmentSize: number;
  #buffer = new ByteWriter(64 * 1024);
  #segment: Segment | undefined;
  /** Index of the next segment to be made. */
  #next: number;
  #failing = false;

  constructor(disk: LogDisk, options: SegmentOptions, next: number) {
    this.#disk = disk;
    this.#options = options;
    this.#journal = options.journal ?? SILENT;
    this.#meter = options.meter ?? UNMETERED;
    this.#segmentSize = options.segmentSize ?? SEGMENT_SIZE;
    this.batchSizeMax = Math.min(BATCH_SIZE_MAX, this.#segmentSize);
    this.#next = next;
  }

  /** Whether the last write failed. */
  get failing(): boolean {
    return this.#failing;
  }

  /** Of the segment that the next write goes to, unless that is full. */
  get index(): number {
    return this.#segment?.index ?? this.#next;
  }

  /** The batch may be acknowledged when this resolves. Rejects with Unavailable. */
  async write(batch: readonly Records[], { isSynced }: { isSynced: boolean }): Promise<void> {
    try {
      const segment = await this.#append(batch);
      if (isSynced) await this.#sync(segment);
      segment.acknowledged = true;
    } catch (cause) {
      throw await this.#abandon(cause);
    }
    this.#tellFailing(undefined);
  }

  /** Writes a page of nothing, to see whether that works. Rejects with Unavailable. */
  async writeNothing(): Promise<void> {
    try {
      const segment = this.#segment ?? (await this.#begin());
      this.#buffer.reset();
      segment.offset = padPage(this.#buffer, segment.offset) + PAGE_SIZE;
      this.#buffer.zeros(PAGE_SIZE);
      await segment.file.write(this.#buffer.view());
      await this.#sync(segment);
    } catch (cause) {
      throw await this.#abandon(cause);
    }
    this.#tellFailing(undefined);
  }

  /** Syncs what no sync has covered. Nobody waits for it: a failure shows in `failing`. */
  async syncRest(): Promise<void> {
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
    const { index } = this.#segment ?? (await this.#begin());
    await this.finish();
    await this.#begin();
    return index;
  }

  /** Closes a segment that is about to be removed. */
  async drop(): Promise<void> {
    const segment = this.#segment;
    this.#segment = undefined;
    await segment?.file.close().catch(() => {});
  }

  async #append(batch: readonly Records[]): Promise<Segment> {
    const size = batch.reduce((sum, records) => sum + records.size, 0);
    const current = this.#segment;
    if (current !== undefined && current.offset > 0 && current.offset + size > this.#segmentSize) {
      // Its failure is not this batch's: it leaves no segment, and the batch goes into a new one.
      await this.finish().catch(() => {});
    }
    const segment = this.#segment ?? (await this.#begin());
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
    if (buffer.size > BUFFER_KEPT_MAX) this.#buffer = new ByteWriter(64 * 1024);
    return segment;
  }

  async #sync(segment: Segment): Promise<void> {
    await segment.file.sync();
    segment.dirty = false;
  }

  async #begin(): Promise<Segment> {
    const index = this.#next;
    const file = await this.#disk.append(segmentName(index));
    this.#next = index + 1;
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

  /** Leaves a segment that could not be written or synced; the next batch begins another. */
  async #abandon(cause: unknown): Promise<Unavailable> {
    const segment = this.#segment;
    const name = segmentName(this.index);
    this.#segment = undefined;
    const error =
      cause instanceof Unavailable
        ? cause
        : new Unavailable(`wal segment ${name} cannot be written`, { cause });
    this.#tellFailing(error);
    if (isFull(cause)) {
      this.#meter.count("loki_ingester_wal_disk_full_failures_total", 1);
      this.#options.full?.();
    }
    if (segment === undefined) return error;
    // What was acknowledged without a sync gets its chance.
    if (segment.acknowledged && segment.dirty) await segment.file.sync().catch(() => {});
    await segment.file.close().catch(() => {});
    if (!segment.acknowledged) await this.#takeBack(segment.index);
    return error;
  }

  /** Tells the journal when failures begin and when they end, not of every one. */
  #tellFailing(error: Unavailable | undefined): void {
    const failing = error !== undefined;
    if (failing === this.#failing) return;
    this.#failing = failing;
    if (failing) this.#journal.log("error", "wal cannot be written", { err: error.message });
    else this.#journal.log("info", "wal can be written again");
  }

  /** Removes a segment of nothing but failed writes: on a full disk each try would leave one more. */
  async #takeBack(index: number): Promise<void> {
    try {
      await this.#disk.remove(segmentName(index));
      this.#next = index;
    } catch {
      // It stays and is read as torn; the next segment has the next index.
    }
  }
}

/** The system's name of it comes through in the message. */
function isFull(cause: unknown): boolean {
  return cause instanceof Error && /ENOSPC|EDQUOT|no space left/i.test(cause.message);
}

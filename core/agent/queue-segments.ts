/**
 * The closed segments of the queue. Only one is loaded at a time, so a long backlog uses little
 * memory.
 */
import type { Logger } from "../ports/logger.ts";
import type { WalDisk } from "../ports/wal-disk.ts";
import { segmentName } from "../storage/wal/layout.ts";
import { readSegment } from "../storage/wal/segment-reader.ts";
import { decodeRecord, type QueueRecord } from "./queue-record.ts";

interface Segment {
  readonly index: number;
  /** The sequence number of the segment's last record. */
  readonly last: number;
  readonly size: number;
  records: readonly QueueRecord[] | undefined;
}

export class QueueSegments {
  readonly #disk: WalDisk;
  readonly #logger: Logger;
  /** The oldest first. */
  readonly #segments: Segment[] = [];

  constructor(disk: WalDisk, logger: Logger) {
    this.#disk = disk;
    this.#logger = logger;
  }

  add(segment: Segment): void {
    for (const old of this.#segments) old.records = undefined;
    this.#segments.push(segment);
  }

  /** Returns the first record after `seq`. */
  async after(seq: number): Promise<QueueRecord | undefined> {
    for (const segment of [...this.#segments]) {
      if (segment.last <= seq) continue;
      if (segment.records === undefined) {
        const records = await this.read(segment.index);
        for (const other of this.#segments) other.records = undefined;
        segment.records = records;
      }
      const found = segment.records.find((record) => record.seq > seq);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /**
   * Drops the segments with no records after `seq`. Returns their total size and the index of the
   * last.
   */
  release(seq: number): { readonly size: number; readonly through: number | undefined } {
    let size = 0;
    let through = undefined as number | undefined;
    while (this.#segments[0] !== undefined && this.#segments[0].last <= seq) {
      const segment = this.#segments.shift()!;
      size += segment.size;
      through = segment.index;
    }
    return { size, through };
  }

  async read(index: number): Promise<QueueRecord[]> {
    const name = segmentName(index);
    const records: QueueRecord[] = [];
    const size = await this.#disk.size(name);
    await readSegment(
      { size, read: (offset, length) => this.#disk.read(name, offset, length) },
      {
        record: ({ bytes }) => void records.push(decodeRecord(bytes)),
        damage: (damage) =>
          this.#logger.log("warn", "a part of the queue is damaged and was skipped", {
            name,
            ...damage,
          }),
      },
    );
    return records;
  }
}

/**
 * Stores batches that one server rejected with 429 outside the queue, so that other streams can
 * proceed. Each batch is a numbered file: a queue record followed by its CRC-32C in 8 hex digits.
 */
import { crc32c } from "../lib/bytes/crc32c.ts";
import { fromUtf8 } from "../lib/bytes/text.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import { ChangeNotifier } from "../lib/concurrency/change-notifier.ts";
import type { Logger } from "../ports/logger.ts";
import type { WalDisk } from "../ports/wal-disk.ts";
import type { Batch } from "./batcher.ts";
import { decodeRecord, encodeRecord } from "./queue-record.ts";
import { decodeStreams } from "./split-batch.ts";

export interface DeferredOptions {
  readonly disk: WalDisk;
  readonly logger: Logger;
  readonly sizeMax: number;
}

export interface DeferredStream {
  readonly key: string;
  /** The number of files with lines of this stream. */
  files: number;
  /** Rejections since the server last accepted this stream. */
  rejections: number;
}

export interface DeferredFile {
  readonly streams: readonly DeferredStream[];
  readonly size: number;
  readonly entries: number;
}

/** A file counts as at least one disk block, which also bounds their number. */
const BLOCK_BYTES = 4096;
const CHECKSUM_BYTES = 8;

export class DeferredBatches {
  readonly #options: DeferredOptions;
  #lastNumber = 0;
  #hasWarned = false;
  /** By number, oldest first. */
  readonly files = new Map<number, DeferredFile>();
  readonly streams = new Map<string, DeferredStream>();
  readonly added = new ChangeNotifier();
  size = 0;

  static async open(options: DeferredOptions): Promise<DeferredBatches> {
    const deferred = new DeferredBatches(options);
    const numbers = (await options.disk.list("")).filter((name) => /^\d+$/.test(name)).map(Number);
    for (const number of numbers.sort((a, b) => a - b)) {
      deferred.#lastNumber = number;
      deferred.#index(number, await deferred.read(number));
    }
    return deferred;
  }

  private constructor(options: DeferredOptions) {
    this.#options = options;
  }

  /** Resolves when the batch is on disk, or with false if there is no space for it. */
  async add(batch: Batch): Promise<boolean> {
    try {
      if (this.size >= this.#options.sizeMax) throw new Error("they fill wal.max_size");
      await this.replace(++this.#lastNumber, batch);
    } catch (err) {
      const message = "refused lines cannot be set aside, so other streams wait";
      if (!this.#hasWarned) this.#options.logger.log("warn", message, { err });
      this.#hasWarned = true;
      return false;
    }
    this.#hasWarned = false;
    this.added.notify();
    return true;
  }

  /** A damaged file is reported and removed. */
  async read(number: number): Promise<Batch | undefined> {
    const { disk, logger } = this.#options;
    const size = await disk.size(`${number}`);
    if (size > CHECKSUM_BYTES) {
      const bytes = await disk.read(`${number}`, 0, size);
      const record = bytes.subarray(0, -CHECKSUM_BYTES);
      if (checksum(record) === fromUtf8(bytes.subarray(-CHECKSUM_BYTES)))
        return decodeRecord(record).batches[0];
    }
    logger.log("error", "a deferred batch is damaged, its lines are lost", { file: number });
    await this.remove(number);
    return undefined;
  }

  async replace(number: number, batch: Batch): Promise<void> {
    const { disk } = this.#options;
    const out = new ByteWriter();
    for (const chunk of encodeRecord({ seq: number, positions: new Map(), batches: [batch] }))
      out.raw(chunk);
    out.text(checksum(out.view()));
    const temporary = `${number}.new`;
    await disk.remove(temporary);
    const file = await disk.append(temporary);
    try {
      await file.write(out.view());
      await file.sync();
    } catch (error) {
      await disk.remove(temporary);
      throw error;
    } finally {
      await file.close();
    }
    await disk.rename(temporary, `${number}`);
    this.#index(number, batch);
  }

  async remove(number: number): Promise<void> {
    await this.#options.disk.remove(`${number}`);
    this.#index(number, undefined);
  }

  #index(number: number, batch: Batch | undefined): void {
    const before = this.files.get(number);
    if (batch === undefined) this.files.delete(number);
    else {
      const streams = decodeStreams(batch).map(({ key }) => {
        const stream = this.streams.get(key) ?? { key, files: 0, rejections: 0 };
        this.streams.set(key, stream);
        stream.files++;
        return stream;
      });
      const size = Math.max(BLOCK_BYTES, batch.body.length);
      this.files.set(number, { streams, size, entries: batch.entries });
      this.size += size;
    }
    this.size -= before?.size ?? 0;
    for (const stream of before?.streams ?? [])
      if (--stream.files === 0) this.streams.delete(stream.key);
  }
}

function checksum(bytes: Uint8Array): string {
  return crc32c(bytes).toString(16).padStart(CHECKSUM_BYTES, "0");
}

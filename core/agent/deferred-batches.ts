/**
 * Stores and retries "deferred" batches: those that a server refuses for now, and that were moved
 * out of the main queue so that other streams can proceed. Each batch is a numbered file holding a
 * queue record followed by its CRC-32C in 8 hex digits.
 */
import { crc32c } from "../lib/bytes/crc32c.ts";
import { fromUtf8 } from "../lib/bytes/text.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import { ChangeNotifier } from "../lib/concurrency/change-notifier.ts";
import { waitAtMost } from "../lib/concurrency/timeout.ts";
import type { Clock } from "../ports/clock.ts";
import type { Logger } from "../ports/logger.ts";
import type { WalDisk } from "../ports/wal-disk.ts";
import type { Batch } from "./batcher.ts";
import { decodeRecord, encodeRecord } from "./queue-record.ts";
import { type BatchStream, decodeStreams, subBatch } from "./split-batch.ts";

export interface DeferredOptions {
  readonly disk: WalDisk;
  readonly logger: Logger;
  readonly maxBytes: number;
}

interface DeferredStream {
  readonly key: string;
  /** The number of files with lines of this stream. */
  files: number;
  /** Rejections since the server last accepted this stream. */
  rejections: number;
  /** Set when a `-once` run leaves the stream's lines to the next run. */
  isGivenUp?: boolean;
}

export interface DeferredFile {
  readonly streams: readonly DeferredStream[];
  readonly size: number;
  readonly entries: number;
}

/**
 * Each file counts as at least one disk block, so the size limit also limits the number of files.
 */
const BLOCK_BYTES = 4096;
const CHECKSUM_BYTES = 8;

export class DeferredBatches {
  readonly #options: DeferredOptions;
  #lastNumber = 0;
  #hasWarned = false;
  /** The stored files by file number, oldest first. */
  readonly files = new Map<number, DeferredFile>();
  /** The streams that have deferred lines, by a key that identifies the stream. */
  readonly streams = new Map<string, DeferredStream>();
  readonly added = new ChangeNotifier();
  // The total size of the stored files in bytes.
  size = 0;

  static async open(options: DeferredOptions): Promise<DeferredBatches> {
    const deferred = new DeferredBatches(options);
    const numbers = (await options.disk.list("")).filter((name) => /^\d+$/.test(name)).map(Number);
    for (const fileNumber of numbers.sort((a, b) => a - b)) {
      deferred.#lastNumber = fileNumber;
      deferred.#updateIndex(fileNumber, await deferred.read(fileNumber));
    }
    return deferred;
  }

  private constructor(options: DeferredOptions) {
    this.#options = options;
  }

  /** Whether any lines are still to be retried in this run. */
  get isRetrying(): boolean {
    return [...this.streams.values()].some(({ isGivenUp }) => !isGivenUp);
  }

  /** Resolves when the batch is on disk, or with false if there is no space for it. */
  async add(batch: Batch): Promise<boolean> {
    try {
      if (this.size >= this.#options.maxBytes) throw new Error("they fill wal.max_size");
      await this.replace(++this.#lastNumber, batch);
    } catch (err) {
      const message = "failed to defer refused lines, so other streams are blocked";
      if (!this.#hasWarned) this.#options.logger.log("warn", message, { err });
      this.#hasWarned = true;
      return false;
    }
    this.#hasWarned = false;
    this.added.notify();
    return true;
  }

  /**
   * Reads a stored batch. If the file is damaged, logs an error, removes it and returns undefined.
   */
  async read(fileNumber: number): Promise<Batch | undefined> {
    const { disk, logger } = this.#options;
    const size = await disk.size(`${fileNumber}`);
    if (size > CHECKSUM_BYTES) {
      const bytes = await disk.read(`${fileNumber}`, 0, size);
      const record = bytes.subarray(0, -CHECKSUM_BYTES);
      if (checksum(record) === fromUtf8(bytes.subarray(-CHECKSUM_BYTES)))
        return decodeRecord(record).batches[0];
    }
    logger.log("error", "a deferred batch is damaged, its lines are lost", { file: fileNumber });
    await this.remove(fileNumber);
    return undefined;
  }

  /** Atomically writes a batch to the file with this number, which may be new. */
  async replace(fileNumber: number, batch: Batch): Promise<void> {
    const { disk } = this.#options;
    const out = new ByteWriter();
    for (const chunk of encodeRecord({ seq: fileNumber, positions: new Map(), batches: [batch] }))
      out.raw(chunk);
    out.text(checksum(out.view()));
    const temporary = `${fileNumber}.new`;
    // A crash may have left this file behind, and the write below would append to it.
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
    await disk.rename(temporary, `${fileNumber}`);
    this.#updateIndex(fileNumber, batch);
  }

  async remove(fileNumber: number): Promise<void> {
    await this.#options.disk.remove(`${fileNumber}`);
    this.#updateIndex(fileNumber, undefined);
  }

  /** Records a file's new content, or its removal if `batch` is undefined. */
  #updateIndex(fileNumber: number, batch: Batch | undefined): void {
    const before = this.files.get(fileNumber);
    if (batch === undefined) this.files.delete(fileNumber);
    else {
      const streams = decodeStreams(batch).map(({ key }) => {
        const stream = this.streams.get(key) ?? { key, files: 0, rejections: 0 };
        this.streams.set(key, stream);
        stream.files++;
        return stream;
      });
      const size = Math.max(BLOCK_BYTES, batch.body.length);
      this.files.set(fileNumber, { streams, size, entries: batch.entries });
      this.size += size;
    }
    // The old content is subtracted last, so that a stream in both versions keeps its rejection
    // count.
    this.size -= before?.size ?? 0;
    for (const stream of before?.streams ?? [])
      if (--stream.files === 0) this.streams.delete(stream.key);
  }
}

function checksum(bytes: Uint8Array): string {
  return crc32c(bytes).toString(16).padStart(CHECKSUM_BYTES, "0");
}

/** What a refusal applies to: one of the batch's streams, or the whole tenant. */
export type LimitScope = "stream-limited" | "tenant-limited";
/**
 * The result of sending a batch. "stopped" means that the sender was aborted or gave up, so the
 * batch must be kept.
 */
export type Outcome = "sent" | "dropped" | "stopped" | LimitScope;

export interface RetryDeps {
  readonly deferred: DeferredBatches;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `rejections` is how often these streams have been rejected so far. */
  send(batch: Batch, rejections: number): Promise<Outcome>;
  backoffMs(round: number): number;
}

/**
 * Retries deferred batches in rounds, oldest first. A stream that is rejected again is paused until
 * the next round, so its lines stay in order.
 */
export class DeferredRetry {
  readonly #deps: RetryDeps;
  readonly #paused = new Set<DeferredStream>();
  /** The round number, which sets the backoff. It restarts at a stream's first rejection. */
  #round = 1;
  /** Infinity while no stream is paused. */
  #nextRoundMs = Infinity;

  constructor(deps: RetryDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { deferred, clock, logger } = this.#deps;
    const isReady = (stream: DeferredStream) => this.#isReady(stream);
    while (!signal.aborted) {
      if (clock.ticksMs() >= this.#nextRoundMs) {
        this.#paused.clear();
        this.#round++;
        this.#nextRoundMs = Infinity;
      }
      if (![...deferred.streams.values()].some(isReady)) {
        await this.#wait(signal);
        continue;
      }
      for (const [fileNumber, { streams }] of [...deferred.files]) {
        if (signal.aborted) return;
        if (!streams.some(isReady)) continue;
        await this.#retryFile(fileNumber).catch((err) => {
          logger.log("error", "a deferred batch cannot be read or updated", { err });
          this.#pause(streams);
        });
      }
    }
  }

  #isReady(stream: DeferredStream): boolean {
    return !this.#paused.has(stream) && !stream.isGivenUp;
  }

  /** Waits until a batch is added or the next round is due. */
  async #wait(signal: AbortSignal): Promise<void> {
    const { deferred, clock } = this.#deps;
    if (this.#nextRoundMs === Infinity) return await deferred.added.next(signal);
    const controller = new AbortController();
    await waitAtMost(
      { clock, ms: this.#nextRoundMs - clock.ticksMs(), signal },
      deferred.added.next(controller.signal),
    );
    controller.abort();
  }

  async #retryFile(fileNumber: number): Promise<void> {
    const { deferred } = this.#deps;
    const batch = await deferred.read(fileNumber);
    if (batch === undefined) return;
    const streams = decodeStreams(batch);
    const ready = streams.filter(({ key }) => this.#isReady(deferred.streams.get(key)!));
    const done = new Set(await this.#send(batch, ready));
    const remaining = streams.filter((stream) => !done.has(stream));
    if (remaining.length === 0) await deferred.remove(fileNumber);
    else if (done.size > 0) await deferred.replace(fileNumber, subBatch(batch, remaining));
  }

  /**
   * Sends the streams, and returns those that were accepted or dropped. A 429 does not say which
   * stream is limited, so after one the streams are sent individually.
   */
  async #send(batch: Batch, streams: readonly BatchStream[]): Promise<readonly BatchStream[]> {
    const { deferred, send } = this.#deps;
    const states = streams.map(({ key }) => deferred.streams.get(key)!);
    const rejections = Math.min(...states.map((state) => state.rejections));
    const outcome = await send(subBatch(batch, streams), rejections);
    if (outcome === "stream-limited" && streams.length > 1) {
      const done: BatchStream[] = [];
      for (const stream of streams) done.push(...(await this.#send(batch, [stream])));
      return done;
    }
    // Keep the rejection count, so that further rejected batches of this stream are dropped at once
    // and do not pile up.
    if (outcome === "dropped") return streams;
    if (outcome === "sent") {
      for (const state of states) state.rejections = 0;
      return streams;
    }
    if (outcome === "stopped") for (const state of states) state.isGivenUp = true;
    if (rejections === 0) this.#round = 1;
    for (const state of states) state.rejections++;
    this.#pause(states);
    return [];
  }

  #pause(streams: readonly DeferredStream[]): void {
    const { clock, backoffMs } = this.#deps;
    for (const stream of streams) this.#paused.add(stream);
    this.#nextRoundMs = Math.min(this.#nextRoundMs, clock.ticksMs() + backoffMs(this.#round));
  }
}

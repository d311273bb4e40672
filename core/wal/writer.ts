/**
 * Writes the log. While one write and sync is under way the records that come gather, and the next
 * write takes them all: under load a sync is shared by as many pushes as came during the one before.
 *
 *   log() ─┐                    ┌─ write ─ sync ─┐
 *   log() ─┼─ waiting ─ batch ──┤                ├─ all of the batch resolve, or reject
 *   log() ─┘                    └────────────────┘
 *
 * What a failure leaves on the disk says segment-writer.ts.
 */
import { assert, LimitExceeded, Unavailable } from "../model/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { type Journal, SILENT } from "../ports/journal.ts";
import type { LogDisk } from "../ports/log-disk.ts";
import { framedSizeMax } from "./frame.ts";
import { parseCheckpoint, RECORD_SIZE_MAX, segmentsIn } from "./layout.ts";
import { removeOrTell, removeThrough } from "./remove.ts";
import { type Records, type SegmentOptions, SegmentWriter } from "./segment-writer.ts";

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
interface Waiting extends Records {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class WalWriter {
  readonly #disk: LogDisk;
  readonly #options: WalOptions;
  readonly #journal: Journal;
  readonly #segments: SegmentWriter;
  #waiting: Waiting[] = [];
  /** The last of the jobs that touch the segment, which run one after the other. */
  #jobs: Promise<void> = Promise.resolve();
  #closed = false;
  readonly #closing = new AbortController();
  #batchPlanned = false;
  #syncPlanned = false;
  #trial: Promise<void> | undefined;

  /**
   * Goes on after the last segment there is; the first log() makes the new one. Nothing needs to be
   * written to open, so that a server starts on a full disk. Partial checkpoints are removed.
   */
  static async open(disk: LogDisk, options: WalOptions): Promise<WalWriter> {
    const names = await disk.list("");
    let next = (segmentsIn(names).at(-1)?.index ?? -1) + 1;
    const journal = options.journal ?? SILENT;
    for (const name of names) {
      const checkpoint = parseCheckpoint(name);
      if (checkpoint === undefined) continue;
      if (checkpoint.partial) await removeOrTell(disk, name, journal);
      else next = Math.max(next, checkpoint.index + 1);
    }
    return new WalWriter(disk, options, next);
  }

  private constructor(disk: LogDisk, options: WalOptions, next: number) {
    this.#disk = disk;
    this.#options = options;
    this.#journal = options.journal ?? SILENT;
    this.#segments = new SegmentWriter(disk, options, next);
  }

  /**
   * Logs records that belong together, in the order of the calls. Resolves when they last as
   * configured; until then their bytes must stay as they are. Rejects with Unavailable when they
   * were not written: they may be found by a replay all the same.
   */
  async log(records: Uint8Array | readonly Uint8Array[]): Promise<void> {
    if (this.#closed) throw new Unavailable("wal is stopped");
    const list = records instanceof Uint8Array ? [records] : records;
    if (list.length === 0) return;
    let size = 0;
    for (const record of list) {
      if (record.length > RECORD_SIZE_MAX) throw tooLarge(record.length);
      size += framedSizeMax(record.length);
    }
    await new Promise<void>((resolve, reject) => {
      this.#waiting.push({ records: list, size, resolve, reject });
      this.#planBatch();
    });
  }

  /** Whether the last write failed. */
  get failing(): boolean {
    return this.#segments.failing;
  }

  /**
   * Writes a page of nothing, once for all who ask meanwhile: it says whether records may be written
   * again. Rejects as log() does.
   */
  tryAgain(): Promise<void> {
    this.#trial ??= this.#queue(() => this.#try()).finally(() => {
      this.#trial = undefined;
    });
    return this.#trial;
  }

  async #try(): Promise<void> {
    if (this.#closed) throw new Unavailable("wal is stopped");
    // A write that was on its way has said it already.
    if (this.failing) await this.#segments.writeNothing();
  }

  /** Finishes the segment, begins a new one, and gives the index of the finished one, which is synced. */
  roll(): Promise<number> {
    if (this.#closed) return Promise.reject(new Unavailable("wal is stopped"));
    return this.#queue(() => this.#segments.roll());
  }

  /**
   * Removes the segments up to `through` and the checkpoints before it, once `checkpoint.<through>`
   * stands. What cannot be removed is told to the journal and left for the next time.
   */
  async truncate(through: number): Promise<void> {
    assert(
      through < this.#segments.index,
      `truncation to ${through} reaches the segment being written`,
    );
    await removeThrough(this.#disk, through, this.#journal);
  }

  /**
   * Removes the whole log, when `mayGo` says that nobody needs it: asked while nothing is written, and what
   * is logged from then on stays. Gives its answer.
   */
  clear(mayGo: () => boolean): Promise<boolean> {
    return this.#queue(async () => {
      // Once closed the folder may be another process's.
      if (this.#closed || !mayGo()) return false;
      await this.#segments.drop();
      await removeThrough(this.#disk, Number.POSITIVE_INFINITY, this.#journal);
      return true;
    });
  }

  /** Waits for what was logged before, then syncs and closes the segment. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort();
    await this.#queue(async () => {
      while (this.#waiting.length > 0) await this.#writeBatch();
      await this.#segments.finish();
    });
  }

  /** Runs a job after those before it, whatever became of them. */
  #queue<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#jobs.then(job);
    this.#jobs = result.then(
      () => {},
      () => {},
    );
    return result;
  }

  #planBatch(): void {
    if (this.#batchPlanned || this.#waiting.length === 0) return;
    this.#batchPlanned = true;
    this.#queue(() => {
      this.#batchPlanned = false;
      return this.#writeBatch();
    });
  }

  async #writeBatch(): Promise<void> {
    const batch = this.#takeBatch();
    if (batch.length === 0) return;
    // What did not fit goes behind a roll that waits already.
    this.#planBatch();
    const { sync } = this.#options;
    try {
      await this.#segments.write(batch, { isSynced: sync === "commit" });
    } catch (error) {
      for (const { reject } of batch) reject(error);
      return;
    }
    if (sync === "interval") this.#planSync();
    for (const { resolve } of batch) resolve();
  }

  #takeBatch(): Waiting[] {
    const sizeMax = this.#segments.batchSizeMax;
    let size = 0;
    let count = 0;
    for (const { size: more } of this.#waiting) {
      if (count > 0 && size + more > sizeMax) break;
      size += more;
      count++;
    }
    return this.#waiting.splice(0, count);
  }

  #planSync(): void {
    if (this.#syncPlanned) return;
    this.#syncPlanned = true;
    const { clock, syncIntervalMs } = this.#options;
    void clock
      .sleep(syncIntervalMs ?? SYNC_INTERVAL_MS, this.#closing.signal)
      .then(() => this.#queue(() => this.#syncPlan()));
  }

  async #syncPlan(): Promise<void> {
    this.#syncPlanned = false;
    await this.#segments.syncRest();
  }
}

function tooLarge(size: number): LimitExceeded {
  return new LimitExceeded(
    "wal_record_size",
    `wal record is ${size} bytes, ${RECORD_SIZE_MAX} are allowed`,
  );
}

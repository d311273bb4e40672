/**
 * The files on the WAL's disk that hold the text and the index of unflushed lines. They are scratch
 * data: they are never synced, and are removed at startup and at exit. The WAL has the same lines
 * until they are stored and indexed.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ReaderLost, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { SpillFile } from "../../ports/spill-file.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";

const FOLDER = "spill";
/** After a failed write, callers do without the disk for this long. */
const RETRY_MS = 10_000;

/** Removes all spill files. No ingester may be using the disk, not even for a query. */
export async function removeSpillFiles(disk: WalDisk): Promise<void> {
  if ((await disk.list("")).includes(FOLDER)) await disk.remove(FOLDER);
}

export class SpillFiles {
  /** The size of all files, including the retired ones. */
  bytes = 0;
  readonly #disk: WalDisk;
  readonly #clock: Clock;
  readonly #meter: Meter;
  /** The unused files, with the monotonic time from which each may be removed. */
  readonly #retired = new Map<LocalFile, number>();
  #nextFileNumber = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(disk: WalDisk, { clock, meter }: { clock: Clock; meter: Meter }) {
    this.#disk = disk;
    this.#clock = clock;
    this.#meter = meter;
    this.#count(0);
  }

  get isWritable(): boolean {
    return this.#clock.ticksMs() >= this.#pausedUntilMs;
  }

  /** Creates a file, which the caller must retire when it is unused. */
  async write(bytes: Uint8Array): Promise<LocalFile> {
    const file = new LocalFile(this.#disk, `${FOLDER}/${this.#nextFileNumber++}.tmp`, bytes.length);
    this.#count(file.size);
    try {
      const output = await this.#disk.append(file.path, { isScratch: true });
      await output.write(bytes).finally(() => output.close());
      return file;
    } catch (error) {
      this.#pausedUntilMs = this.#clock.ticksMs() + RETRY_MS;
      this.retire(file, 0);
      await this.removeRetired();
      throw error;
    }
  }

  /** Has a file removed after a grace period, in which running queries can still read it. */
  retire(file: LocalFile, graceMs: number): void {
    this.#retired.set(file, this.#clock.ticksMs() + graceMs);
  }

  async removeRetired({ skipGracePeriod = false } = {}): Promise<void> {
    for (const [file, dueMs] of this.#retired) {
      if (!skipGracePeriod && this.#clock.ticksMs() < dueMs) continue;
      file.isRemoved = true;
      await this.#disk.remove(file.path);
      if (this.#retired.delete(file)) this.#count(-file.size);
    }
  }

  #count(addedBytes: number): void {
    this.bytes += addedBytes;
    this.#meter.gauge("lokits_ingester_spill_files_bytes", this.bytes);
  }
}

export class LocalFile implements SpillFile {
  readonly path: string;
  readonly size: number;
  isRemoved = false;
  readonly #disk: WalDisk;

  constructor(disk: WalDisk, path: string, size: number) {
    this.#disk = disk;
    this.path = path;
    this.size = size;
  }

  async read(offset: number, size: number, checksum?: number): Promise<Uint8Array> {
    let bytes: Uint8Array;
    try {
      bytes = await this.#disk.read(this.path, offset, size);
    } catch (error) {
      if (this.isRemoved) throw new ReaderLost("unflushed lines have moved during the query");
      throw this.#createError(`cannot be read (${String(error)})`);
    }
    if (bytes.length === size && (checksum === undefined || crc32c(bytes) === checksum))
      return bytes;
    throw this.createDamageError();
  }

  createDamageError(): Error {
    return this.#createError("is damaged");
  }

  #createError(problem: string): Unavailable {
    return new Unavailable(
      `${this.path} in the WAL directory ${problem}; restart the ingester to restore its lines from the WAL`,
    );
  }
}

/**
 * Writes and finds checkpoints. A checkpoint is a snapshot of all streams that replaces the start
 * of the WAL: `checkpoint.000003` replaces the files ("segments") up to and including number 3. It
 * is a folder of files in the WAL's own format.
 *
 * The folder is written under a temporary name, synced and renamed, so a crash leaves it complete
 * or absent.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { assert } from "../../model/errors.ts";
import type { WalDisk, WalFile } from "../../ports/wal-disk.ts";
import { type CheckpointSeries, encodeCheckpointSeries } from "./checkpoint-record.ts";
import { frameRecord, maxFramedSize, padPage } from "./frame.ts";
import { checkpointName, parseCheckpoint, SEGMENT_SIZE, segmentName } from "./layout.ts";

/** Records are gathered until they are this large, then written together. */
const BATCH_SIZE = 1024 * 1024;

export interface CheckpointOptions {
  readonly segmentSize?: number;
  /** Aborting stops the checkpoint and removes its partial files. */
  readonly signal?: AbortSignal;
}

/** Writes `checkpoint.<index>` and returns its name. A failure leaves no checkpoint. */
export async function writeCheckpoint(
  disk: WalDisk,
  index: number,
  series: Iterable<CheckpointSeries> | AsyncIterable<CheckpointSeries>,
  options: CheckpointOptions = {},
): Promise<string> {
  const name = checkpointName(index);
  const partial = `${name}.tmp`;
  assert(!(await disk.list("")).includes(name), `${name} exists: roll the log first`);
  await disk.remove(partial);
  const output = new CheckpointWriter(disk, partial, options.segmentSize ?? SEGMENT_SIZE);
  try {
    const record = new ByteWriter(64 * 1024);
    for await (const stream of series) {
      options.signal?.throwIfAborted();
      record.reset();
      encodeCheckpointSeries(record, stream);
      await output.add(record.view());
    }
    await output.finish();
    await disk.rename(partial, name);
  } catch (error) {
    await output.abandon();
    throw error;
  }
  return name;
}

/** Returns the complete checkpoint with the highest index, which is where a replay starts. */
export async function latestCheckpoint(
  disk: WalDisk,
): Promise<{ name: string; index: number } | undefined> {
  let latest: { name: string; index: number } | undefined;
  for (const name of await disk.list("")) {
    const parsed = parseCheckpoint(name);
    if (parsed === undefined || parsed.partial) continue;
    if (latest === undefined || parsed.index > latest.index) latest = { name, index: parsed.index };
  }
  return latest;
}

/** Writes the segments of a checkpoint. */
class CheckpointWriter {
  readonly #disk: WalDisk;
  readonly #folder: string;
  readonly #segmentSize: number;
  /** One buffer is filled while the other is written. */
  #buffer = new ByteWriter(BATCH_SIZE);
  #written = new ByteWriter();
  #writing: Promise<void> | undefined;
  #file: WalFile | undefined;
  #segments = 0;
  /** The position of the next record in the current segment. */
  #offset = 0;

  constructor(disk: WalDisk, folder: string, segmentSize: number) {
    this.#disk = disk;
    this.#folder = folder;
    this.#segmentSize = segmentSize;
  }

  async add(record: Uint8Array): Promise<void> {
    if (this.#offset > 0 && this.#offset + maxFramedSize(record.length) > this.#segmentSize) {
      await this.#finishSegment();
    }
    this.#file ??= await this.#nextSegment();
    this.#offset = frameRecord(this.#buffer, this.#offset, record);
    if (this.#buffer.size >= BATCH_SIZE) await this.#flush(this.#file);
  }

  /** An empty checkpoint is still written, because it records that no streams remain. */
  async finish(): Promise<void> {
    this.#file ??= await this.#nextSegment();
    await this.#finishSegment();
  }

  /** Removes the partial files. Errors are ignored, since the temporary name is never read. */
  async abandon(): Promise<void> {
    await this.#writing?.catch(() => {});
    await this.#file?.close().catch(() => {});
    await this.#disk.remove(this.#folder).catch(() => {});
  }

  async #nextSegment(): Promise<WalFile> {
    this.#offset = 0;
    return this.#disk.append(`${this.#folder}/${segmentName(this.#segments++)}`);
  }

  async #finishSegment(): Promise<void> {
    const file = this.#file;
    if (file === undefined) return;
    padPage(this.#buffer, this.#offset);
    await this.#flush(file);
    await this.#writing;
    await file.sync();
    this.#file = undefined;
    await file.close();
  }

  async #flush(file: WalFile): Promise<void> {
    await this.#writing;
    [this.#buffer, this.#written] = [this.#written, this.#buffer];
    this.#buffer.reset();
    this.#writing = file.write(this.#written.view());
    // A failure is thrown where the write is awaited.
    this.#writing.catch(() => {});
  }
}

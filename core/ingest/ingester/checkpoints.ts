/**
 * Writes checkpoints, which keep the replay of the write-ahead log (WAL) short. A checkpoint saves
 * all chunks that the store's index does not list yet. The older WAL segments are then removed. A
 * crash in between leaves both, and replay skips the duplicates by their streams' entry counters.
 *
 * While the store is far behind, checkpoints are postponed and the WAL keeps its segments. Copying
 * the whole backlog every few minutes would take ever more time and disk space.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Unavailable } from "../../model/errors.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { writeCheckpoint } from "../../storage/wal/checkpoint.ts";
import type { CheckpointChunk, CheckpointSeries } from "../../storage/wal/checkpoint-record.ts";
import { MAX_RECORD_SIZE } from "../../storage/wal/layout.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { Ingester } from "./ingester.ts";
import type { Instance } from "./instance.ts";
import type { MemChunk, Stream } from "./stream.ts";

/**
 * A stream's record is built in memory and copied twice, so it may take only this fraction of the
 * memory for chunks.
 */
const RECORD_MEMORY_FRACTION = 1 / 4;

/** A smaller checkpoint is cheap enough to write in every period. */
const LARGE_CHECKPOINT_BYTES = 32 << 20;
/** Replaying this much of the WAL takes about ten seconds. */
const MAX_POSTPONED_BYTES = 128 << 20;
const MAX_SKIPPED_PERIODS = 5;

/** The records that are being read at once may have this many parts, or bytes. A larger one is alone. */
const MAX_READ_AHEAD_PARTS = 128;
const MAX_READ_AHEAD_BYTES = 2 << 20;
/**
 * Large records leave the event loop anyway, to wait for the disk. A pacer counts that wait as work,
 * so a step for each stream would also queue behind all other jobs each time.
 */
const STREAMS_PER_STEP = 64;
const NO_LINE = new Uint8Array(0);

/** Skips the periodic checkpoints that would copy much to shorten the WAL by little. */
export class CheckpointSchedule {
  readonly #measureWal: () => Promise<number>;
  #writtenBytes = 0;
  #skippedPeriods = 0;

  constructor(measureWal: () => Promise<number>) {
    this.#measureWal = measureWal;
  }

  async noteWritten(): Promise<void> {
    this.#skippedPeriods = 0;
    this.#writtenBytes = await this.#measureWal().catch(() => 0);
  }

  /** Call it once in each period. */
  async isDue(): Promise<boolean> {
    if (this.#writtenBytes < LARGE_CHECKPOINT_BYTES) return true;
    if (this.#skippedPeriods++ >= MAX_SKIPPED_PERIODS) return true;
    const addedBytes = (await this.#measureWal()) - this.#writtenBytes;
    return addedBytes >= Math.min(MAX_POSTPONED_BYTES, this.#writtenBytes);
  }
}

/** Whether so many chunks wait for the store that a checkpoint must be postponed. */
export function isBacklogTooLarge(ingester: Ingester): boolean {
  const { memory } = ingester;
  if (memory.measure().spilledBytes > memory.holder.maxBytes) return true;
  for (const instance of ingester.instances()) {
    for (const stream of instance.streams()) if (!fitsInRecord(stream, ingester)) return true;
  }
  return false;
}

/** Only closed chunks count against memory, because no flush would reduce the open ones. */
function fitsInRecord({ chunks }: Stream, { memory }: Ingester): boolean {
  let bytes = 0;
  for (const { closed, indexed, builder } of chunks) {
    if (closed && !indexed) bytes += builder.compressedSize;
  }
  return bytes <= Math.min(RECORD_MEMORY_FRACTION * memory.holder.maxBytes, MAX_RECORD_SIZE / 2);
}

/**
 * Closes the current WAL segment and replaces it and all earlier ones with a checkpoint. This is
 * safe because a push is added to memory before it is written to the WAL.
 */
export async function checkpoint(
  ingester: Ingester,
  wal: WalWriter,
  disk: WalDisk,
): Promise<{ index: number; records: number }> {
  await ingester.memory.prepareCheckpoint();
  const lastSegment = await wal.roll();
  const written = { index: lastSegment, records: 0 };
  await writeCheckpoint(disk, lastSegment, iterateSeries(ingester, written));
  await wal.truncate(lastSegment);
  return written;
}

/**
 * Reads the spilled parts of several streams at once. In a busy process each read takes several turns
 * of the event loop, and the WAL grows for as long as the checkpoint takes.
 */
async function* iterateSeries(
  ingester: Ingester,
  counts: { records: number },
): AsyncGenerator<CheckpointSeries> {
  const pacer = new Pacer(ingester.deps.clock, undefined, "flush");
  const reading: { record: Promise<CheckpointSeries>; share: number }[] = [];
  let usedShare = 0;
  for (const instance of ingester.instances()) {
    for (const stream of instance.streams()) {
      const share = measureReadAheadShare(stream);
      usedShare += share;
      while (usedShare > 1 && reading.length > 0) {
        const oldest = reading.shift()!;
        usedShare -= oldest.share;
        yield await oldest.record;
      }
      // Waits for background compression. Entries that arrive meanwhile are included in the record.
      while (stream.chunks.some(({ builder }) => !builder.isSettled)) {
        for (const { builder } of stream.chunks) await builder.settle();
      }
      if (!fitsInRecord(stream, ingester))
        throw new Unavailable(`too many chunks of ${stream.labelText} wait for the object store`);
      counts.records++;
      const record = seriesRecord(instance, stream, ingester.deps.clock);
      // A failure is thrown when the record's turn comes.
      record.catch(() => {});
      reading.push({ record, share });
      if (counts.records % STREAMS_PER_STEP === 0) await pacer.step();
    }
  }
  for (const { record } of reading) yield await record;
}

function measureReadAheadShare({ chunks }: Stream): number {
  let parts = 0;
  let bytes = 0;
  for (const { indexed, builder } of chunks) {
    if (indexed) continue;
    parts += builder.parts?.list.length ?? 0;
    bytes += builder.compressedSize;
  }
  return Math.max(Math.max(1, parts) / MAX_READ_AHEAD_PARTS, bytes / MAX_READ_AHEAD_BYTES);
}

/**
 * Builds a stream's checkpoint record. Streams without chunks get one too, because later WAL
 * records refer to them. All mutable state is read before the first await.
 */
async function seriesRecord(
  { tenant }: Instance,
  stream: Stream,
  clock: Clock,
): Promise<CheckpointSeries> {
  const { fingerprint, labels, entryCount, highestTime } = stream;
  const unindexed = stream.chunks.filter(({ indexed, builder }) => !indexed && builder.rows > 0);
  const chunks = await Promise.all(unindexed.map((chunk) => chunkRecords(chunk, clock)));
  return {
    kind: "checkpoint",
    tenant,
    fingerprint,
    labels,
    chunks: chunks.flat(),
    // Loki uses these only to drop a repetition of the last line early.
    lastLine: NO_LINE,
    to: 0n,
    entryCount: BigInt(entryCount),
    highestTime: highestTime ?? 0n,
  };
}

async function chunkRecords(
  { builder, lastUpdatedMs, closed, lateDay }: MemChunk,
  clock: Clock,
): Promise<CheckpointChunk[]> {
  const saved = await builder.toCheckpoint();
  const lastUpdated = msToNs(Math.round(clock.nowMs() - (clock.ticksMs() - lastUpdatedMs)));
  return saved.map((rows, index) => ({
    ...rows,
    lastUpdated,
    // The format cannot mark a chunk as holding late lines. Saving it as closed keeps current lines
    // out of it after a replay.
    closed: closed || lateDay !== undefined || index < saved.length - 1,
    synced: false,
    continues: index > 0,
  }));
}

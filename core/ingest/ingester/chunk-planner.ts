/**
 * Decides which chunk each accepted row will be stored in, and appends it to the buffer.
 *
 * A line is "late" if it is more than half the maximum chunk age older than the stream's newest. It
 * goes into a separate chunk for its day, or the current chunk would be in the index of every day in
 * between.
 *
 * Replicas must cut their chunks at the same lines, so that only one has to upload them. Their time is
 * divided into periods of `max_chunk_age`, and of `sync_period` if it is set, and the first line of a
 * period starts a new chunk. The fingerprint shifts the periods, which spreads the flushes over time.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";
import type { RowRange } from "../../model/row-range.ts";
import { DAY_MS } from "../../model/schema.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import type { Meter } from "../../ports/meter.ts";
import { MAX_BLOCKS_WITHOUT_TARGET_SIZE } from "../../storage/chunk/layout.ts";
import { ChunkDigests } from "../recent/chunk-digests.ts";
import { measureRows, measureSharedSymbols } from "../recent/measure-rows.ts";
import { byKey, type FlushReason } from "../recent/planned-chunk.ts";
import type { RecentLines } from "../recent/recent-lines.ts";
import type { RecordWriter } from "../recent/row-buffer.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { IngesterSettings } from "./settings.ts";

/**
 * Just under a day, in units of a timestamp's high half (2^32 ns). Retention deletes a chunk when its
 * newest line has expired, so no line outlives its period by more than this.
 */
const MAX_SPAN_HIGH = Math.floor((DAY_MS * 1e6) / 2 ** 32) - 1;
/** How much lines are assumed to shrink until a chunk of their stream has shown otherwise. */
const ASSUMED_RATIO = 4;
/** A chunk is decoded whole when it is stored, so this bounds the memory for that. */
const MAX_RATIO = 12;
/**
 * A full chunk grows to this many times its size while it waits for a line with a new timestamp. The
 * index does not say which of two chunks was first, so equal timestamps keep their order only within one.
 */
const TIE_FACTOR = 1.5;

export interface PlannerDeps {
  readonly lines: RecentLines<Stream>;
  readonly settings: IngesterSettings;
  readonly meter: Meter;
  /** Called for a chunk that is new, and for one that has been closed. */
  readonly onCreated: (chunk: Chunk) => void;
  readonly onClosed: (chunk: Chunk) => void;
}

/** Returns by how many nanoseconds an entry may lag behind its stream's newest without being late. */
export function lateWindow({ maxChunkAgeMs }: IngesterSettings): bigint {
  return (BigInt(maxChunkAgeMs) * NS_PER_MS) / 2n;
}

export function estimateRatio({ compressionRatio }: Stream, settings: IngesterSettings): number {
  if (settings.chunkEncoding === "none") return 1;
  // Only the replica that uploads a chunk learns its ratio, and all must cut at the same size.
  if (settings.isReplicated || compressionRatio === 0) return ASSUMED_RATIO;
  return Math.min(MAX_RATIO, Math.max(1, compressionRatio));
}

export class ChunkPlanner {
  readonly #deps: PlannerDeps;
  readonly #lateWindow: bigint;

  constructor(deps: PlannerDeps) {
    this.#deps = deps;
    this.#lateWindow = lateWindow(deps.settings);
  }

  /** Appends all rows of the range. `nowMs` is of the monotonic clock. */
  append(record: RecordWriter, stream: Stream, range: RowRange, nowMs: number): void {
    const { batch, end } = range;
    const { starts, ends } = batch;
    // Comparing the 32-bit halves of timestamps avoids a BigInt for each row.
    const { lanes } = getViews(batch);
    const { isReplicated } = this.#deps.settings;
    const fullBytes = this.#getFullBytes(stream);
    let chunk = stream.findOpenChunk();
    let bytes = chunk?.bytes ?? 0;
    let first = range.first;
    let isInOrder = true;
    for (let row = first; row < end; row++) {
      const low = lanes[2 * row]!;
      const high = lanes[2 * row + 1]! | 0;
      const size = ends[row]! - starts[row]!;
      const isNewest = stream.advance(low, high);
      const lateDay = isNewest ? undefined : this.#findLateDay(stream, batch, row, high);
      const isCutDue = isReplicated && isNewest && !(toMsCeil(low, high) < stream.nextCutMs!);
      const maxBytes = isNewest || lateDay !== undefined ? fullBytes : TIE_FACTOR * fullBytes;
      const continues =
        chunk !== undefined &&
        chunk.lateDay === lateDay &&
        !isCutDue &&
        bytes + size < maxBytes &&
        !wouldSpanTooLong(chunk, high);
      if (!continues) {
        if (row > first) this.#addRun(record, chunk!, { batch, first, end: row }, isInOrder, nowMs);
        chunk = stream.findOpenChunk(lateDay);
        const cut = isCutDue ? this.#passCut(stream, chunk, toMsCeil(low, high)) : undefined;
        if (chunk !== undefined) {
          const isFull = chunk.bytes + size >= maxBytes ? "full" : undefined;
          const reason = cut ?? (wouldSpanTooLong(chunk, high) ? "max_age" : isFull);
          if (reason !== undefined) chunk = this.#close(chunk, reason);
        }
        chunk ??= this.#open(stream, lateDay, nowMs);
        bytes = chunk.bytes;
        first = row;
        isInOrder = true;
      }
      bytes += size;
      if (!chunk!.endsBefore(low, high)) isInOrder = false;
      // No query has yet seen the time after another row of this run.
      if (chunk!.history !== undefined && (row === first || !isInOrder))
        noteLateAppend(chunk!, toMsCeil(low, high));
      chunk!.cover(low, high);
    }
    if (end > first) this.#addRun(record, chunk!, { batch, first, end }, isInOrder, nowMs);
  }

  /** Registers a chunk that the recovery has found. */
  adopt(chunk: Chunk): void {
    chunk.stream.chunks.push(chunk);
    this.#deps.onCreated(chunk);
  }

  /** Of a stream's adopted chunks, only the newest and the small ones of late lines take further rows. */
  reopen(stream: Stream): void {
    const { chunks } = stream;
    chunks.sort((a, b) => Number(a.maxTime - b.maxTime) || byKey(a, b));
    const newest = chunks.at(-1)!;
    stream.advance(newest.maxLow, newest.maxHigh);
    for (const chunk of chunks.slice(0, -1)) {
      const day = toDay(chunk.minTime);
      const isLate =
        chunk.maxTime < newest.maxTime - this.#lateWindow ||
        wouldSpanTooLong(newest, chunk.minHigh);
      const hasRoom = toDay(chunk.maxTime) === day && 2 * chunk.bytes < this.#getFullBytes(stream);
      if (this.#deps.settings.acceptLateLines && isLate && hasRoom) chunk.lateDay = day;
      else chunk.closed = true;
    }
  }

  #addRun(record: RecordWriter, chunk: Chunk, rows: RowRange, isInOrder: boolean, nowMs: number) {
    if (chunk.lastPart !== record.buffer.number) {
      const { lanes } = getViews(rows.batch);
      chunk.earlierBytes = chunk.bytes;
      chunk.lastPartFirstMs = toMsCeil(lanes[2 * rows.first]!, lanes[2 * rows.first + 1]! | 0);
    }
    if (!isInOrder) chunk.lastPartFirstMs = Number.NEGATIVE_INFINITY;
    chunk.bytes += measureRows(rows) + (chunk.rows === 0 ? measureSharedSymbols(rows) : 0);
    chunk.rows += rows.end - rows.first;
    chunk.lastUpdatedMs = nowMs;
    (chunk.digests ?? chunk.partialDigests)?.addRows(rows);
    record.add(chunk, rows, isInOrder);
  }

  #open(stream: Stream, lateDay: number | undefined, nowMs: number): Chunk {
    const chunk = this.#deps.lines.createChunk(stream, nowMs);
    chunk.lateDay = lateDay;
    if (this.#deps.settings.isReplicated) chunk.digests = new ChunkDigests();
    this.#deps.meter.count("loki_ingester_chunks_created_total", 1);
    this.adopt(chunk);
    return chunk;
  }

  #close(chunk: Chunk, reason: FlushReason): undefined {
    chunk.closed = true;
    chunk.closeReason = reason;
    this.#deps.onClosed(chunk);
  }

  /** Returns the size of the rows that are expected to fill a chunk. */
  #getFullBytes(stream: Stream): number {
    const { settings } = this.#deps;
    const { chunkTargetSize, chunkBlockSize } = settings;
    if (chunkTargetSize <= 0) return MAX_BLOCKS_WITHOUT_TARGET_SIZE * chunkBlockSize;
    return chunkTargetSize * estimateRatio(stream, settings);
  }

  #findLateDay(stream: Stream, { times }: Block, row: number, high: number): number | undefined {
    const current = stream.findOpenChunk();
    const isLate =
      times[row]! < stream.highestTime - this.#lateWindow ||
      (current !== undefined && wouldSpanTooLong(current, high));
    return isLate ? toDay(times[row]!) : undefined;
  }

  /** Returns why the open chunk ends before a line that has reached `stream.nextCutMs`, if it does. */
  #passCut(stream: Stream, chunk: Chunk | undefined, timeMs: number): FlushReason | undefined {
    const { maxChunkAgeMs, syncPeriodMs, syncMinUtilization } = this.#deps.settings;
    const findNext = (periodMs: number, afterMs: number) => {
      if (!(periodMs >= 1)) return Number.POSITIVE_INFINITY;
      const periodNs = BigInt(Math.floor(periodMs)) * NS_PER_MS;
      const shiftMs = Number((stream.fingerprint % periodNs) / NS_PER_MS);
      return (Math.floor((afterMs + shiftMs) / periodMs) + 1) * periodMs - shiftMs;
    };
    stream.nextCutMs = Math.min(findNext(maxChunkAgeMs, timeMs), findNext(syncPeriodMs, timeMs));
    if (chunk === undefined) return undefined;
    if (timeMs >= findNext(maxChunkAgeMs, chunk.lastMs)) return "max_age";
    if (timeMs < findNext(syncPeriodMs, chunk.lastMs)) return undefined;
    return chunk.bytes > syncMinUtilization * this.#getFullBytes(stream) ? "synced" : undefined;
  }
}

function toDay(time: bigint): number {
  return Math.floor(nsToMs(time) / DAY_MS);
}

function wouldSpanTooLong({ minHigh, maxHigh }: Chunk, high: number): boolean {
  return high - minHigh > MAX_SPAN_HIGH || maxHigh - high > MAX_SPAN_HIGH;
}

/** Tells the cached results of queries about a row that is not in a later millisecond than all before. */
function noteLateAppend({ history, lastMs }: Chunk, timeMs: number): void {
  if (timeMs > lastMs) return;
  history!.lateAppends++;
  history!.maxLateMs = Math.max(history!.maxLateMs, lastMs - timeMs);
}

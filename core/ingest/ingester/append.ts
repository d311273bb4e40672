/**
 * Appends the rows of a push to an in-memory stream. Duplicates of the previous entry are dropped,
 * rows that are rate-limited or too old are rejected, and the rest go into the open chunk.
 *
 * A line is "late" if it is more than half the maximum chunk age older than the stream's newest. If
 * late lines are accepted, they go into a separate chunk for their day. Adding them to the open
 * chunk would put that chunk into the index of every day in between.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { joinHalves, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import type { Block } from "../../model/block.ts";
import { countLineBytes, type RowRange, type StreamRows } from "../../model/row-range.ts";
import { DAY_MS } from "../../model/schema.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import {
  getRowPairs,
  samePairs,
  sameTimeAndLine,
  type TimedLines,
} from "../../storage/chunk/deduplicate.ts";
import type { RowBuffer } from "../../storage/chunk/row-generation.ts";
import { hashRows } from "../../storage/segment/digests.ts";
import { passCut } from "./chunk-cuts.ts";
import { ChunkDigests } from "./chunk-digests.ts";
import type { ChunkFactory } from "./chunk-factory.ts";
import {
  formatStreamRateExceeded,
  formatTooFarBehind,
  OUT_OF_ORDER,
  type RejectedEntry,
  type RejectionReason,
} from "./rejections.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk, Stream } from "./stream.ts";

/** The limits and settings that apply to one push. */
export interface AppendContext {
  readonly nowMs: number;
  /** An entry is late if it is more than this many nanoseconds older than the stream's newest. */
  readonly window: bigint;
  readonly acceptsLate: boolean;
  /** True under `unordered_writes: false`, where no entry may be older than the stream's newest. */
  readonly ordered: boolean;
  /** Bytes per second and burst bytes; undefined means no limit. */
  readonly rate: { readonly rate: number; readonly burst: number } | undefined;
  /** With stream sharding, the rate limit is decided once for the whole push. */
  readonly pushRate: PushRateDecision | undefined;
  /** How many rejected entries the error message lists individually. */
  readonly maxListedErrors: number;
  readonly newChunk: ChunkFactory;
  readonly settings: IngesterSettings;
  /** Set if quiet chunks keep their rows in the buffer that they share. */
  readonly rowBuffer?: RowBuffer | undefined;
}

export interface PushRateDecision {
  /** The error text, if the push is over the limit. */
  readonly rejected: string | undefined;
}

export interface AppendResult {
  /** The accepted rows, counted from the start of the range, or undefined if all were accepted. */
  readonly rows: Uint32Array | undefined;
  /** The chunk that took all rows, if the first of them is newer than all that it had. */
  readonly extended: MemChunk | undefined;
  /** The number of accepted rows. */
  readonly count: number;
  /** Rows that the chunk or stream already had. */
  readonly duplicates: number;
  readonly rejected: number;
  /** Rejected lines and bytes by reason. */
  readonly discarded: ReadonlyMap<RejectionReason, Discarded>;
  /** The first rejections, which the error message lists individually. */
  readonly listed: readonly RejectedEntry[];
  readonly lastRejection: RejectedEntry | undefined;
  /** Compressed bytes of the chunks that this append filled. */
  readonly filledChunkBytes: number;
}

export interface Discarded {
  readonly lines: number;
  readonly bytes: number;
}

/**
 * Returns how many nanoseconds an entry may lag behind its stream's newest before it counts as
 * late.
 */
export function lateWindow({ maxChunkAgeMs }: IngesterSettings): bigint {
  return (BigInt(maxChunkAgeMs) * NS_PER_MS) / 2n;
}

/**
 * Appends rows to the stream's chunks, starting new chunks as they fill, and reports which rows
 * were accepted. It runs for every pushed line, which is why its steps share one loop.
 */
export function appendRows(stream: Stream, range: RowRange, context: AppendContext): AppendResult {
  const { batch: rows, first, end } = range;
  /** Allocated only once a row is skipped, which is rare. */
  let accepted: Uint32Array | undefined;
  let count = 0;
  let duplicates = 0;
  let rejected = 0;
  let filledChunkBytes = 0;
  let discarded: Map<RejectionReason, Discarded> | undefined;
  const listed: RejectedEntry[] = [];
  let lastRejection: RejectedEntry | undefined;
  const reject = (row: number, reason: RejectionReason, text: string) => {
    const rejection = { time: rows.times[row]!, reason, text };
    discarded ??= new Map();
    const previous = discarded.get(reason) ?? { lines: 0, bytes: 0 };
    const bytes = previous.bytes + rows.ends[row]! - rows.starts[row]!;
    discarded.set(reason, { lines: previous.lines + 1, bytes });
    rejected++;
    if (listed.length < context.maxListedErrors) listed.push(rejection);
    lastRejection = rejection;
  };

  const { times, starts, ends } = rows;
  // `lanes` views each timestamp as two 32-bit halves, low half first. Comparing halves avoids a
  // BigInt per row, which would cost more than the append.
  const { lanes } = getViews(rows);
  const lines = { lanes, text: rows.text, starts, ends };
  let { highestLow: newestLow, highestHigh: newestHigh } = stream;
  const { window, pushRate, rowBuffer } = context;
  const hashes = context.settings.isReplicated ? hashRows(rows, first, end) : undefined;
  let hasNewest = Number.isFinite(newestHigh);
  if (!hasNewest) newestHigh = 0;
  let hasAppendedNewest = false;
  /** The last accepted row. While it is -1, the stream's last entry is used. */
  let lastAcceptedRow = -1;
  let isLastEntryNewest = false;
  let extended: MemChunk | undefined;
  let openChunk = ifOpen(findCurrentChunk(stream));
  for (let row = first; row < end; row++) {
    const low = lanes[2 * row]!;
    const high = lanes[2 * row + 1]! | 0;
    const isTied = low === newestLow && high === newestHigh;
    if (
      lastAcceptedRow < 0
        ? isTied && duplicatesLastEntry(stream, openChunk, rows, row)
        : isDuplicateRow(rows, lines, lastAcceptedRow, row)
    ) {
      duplicates++;
      continue;
    }
    if (pushRate !== undefined) {
      if (pushRate.rejected !== undefined) {
        reject(row, "per_stream_rate_limit", pushRate.rejected);
        continue;
      }
    } else if (context.rate !== undefined) {
      const size = ends[row]! - starts[row]!;
      if (!takeRateTokens(stream, size, context)) {
        const text = formatStreamRateExceeded(context.rate.rate, stream.labelText, size);
        reject(row, "per_stream_rate_limit", text);
        continue;
      }
    }
    const isNewest = !hasNewest || high > newestHigh || (high === newestHigh && low > newestLow);
    let lateDay: number | undefined;
    // The newest entry cannot be too old, so it skips this check.
    if (!isNewest) {
      const oldestAcceptable = joinHalves(newestLow, newestHigh) - (context.ordered ? 0n : window);
      if (times[row]! < oldestAcceptable) {
        if (context.ordered) reject(row, "out_of_order", OUT_OF_ORDER);
        else if (context.acceptsLate) lateDay = Math.floor(nsToMs(times[row]!) / DAY_MS);
        else reject(row, "too_far_behind", formatTooFarBehind(times[row]!, oldestAcceptable));
        if (lateDay === undefined) continue;
      } else if (openChunk !== undefined && wouldSpanTooLong(openChunk, high)) {
        lateDay = Math.floor(nsToMs(times[row]!) / DAY_MS);
      }
    }
    if (hashes !== undefined && isNewest && !(toMsCeil(low, high) < stream.nextCutMs!)) {
      const period = { previousMs: toMsCeil(newestLow, newestHigh), timeMs: toMsCeil(low, high) };
      const reason = passCut(stream, openChunk, period, context.settings);
      if (reason !== undefined) {
        openChunk!.closed = true;
        openChunk!.closeReason = reason;
        filledChunkBytes += openChunk!.builder.compressedSize;
        openChunk = undefined;
      }
    }
    let chunk = lateDay === undefined ? openChunk : ifOpen(stream.lateChunks?.get(lateDay));
    const isTooLong = isNewest && chunk !== undefined && wouldSpanTooLong(chunk, high);
    if (chunk === undefined || isTooLong || !chunk.builder.hasSpaceFor(rows, row)) {
      if (chunk !== undefined) {
        chunk.closed = true;
        if (isTooLong) chunk.closeReason = "max_age";
        filledChunkBytes += chunk.builder.compressedSize;
      }
      chunk = addChunk(stream, times[row]!, context, isTooLong ? undefined : chunk);
      if (lateDay === undefined) openChunk = chunk;
      else {
        chunk.lateDay = lateDay;
        (stream.lateChunks ??= new Map()).set(lateDay, chunk);
      }
    }
    if (high < chunk.minHigh!) chunk.minHigh = high;
    if (high > chunk.maxHigh!) chunk.maxHigh = high;
    const isShared = rowBuffer && chunk.builder.tryShare(rows, row, rowBuffer, stream.sequence);
    const isDuplicate = !isShared && chunk.builder.append(rows, row, end) === "duplicate";
    isLastEntryNewest = !isDuplicate && (isNewest || isTied);
    if (isDuplicate) duplicates++;
    else {
      if (hashes !== undefined) chunk.digests?.add(lanes, hashes, row, first);
      // No index or query has yet seen the time after another row of this push.
      if (!isNewest || !hasAppendedNewest)
        noteAppended(chunk, toMsCeil(low, high), toMsCeil(newestLow, newestHigh), context.nowMs);
    }
    if (row === first) extended = isNewest ? chunk : undefined;
    else if (chunk !== extended) extended = undefined;
    chunk.lastUpdatedMs = context.nowMs;
    // `row` is ahead of `count` once an earlier row has been skipped.
    if (row - first > count) accepted ??= identityIndexes(count, end - first);
    if (accepted !== undefined) accepted[count] = row - first;
    count++;
    lastAcceptedRow = row;
    if (isNewest) {
      hasNewest = true;
      hasAppendedNewest = true;
      newestHigh = high;
      newestLow = low;
    }
  }

  if (count > 0) {
    // The cached summary does not cover the new rows.
    stream.summary = undefined;
    stream.entryCount += count;
    stream.isLastEntryNewest = isLastEntryNewest;
    stream.highestLow = newestLow;
    stream.highestHigh = newestHigh;
  }
  return {
    rows:
      count === end - first
        ? undefined
        : (accepted ?? identityIndexes(count, count)).subarray(0, count),
    extended: count === end - first && duplicates === 0 ? extended : undefined,
    count,
    duplicates,
    rejected,
    discarded: discarded ?? NOTHING_DISCARDED,
    listed,
    lastRejection,
    filledChunkBytes,
  };
}

/**
 * Just under a day, in units of a timestamp's high half (2^32 ns). Retention deletes a chunk when its
 * newest line has expired, so no line outlives its period by more than this.
 */
const MAX_SPAN_HIGH = Math.floor((DAY_MS * 1e6) / 2 ** 32) - 1;

function wouldSpanTooLong({ minHigh, maxHigh }: MemChunk, high: number): boolean {
  return high - minHigh! > MAX_SPAN_HIGH || maxHigh! - high > MAX_SPAN_HIGH;
}

const NOTHING_DISCARDED: ReadonlyMap<RejectionReason, Discarded> = new Map();

/** Returns the indexes 0 to `count` - 1 in an array of length `size`. */
function identityIndexes(count: number, size: number): Uint32Array {
  const rows = new Uint32Array(size);
  for (let row = 0; row < count; row++) rows[row] = row;
  return rows;
}

/**
 * Whether a row duplicates the last entry of an earlier push, and that entry is durable. Earlier
 * entries may not be, so their duplicates must be written to the WAL. Returning false is always
 * safe, because the chunk, its readers and its flush drop duplicates too.
 */
function duplicatesLastEntry(
  { isLastEntryNewest, unloggedCounter }: Stream,
  openChunk: MemChunk | undefined,
  rows: Block,
  row: number,
): boolean {
  if (!isLastEntryNewest || unloggedCounter !== undefined) return false;
  return openChunk?.builder.endsWith(rows, row) ?? false;
}

/** Whether two rows of a block have the same timestamp, line and metadata. */
export function isDuplicateRow(
  rows: Block,
  lines: TimedLines,
  previous: number,
  row: number,
): boolean {
  // Fast path: most rows already differ in the low half of their timestamps.
  if (lines.lanes[2 * row] !== lines.lanes[2 * previous]) return false;
  if (!sameTimeAndLine(lines, previous, row)) return false;
  const { metadata } = rows;
  return (
    metadata === undefined || samePairs(getRowPairs(metadata, previous), getRowPairs(metadata, row))
  );
}

type RateContext = Pick<AppendContext, "rate" | "nowMs">;

/** Applies the stream's rate limit to all rows of a push at once. */
export function rateLimitWholePush(
  stream: Stream,
  pushed: StreamRows,
  context: RateContext,
): PushRateDecision {
  const size = countLineBytes(pushed);
  if (context.rate === undefined || takeRateTokens(stream, size, context))
    return { rejected: undefined };
  return { rejected: formatStreamRateExceeded(context.rate.rate, stream.labelText, size) };
}

function takeRateTokens(stream: Stream, size: number, { rate, nowMs }: RateContext): boolean {
  stream.rateLimitBucket ??= new TokenBucket(rate!.burst, nowMs);
  return stream.rateLimitBucket.take(size, rate!, nowMs);
}

/** Tells the index and the cached results about a row. `newestMs` is the stream's before that row. */
function noteAppended(chunk: MemChunk, timeMs: number, newestMs: number, nowMs: number): void {
  const { coverage, history } = chunk;
  coverage?.noteAppended(timeMs, nowMs);
  if (history === undefined || timeMs > newestMs) return;
  history.lateAppends++;
  history.maxLateMs = Math.max(history.maxLateMs, newestMs - timeMs);
}

/** Returns the newest chunk that is not for late lines. */
export function findCurrentChunk({ chunks }: Stream): MemChunk | undefined {
  let index = chunks.length - 1;
  while (index >= 0 && chunks[index]!.lateDay !== undefined) index--;
  return index < 0 ? undefined : chunks[index];
}

function ifOpen(chunk: MemChunk | undefined): MemChunk | undefined {
  return chunk?.closed ? undefined : chunk;
}

/** Starts a new chunk. `full` is the chunk that it follows, and serves only to size its buffers. */
function addChunk(
  stream: Stream,
  time: bigint,
  { newChunk, nowMs, settings }: AppendContext,
  full?: MemChunk,
): MemChunk {
  const high = Number(time >> 32n) | 0;
  const chunk: MemChunk = {
    builder: newChunk(time),
    minHigh: high,
    maxHigh: high,
    lastUpdatedMs: nowMs,
    bufferedSinceMs: undefined,
    coverage: undefined,
    history: undefined,
    lastSlice: undefined,
    closed: false,
    flushedMs: undefined,
    indexed: false,
    digests: settings.isReplicated ? new ChunkDigests() : undefined,
  };
  if (full !== undefined) chunk.builder.preallocateFrom(full.builder);
  stream.chunks.push(chunk);
  return chunk;
}

/**
 * Appends the rows of a push to a stream, one after the other: drops a repeat of the last entry, refuses
 * what is over the rate or too old, and puts the rest into the open chunk. Accepted late lines go into a
 * chunk for their day: in the open one they would add it to the index of every day in between.
 */

import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import { type Block, lineBytes } from "../../model/block.ts";
import { DAY_MS } from "../../model/schema.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import {
  getRowPairs,
  samePairs,
  sameTimeAndLine,
  type TimedLines,
} from "../../storage/chunk/entry-equality.ts";
import type { ChunkMaker } from "./chunk-maker.ts";
import {
  OUT_OF_ORDER,
  type RefusalReason,
  type RefusedEntry,
  streamRateExceeded,
  tooFarBehind,
} from "./refusals.ts";
import type { IngesterSettings } from "./settings.ts";
import type { MemChunk, Stream } from "./stream.ts";

export interface AppendContext {
  readonly nowMs: number;
  /** Entries further behind the newest than this are late, nanoseconds. */
  readonly window: bigint;
  readonly acceptsLate: boolean;
  /** `unordered_writes: false`: no entry may be older than the newest. */
  readonly ordered: boolean;
  /** Bytes a second and at once; undefined means no limit. */
  readonly rate: { readonly rate: number; readonly burst: number } | undefined;
  /** Where streams are divided the rate was asked for all rows of a push at once: all or none. */
  readonly ofPush: RateOfPush | undefined;
  readonly refusalsListed: number;
  readonly newChunk: ChunkMaker;
}

export interface RateOfPush {
  /** Why no row is taken, if so. */
  readonly refused: string | undefined;
}

export interface Appended {
  /** Rows that were taken, in order; undefined when all were. */
  readonly rows: Uint32Array | undefined;
  readonly count: number;
  /** Repeats of what the chunk or stream had. */
  readonly duplicates: number;
  readonly refused: number;
  /** What was refused, by reason. */
  readonly discarded: ReadonlyMap<RefusalReason, Discarded>;
  readonly listed: readonly RefusedEntry[];
  readonly lastRefusal: RefusedEntry | undefined;
  /** Packed bytes of chunks that are full since. */
  readonly filled: number;
}

export interface Discarded {
  readonly lines: number;
  readonly bytes: number;
}

export function lateWindow({ maxChunkAgeMs }: IngesterSettings): bigint {
  return (BigInt(maxChunkAgeMs) * NS_PER_MS) / 2n;
}

export function appendRows(stream: Stream, rows: Block, context: AppendContext): Appended {
  /** Undefined while nothing is left out, which is mostly so to the end. */
  let taken: Uint32Array | undefined;
  let count = 0;
  let duplicates = 0;
  let refused = 0;
  let filled = 0;
  let discarded: Map<RefusalReason, Discarded> | undefined;
  const listed: RefusedEntry[] = [];
  let lastRefusal: RefusedEntry | undefined;
  const refuse = (row: number, reason: RefusalReason, text: string) => {
    const refusal = { time: rows.times[row]!, reason, text };
    discarded ??= new Map();
    const before = discarded.get(reason) ?? { lines: 0, bytes: 0 };
    const bytes = before.bytes + rows.ends[row]! - rows.starts[row]!;
    discarded.set(reason, { lines: before.lines + 1, bytes });
    refused++;
    if (listed.length < context.refusalsListed) listed.push(refusal);
    lastRefusal = refusal;
  };

  const { times, starts, ends } = rows;
  // Times are compared by halves: a BigInt a row would cost more than taking the row.
  const lanes = toLanes(times);
  const lines = { lanes, text: rows.text, starts, ends };
  let [highestHigh, highestLow] = halvesOf(stream.highestTime ?? 0n);
  const { window, ofPush } = context;
  let hasHighest = stream.highestTime !== undefined;
  /** The row that was taken last; before the first, the stream remembers its own. */
  let last = -1;
  let current = ifOpen(stream.chunks.findLast(({ lateDay }) => lateDay === undefined));
  for (let row = 0; row < rows.rows; row++) {
    const low = lanes[2 * row]!;
    const high = lanes[2 * row + 1]! | 0;
    if (last < 0 ? stream.repeatsLast(rows, row) : repeatsRow(rows, lines, last, row)) {
      duplicates++;
      continue;
    }
    if (ofPush !== undefined) {
      if (ofPush.refused !== undefined) {
        refuse(row, "per_stream_rate_limit", ofPush.refused);
        continue;
      }
    } else if (context.rate !== undefined) {
      const size = ends[row]! - starts[row]!;
      if (!takeRate(stream, size, context)) {
        const text = streamRateExceeded(context.rate.rate, stream.labelText, size);
        refuse(row, "per_stream_rate_limit", text);
        continue;
      }
    }
    const isNewest =
      !hasHighest || high > highestHigh || (high === highestHigh && low > highestLow);
    let lateDay: number | undefined;
    // Fast path: what is newer than everything is not too old.
    if (!isNewest) {
      const oldest = joinHalves(highestHigh, highestLow) - (context.ordered ? 0n : window);
      if (times[row]! < oldest) {
        if (context.ordered) refuse(row, "out_of_order", OUT_OF_ORDER);
        else if (context.acceptsLate) lateDay = Math.floor(nsToMs(times[row]!) / DAY_MS);
        else refuse(row, "too_far_behind", tooFarBehind(times[row]!, oldest));
        if (lateDay === undefined) continue;
      }
    }
    let chunk = lateDay === undefined ? current : ifOpen(stream.lateChunks?.get(lateDay));
    const isLeap = isNewest && high - highestHigh > LEAP_HIGH && isTooLong(chunk, times[row]!);
    if (chunk === undefined || isLeap || !chunk.builder.hasSpaceFor(rows, row)) {
      if (chunk !== undefined) {
        chunk.closed = true;
        filled += chunk.builder.compressedSize;
      }
      chunk = addChunk(stream, times[row]!, context, isLeap ? undefined : chunk);
      if (lateDay === undefined) current = chunk;
      else {
        chunk.lateDay = lateDay;
        (stream.lateChunks ??= new Map()).set(lateDay, chunk);
      }
    }
    if (chunk.builder.append(rows, row) === "duplicate") duplicates++;
    chunk.lastUpdatedMs = context.nowMs;
    if (row > count) taken ??= rowsBelow(count, rows.rows);
    if (taken !== undefined) taken[count] = row;
    count++;
    last = row;
    if (isNewest) {
      hasHighest = true;
      highestHigh = high;
      highestLow = low;
    }
  }

  if (count > 0) {
    stream.held = undefined;
    stream.entryCount += count;
    stream.keepLast(rows, last);
    const isHighest = lanes[2 * last] === highestLow && (lanes[2 * last + 1]! | 0) === highestHigh;
    // Mostly one value is enough for both.
    stream.highestTime = isHighest ? stream.lastTime : joinHalves(highestHigh, highestLow);
  }
  return {
    rows: count === rows.rows ? undefined : (taken ?? rowsBelow(count, count)).subarray(0, count),
    count,
    duplicates,
    refused,
    discarded: discarded ?? NOTHING_DISCARDED,
    listed,
    lastRefusal,
    filled,
  };
}

/** Ten minutes in the higher half of nanoseconds: after a shorter step nobody asks how long a chunk is. */
const LEAP_HIGH = 140;
/**
 * A chunk is named in the index of every day that it touches. One line of a clock that was not set yet,
 * with the next one in the same chunk, would be in twenty thousand of them.
 */
const CHUNK_NS_MAX = 7n * 86_400n * 1_000_000_000n;

function isTooLong(chunk: MemChunk | undefined, time: bigint): boolean {
  if (chunk === undefined || chunk.builder.rows === 0) return false;
  return time - chunk.builder.bounds().minTime > CHUNK_NS_MAX;
}

const NOTHING_DISCARDED: ReadonlyMap<RefusalReason, Discarded> = new Map();

/** The first rows, in a list with room for `size`. */
function rowsBelow(count: number, size: number): Uint32Array {
  const rows = new Uint32Array(size);
  for (let row = 0; row < count; row++) rows[row] = row;
  return rows;
}

function halvesOf(time: bigint): [high: number, low: number] {
  return [Number(BigInt.asIntN(32, time >> 32n)), Number(BigInt.asUintN(32, time))];
}

function joinHalves(high: number, low: number): bigint {
  return (BigInt(high) << 32n) | BigInt(low);
}

export function repeatsRow(rows: Block, lines: TimedLines, before: number, row: number): boolean {
  // Fast path: most rows are a nanosecond apart at least.
  if (lines.lanes[2 * row] !== lines.lanes[2 * before]) return false;
  if (!sameTimeAndLine(lines, before, row)) return false;
  const { metadata } = rows;
  return (
    metadata === undefined || samePairs(getRowPairs(metadata, before), getRowPairs(metadata, row))
  );
}

type RateContext = Pick<AppendContext, "rate" | "nowMs">;

/** Asks for the rate of all rows that a push has for the stream. */
export function takeWholePush(stream: Stream, rows: Block, context: RateContext): RateOfPush {
  const size = lineBytes(rows);
  if (context.rate === undefined || takeRate(stream, size, context)) return { refused: undefined };
  return { refused: streamRateExceeded(context.rate.rate, stream.labelText, size) };
}

function takeRate(stream: Stream, size: number, { rate, nowMs }: RateContext): boolean {
  stream.bucket ??= new TokenBucket(rate!.burst, nowMs);
  return stream.bucket.take(size, rate!, nowMs);
}

function ifOpen(chunk: MemChunk | undefined): MemChunk | undefined {
  return chunk?.closed ? undefined : chunk;
}

function addChunk(
  stream: Stream,
  time: bigint,
  { newChunk, nowMs }: AppendContext,
  full?: MemChunk,
): MemChunk {
  const chunk: MemChunk = {
    builder: newChunk(time),
    lastUpdatedMs: nowMs,
    closed: false,
    flushedMs: undefined,
    indexed: false,
  };
  if (full !== undefined) chunk.builder.preallocateFrom(full.builder);
  stream.chunks.push(chunk);
  return chunk;
}

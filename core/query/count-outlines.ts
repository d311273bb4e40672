/** Counts the spans of a metric query whose outlines are enough for it, and leaves the others to be read. */

import type { Pacer } from "../concurrency/pacer.ts";
import { startedAhead } from "../concurrency/started-ahead.ts";
import type { Outline, OutlineNeed } from "../model/outline.ts";
import type { ScanStats } from "../model/stats.ts";
import { msCeilOf, msOf, NS_PER_MS, nsOf } from "../model/time.ts";
import type { MsWindow } from "./cut-rows.ts";
import type { SpansInOrder } from "./exchange/partition.ts";
import type { RowCounter } from "./row-counter.ts";
import { byLow, cutTo, type OrderedSpan } from "./scan/scan-order.ts";

/** Outlines that are fetched at once. */
const AHEAD = 32;
/** Further off than any time of 64 bits. */
const FAR = 1n << 64n;

export interface Counting {
  readonly need: OutlineNeed;
  readonly counter: RowCounter;
  readonly stats: ScanStats;
  readonly pacer: Pacer;
}

/**
 * Gives what is not counted. What two spans may both hold is told apart by its text, so each counts for the time that no other
 * has. Chunks of a stream with several senders overlap at their ends, which are left:
 *
 *     |------- counted -------|~~|
 *                             |~~|------- counted -------|
 */
export async function countOutlines(
  streams: readonly SpansInOrder[],
  { need, counter, stats, pacer }: Counting,
): Promise<readonly SpansInOrder[]> {
  const alone = streams.flatMap(({ spans }) => mostlyAlone(spans));
  const promising = new Set(alone.filter(({ span }) => span.outline !== undefined));
  if (promising.size === 0) return streams;
  const outlines = startedAhead([...promising], AHEAD, ({ span }) => span.outline!(need));
  const outlineOf = async (span: OrderedSpan | undefined) =>
    span && promising.has(span) ? withRows((await outlines.next()).value[1]) : undefined;
  const left: SpansInOrder[] = [];
  for (const { stream, spans } of streams) {
    const uncounted: OrderedSpan[] = [];
    let reached = -FAR;
    let ofNext = await outlineOf(spans[0]);
    for (const [index, span] of spans.entries()) {
      const outline = ofNext;
      ofNext = await outlineOf(spans[index + 1]);
      // The index knows milliseconds, of which a busy stream's chunks share one; outlines know better.
      const next = least(firstOf(spans[index + 1], ofNext), spans[index + 2]?.low);
      // What was cut off a span is somebody else's.
      const after = span.low > span.span.minTime ? most(reached, span.low - 1n) : reached;
      const end = span.high < span.span.maxTime ? span.high + 1n : FAR;
      const window = outline && windowBetween(outline, after, least(next, end));
      const rows = window && counter.take(stream, outline, window);
      uncounted.push(...(rows === undefined ? [span] : outside(span, window!)));
      stats.decompressedLines += rows ?? 0;
      stats.postFilterLines += rows ?? 0;
      reached = most(reached, least(outline?.maxTime ?? span.high, end - 1n));
      await pacer.step();
    }
    if (uncounted.length > 0) left.push({ stream, spans: uncounted.sort(byLow) });
  }
  return left;
}

function least(a = FAR, b = FAR): bigint {
  return a < b ? a : b;
}

function most(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

/** No row of the span is before this. */
function firstOf(span: OrderedSpan | undefined, outline: Outline | undefined): bigint | undefined {
  if (span === undefined || outline === undefined) return span?.low;
  return span.low > span.span.minTime ? most(span.low, outline.minTime) : outline.minTime;
}

/** Whole milliseconds between two moments, without an end where no row is beyond; undefined when there are none. */
function windowBetween(
  { minTime, maxTime }: Outline,
  after: bigint,
  before: bigint,
): MsWindow | undefined {
  const afterMs = after < minTime ? -Infinity : msCeilOf(after);
  const lastMs = before > maxTime ? Infinity : msOf(before - 1n);
  return afterMs < lastMs ? { afterMs, lastMs } : undefined;
}

function outside(span: OrderedSpan, { afterMs, lastMs }: MsWindow): OrderedSpan[] {
  return [
    ...(Number.isFinite(afterMs) ? cutTo(span, { low: span.low, high: nsOf(afterMs) }) : []),
    ...(Number.isFinite(lastMs) ? cutTo(span, { low: nsOf(lastMs) + 1n, high: span.high }) : []),
  ];
}

/** Those that share no more than half of their time with others, or a millisecond at each end. */
export function mostlyAlone(spans: readonly OrderedSpan[]): OrderedSpan[] {
  let reached = -FAR;
  return spans.filter(({ low, high }, index) => {
    const alone = least(high, spans[index + 1]?.low) - (reached > low ? reached : low);
    if (high > reached) reached = high;
    return alone + 2n * NS_PER_MS >= (high - low) / 2n;
  });
}

/** One without rows has no bounds. */
function withRows(outline: Outline | undefined): Outline | undefined {
  return outline?.rows === 0 ? undefined : outline;
}

/**
 * The querier's side of aggregation pushdown. If only one ingester has data for a time window of a
 * stream, that ingester aggregates the window and returns a partial result. Where sources overlap,
 * the querier fetches the lines and deduplicates them itself.
 *
 *     ingester        |------------------------|
 *     stored chunk  |------|
 *     aggregated by  querier|     ingester
 */
import { ReaderLost } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { NS_PER_MS } from "../../../model/time.ts";
import type {
  RemoteReader,
  RemoteSpan,
  Span,
  StreamWindow,
  UnlistedStreams,
} from "../../../ports/log-source.ts";
import type { PartialResult } from "../operators/partial-aggregate.ts";
import { isConsistent } from "../operators/range/packed-series.ts";
import { decodeMessage, encodeMessage } from "../plan/message.ts";
import type { MetricFragment } from "../plan/physical.ts";
import {
  byLow,
  clipSpan,
  type OrderedSpan,
  type ScanBounds,
  widenToWholeMs,
} from "../spans/scan-order.ts";
import type { SpansInOrder } from "../spans/scan-ranges.ts";

/** Collects the windows that each ingester will aggregate for one scan. */
export class Pushdown {
  /** Each reader is the connection to one ingester. */
  readonly #windows = new Map<RemoteReader, StreamWindow[]>();

  /**
   * Takes the spans (time ranges in each source) of one stream. Claims the windows that can be
   * pushed down, and returns the spans that the querier must read.
   */
  claimWindows(input: SpansInOrder): SpansInOrder {
    const { stream, spans } = input;
    if (spans.every(({ span }) => pushdownTarget(span) === undefined)) return input;
    // Most streams have chunks that follow each other, so no interval has to be cut.
    if (areApart(spans)) {
      const localSpans: OrderedSpan[] = [];
      for (const span of spans) {
        const target = pushdownTarget(span.span);
        if (target === undefined) localSpans.push(span);
        else this.#addWindow(target, span);
      }
      return { stream, spans: localSpans };
    }
    const localSpans = spans.filter(({ span }) => pushdownTarget(span) === undefined);
    const targets = spans.flatMap(({ span }) => pushdownTarget(span) ?? []);
    const targetByReader = new Map(targets.map((target) => [target.reader, target]));
    for (const remote of targetByReader.values()) {
      const isFromReader = ({ span }: OrderedSpan) =>
        pushdownTarget(span)?.reader === remote.reader;
      const readerSpans = spans.filter(isFromReader);
      const otherIntervals = mergeIntervals(
        spans.filter((span) => !isFromReader(span)).map(widenToWholeMs),
      );
      for (const bounds of subtractIntervals(mergeIntervals(readerSpans), otherIntervals))
        this.#addWindow(remote, bounds);
      for (const span of readerSpans)
        for (const bounds of otherIntervals)
          localSpans.push(...clipSpan(span, bounds).map(fetchableSpan));
    }
    return { stream, spans: localSpans.sort(byLow) };
  }

  #addWindow({ reader, stream }: NonNullable<RemoteSpan["pushdown"]>, { low, high }: ScanBounds) {
    this.#windows
      .getOrInsertComputed(reader, () => [])
      .push({ stream, minTime: low, maxTime: high });
  }

  /** Starts the partial aggregation of the claimed windows on all readers concurrently. */
  start(plan: MetricFragment): Promise<PartialResult>[] {
    return Array.from(this.#windows, ([reader, windows]) =>
      pushDown(plan, { collect: (work) => reader.collect(work, windows) }),
    );
  }
}

export async function pushDown(
  { scan, leaves, steps }: MetricFragment,
  lines: Pick<UnlistedStreams, "collect">,
): Promise<PartialResult> {
  FAST_PATHS.pushdown.uses++;
  return decodeResult(await lines.collect(encodeMessage({ scan, leaves, steps })), leaves.length);
}

/**
 * Decodes an ingester's partial result. Throws ReaderLost if it is invalid, so that the query
 * starts over without pushdown.
 */
export function decodeResult(bytes: Uint8Array, leafCount: number): PartialResult {
  let cause: unknown;
  try {
    const result = decodeMessage<PartialResult>(bytes);
    const isLeaf = (leaf: number) => Number.isInteger(leaf) && leaf >= 0 && leaf < leafCount;
    if (result.partials.every(([leaf, series]) => isLeaf(leaf) && isConsistent(series)))
      return result;
  } catch (error) {
    cause = error;
  }
  throw new ReaderLost("an ingester returned an invalid partial result", { cause });
}

/**
 * Returns the ingester and stream behind a span, or undefined if the span does not support
 * pushdown.
 */
function pushdownTarget(span: Span) {
  return span.kind === "remote" ? span.pushdown : undefined;
}

/** Whether the spans ascend, and no two have rows of the same millisecond. */
function areApart(spans: readonly ScanBounds[]): boolean {
  for (let index = 1; index < spans.length; index++)
    if (spans[index]!.low - spans[index - 1]!.high < NS_PER_MS) return false;
  return true;
}

/** Returns a remote span that fetches only the rows from `low` to `high`. */
function fetchableSpan({ span, age, low, high }: OrderedSpan): OrderedSpan {
  const { reader, stream } = pushdownTarget(span)!;
  const fraction = Number(high - low + 1n) / Number(span.maxTime - span.minTime + 1n);
  const window = { stream, minTime: low, maxTime: high };
  return { span: reader.windowSpan(window, Math.ceil(fraction * span.bytes)), age, low, high };
}

/** Returns the union of the intervals, sorted and with adjacent intervals merged. */
function mergeIntervals(intervals: readonly ScanBounds[]): ScanBounds[] {
  const merged: { low: bigint; high: bigint }[] = [];
  for (const { low, high } of intervals.toSorted(byLow)) {
    const last = merged.at(-1);
    if (last === undefined || low > last.high + 1n) merged.push({ low, high });
    else if (high > last.high) last.high = high;
  }
  return merged;
}

/**
 * Yields the parts of the intervals that no hole covers. Both inputs must be sorted and disjoint.
 */
function* subtractIntervals(intervals: readonly ScanBounds[], holes: readonly ScanBounds[]) {
  for (let { low, high } of intervals) {
    for (const hole of holes) {
      if (hole.high < low || hole.low > high) continue;
      if (hole.low > low) yield { low, high: hole.low - 1n };
      low = hole.high + 1n;
    }
    if (low <= high) yield { low, high };
  }
}

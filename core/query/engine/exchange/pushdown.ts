import { ReaderLost } from "../../../model/errors.ts";
import type { RemoteReader, Span, StreamWindow } from "../../../ports/log-source.ts";
import type { MetricResult } from "../operators/partial-aggregate.ts";
import { isConsistent } from "../operators/range/packed-series.ts";
import { decodeMessage, encodeMessage } from "../plan/message.ts";
import type { MetricFragment } from "../plan/physical.ts";
import {
  byLow,
  clipSpan,
  inWholeMs,
  type OrderedSpan,
  type ScanBounds,
} from "../scan/scan-order.ts";
import type { SpansInOrder } from "./partition.ts";

export class Pushdown {
  readonly #windows = new Map<RemoteReader, StreamWindow[]>();

  /** Claims the windows that can be pushed down, and returns the spans to read locally. */
  take(input: SpansInOrder): SpansInOrder {
    const { stream, spans } = input;
    if (spans.every(({ span }) => pushdownTarget(span) === undefined)) return input;
    const local = spans.filter(({ span }) => pushdownTarget(span) === undefined);
    const remotes = spans.flatMap(({ span }) => pushdownTarget(span) ?? []);
    for (const remote of new Map(remotes.map((each) => [each.reader, each])).values()) {
      const isOwn = ({ span }: OrderedSpan) => pushdownTarget(span)?.reader === remote.reader;
      const own = spans.filter(isOwn);
      const others = mergeIntervals(spans.filter((span) => !isOwn(span)).map(inWholeMs));
      for (const { low, high } of subtractIntervals(mergeIntervals(own), others)) {
        const windows = this.#windows.get(remote.reader) ?? [];
        windows.push({ stream: remote.stream, minTime: low, maxTime: high });
        this.#windows.set(remote.reader, windows);
      }
      for (const span of own)
        for (const bounds of others) local.push(...clipSpan(span, bounds).map(fetchableSpan));
    }
    return { stream, spans: local.sort(byLow) };
  }

  /** Starts the partial aggregation of the claimed windows on all readers concurrently. */
  start({ scan, leaves, steps }: MetricFragment): Promise<MetricResult>[] {
    return Array.from(this.#windows, async ([reader, windows]) => {
      const fragment = encodeMessage({ scan, leaves, steps });
      return decodeResult(await reader.collect(fragment, windows), leaves.length);
    });
  }
}

/** Throws ReaderLost for an invalid result, so that the query starts over without pushdown. */
export function decodeResult(bytes: Uint8Array, leafCount: number): MetricResult {
  let cause: unknown;
  try {
    const result = decodeMessage<MetricResult>(bytes);
    const isLeaf = (leaf: number) => Number.isInteger(leaf) && leaf >= 0 && leaf < leafCount;
    if (result.partials.every(([leaf, series]) => isLeaf(leaf) && isConsistent(series)))
      return result;
  } catch (error) {
    cause = error;
  }
  throw new ReaderLost("an ingester returned an invalid partial result", { cause });
}

function pushdownTarget(span: Span) {
  return span.kind === "remote" ? span.pushdown : undefined;
}

/** A span that fetches only the rows within these bounds. */
function fetchableSpan({ span, age, low, high }: OrderedSpan): OrderedSpan {
  const { reader, stream } = pushdownTarget(span)!;
  const share = Number(high - low + 1n) / Number(span.maxTime - span.minTime + 1n);
  const window = { stream, minTime: low, maxTime: high };
  return { span: reader.windowSpan(window, Math.ceil(share * span.bytes)), age, low, high };
}

/** The union, as sorted intervals that do not touch. */
function mergeIntervals(all: readonly ScanBounds[]): ScanBounds[] {
  const times: { low: bigint; high: bigint }[] = [];
  for (const { low, high } of all.toSorted(byLow)) {
    const last = times.at(-1);
    if (last === undefined || low > last.high + 1n) times.push({ low, high });
    else if (high > last.high) last.high = high;
  }
  return times;
}

/** Both inputs must be sorted and disjoint. */
function* subtractIntervals(times: readonly ScanBounds[], holes: readonly ScanBounds[]) {
  for (let { low, high } of times) {
    for (const hole of holes) {
      if (hole.high < low || hole.low > high) continue;
      if (hole.low > low) yield { low, high: hole.low - 1n };
      low = hole.high + 1n;
    }
    if (low <= high) yield { low, high };
  }
}

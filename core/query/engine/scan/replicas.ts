/**
 * Removes duplicate data from the spans (usually chunks) of a replicated stream without reading
 * their lines. Replicas cut chunks at different times, so chunks are compared by digests: additive
 * checksums of the entries in a time interval.
 *
 *     |------- a1 -------|---------- a2 ----------|
 *               |~~~~~~~~~~ b ~~~~~~~~~~|
 *
 * In any interval where digest(a1) + digest(a2) = digest(b), one side is redundant. Other intervals
 * are bisected, down to the digests' resolution. The remaining duplicates are removed when the
 * lines are read.
 */
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { coveredRange, type Digest, type Digests, digestRange } from "../../../model/digests.ts";
import { msToNs, NS_PER_MS, nsToMsCeil } from "../../../model/time.ts";
import { areDisjoint, byLow, clipSpan, type OrderedSpan } from "../spans/scan-order.ts";

/** An interval with more spans than this is bisected without comparing them. */
const MAX_COMPARED_SPANS = 8;
/**
 * At most this many duplicate intervals (gaps) are cut out of a span, longest first. Each gap costs
 * another block decode.
 */
const MAX_GAPS = 8;

const LANES_PER_RANK = 4 * MAX_COMPARED_SPANS;

/** The Unix milliseconds [fromMs, endMs). */
interface Interval {
  readonly fromMs: number;
  readonly endMs: number;
}

/**
 * One replica's span with its digests, called a copy in this file. The inherited interval is the
 * time that the digests cover.
 */
interface ReplicaSpan extends Interval {
  readonly span: OrderedSpan;
  readonly digests: Digests;
  /** The part of the span that the query reads. */
  readonly queried: Interval;
  /**
   * A guess at which replica wrote the span: spans that follow one another in time get the same
   * lane number. Duplicates are always dropped from the higher lane, so that whole chunks become
   * redundant and need not be fetched.
   */
  readonly lane: number;
  /** The intervals found to be duplicates, in time order. */
  readonly dropped: Interval[];
}

/**
 * Returns the spans sorted by start, with duplicate intervals cut out. All spans must be clipped to
 * the same time range, because any span may stand in for another with equal digests.
 */
export async function dropDuplicates(
  spans: readonly OrderedSpan[],
  digestsBySpan: ReadonlyMap<OrderedSpan, Digests | undefined>,
  pacer: Pacer,
): Promise<readonly OrderedSpan[]> {
  const copies = assignLanes(spans, digestsBySpan);
  if (copies.length < 2) return spans;
  const fromMs = copies.reduce((least, copy) => Math.min(least, copy.fromMs), Infinity);
  const endMs = copies.reduce((most, copy) => Math.max(most, copy.endMs), -Infinity);
  // Digests cover aligned intervals whose length is a power of two. Two of those cover all copies.
  let widthMs = 1;
  while (widthMs < endMs - fromMs) widthMs *= 2;
  const firstMs = Math.floor(fromMs / widthMs) * widthMs;
  const stack = bisect({ fromMs: firstMs, endMs: firstMs + 2 * widthMs }, copies);
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const remaining = dropRedundantCopies(next.interval, next.copies);
    if (remaining.length >= 2) stack.push(...bisect(next.interval, remaining));
    const pause = pacer.step();
    if (pause !== undefined) await pause;
  }
  const others = spans.filter((span) => digestsBySpan.get(span) === undefined);
  return [...others, ...copies.flatMap(remainingSpans)].sort(byLow);
}

/**
 * Returns the spans that overlap enough to make their digests worth reading. The input must be
 * sorted by start.
 */
export function findLikelyReplicas(spans: readonly OrderedSpan[]): readonly OrderedSpan[] {
  if (areDisjoint(spans)) return [];
  let latestEnd = spans[0]!.low;
  // A span is shared if others overlap more than half of it, with a margin of 1 ms at each end.
  const isShared = spans.map(({ low, high }, index) => {
    const next = spans[index + 1]?.low ?? high;
    const exclusiveNs = minBigInt(next, high) - maxBigInt(latestEnd, low);
    if (high > latestEnd) latestEnd = high;
    return exclusiveNs + 2n * NS_PER_MS < (high - low) / 2n;
  });
  // Include the neighbors of a shared span, since a replica may be overlapped for only half of its
  // length.
  return spans.filter((_, index) => isShared[index - 1] || isShared[index] || isShared[index + 1]);
}

/**
 * Wraps each span that has digests, and puts it in the first lane whose previous span has ended.
 */
function assignLanes(
  spans: readonly OrderedSpan[],
  digestsBySpan: ReadonlyMap<OrderedSpan, Digests | undefined>,
): ReplicaSpan[] {
  const laneEnds: bigint[] = [];
  return spans.flatMap((span) => {
    const digests = digestsBySpan.get(span);
    if (digests === undefined) return [];
    // Chunks of one replica may overlap a little.
    const adjustedStart = span.low + (span.high - span.low) / 8n;
    const freeLane = laneEnds.findIndex((end) => end <= adjustedStart);
    const lane = freeLane >= 0 ? freeLane : Math.min(laneEnds.length, MAX_COMPARED_SPANS);
    laneEnds[lane] = span.high;
    const queried = { fromMs: nsToMsCeil(span.low), endMs: nsToMsCeil(span.high) + 1 };
    const rankedLane = lane + LANES_PER_RANK * rankCopy(span);
    return [{ span, digests, queried, lane: rankedLane, dropped: [], ...coveredRange(digests) }];
  });
}

/** The owner's copy is indexed and in memory. A stored one is indexed, and the others are text. */
function rankCopy({ span }: OrderedSpan): number {
  if (span.kind !== "remote") return 1;
  return span.rank ? 1 + span.rank : 0;
}

/**
 * Splits an interval in two, omitting a half that no span needs. The later half comes first, so
 * that a stack pops them in time order.
 */
function bisect(
  { fromMs, endMs }: Interval,
  copies: readonly ReplicaSpan[],
): { interval: Interval; copies: readonly ReplicaSpan[] }[] {
  const middleMs = (fromMs + endMs) / 2;
  const halves = [
    { fromMs: middleMs, endMs },
    { fromMs, endMs: middleMs },
  ];
  return halves
    .filter((half) => copies.some(({ queried }) => overlap(half, queried)))
    .map((interval) => ({ interval, copies }));
}

function overlap(a: Interval, b: Interval): boolean {
  return a.fromMs < b.endMs && a.endMs > b.fromMs;
}

/**
 * Marks the redundant copies as dropped in an interval, and returns the others. The interval's
 * length must be a power of two, and its start a multiple of that length.
 */
function dropRedundantCopies(
  interval: Interval,
  all: readonly ReplicaSpan[],
): readonly ReplicaSpan[] {
  const widthMs = interval.endMs - interval.fromMs;
  let copies = all.filter((copy) => overlap(copy, interval) && copy.digests.widthMs <= widthMs);
  while (copies.length >= 2 && copies.length <= MAX_COMPARED_SPANS) {
    const redundant = findRedundant(copies, interval);
    if (redundant === undefined) break;
    for (const { dropped } of redundant) {
      // Extend the last dropped interval if this one directly follows it.
      const before = dropped.at(-1)?.endMs === interval.fromMs ? dropped.pop()! : interval;
      dropped.push({ fromMs: before.fromMs, endMs: interval.endMs });
    }
    copies = copies.filter((copy) => !redundant.includes(copy));
  }
  return copies;
}

/**
 * The summed digest of up to two spans. `a` and `b` are its two 32-bit checksums, and `lane` is the
 * spans' average lane.
 */
interface DigestSum extends Digest {
  readonly copies: readonly ReplicaSpan[];
  readonly lane: number;
}

/**
 * Finds one or two redundant copies, whose summed digest equals the sum of at most two other
 * copies.
 */
function findRedundant(
  copies: readonly ReplicaSpan[],
  interval: Interval,
): readonly ReplicaSpan[] | undefined {
  const singles: DigestSum[] = copies.map((copy) => ({
    ...digestRange(copy.digests, interval),
    copies: [copy],
    lane: copy.lane,
  }));
  const pairs = singles.flatMap((one, index) =>
    singles.slice(0, index).map((other) => addDigests(one, other)),
  );
  // The empty sum makes a copy redundant if it has no entries in the interval. Its lane of -1
  // ensures that the copy is the one returned.
  const sumsByDigest = new Map<string, DigestSum>([["0 0", { a: 0, b: 0, copies: [], lane: -1 }]]);
  // Singles come first, so two equal sums have no copy in common.
  for (const sum of [...singles, ...pairs]) {
    const key = `${sum.a} ${sum.b}`;
    const equalSum = sumsByDigest.get(key);
    if (equalSum !== undefined) return (equalSum.lane > sum.lane ? equalSum : sum).copies;
    sumsByDigest.set(key, sum);
  }
  return undefined;
}

function addDigests(one: DigestSum, other: DigestSum): DigestSum {
  return {
    a: (one.a + other.a) | 0,
    b: (one.b + other.b) | 0,
    copies: [...one.copies, ...other.copies],
    lane: (one.lane + other.lane) / 2,
  };
}

/** Returns the pieces of a span that are left after its duplicate intervals are cut out. */
function remainingSpans({ span, dropped, fromMs, endMs }: ReplicaSpan): OrderedSpan[] {
  const lengthMs = (gap: Interval) => gap.endMs - gap.fromMs;
  const longest = new Set(dropped.toSorted((a, b) => lengthMs(b) - lengthMs(a)).slice(0, MAX_GAPS));
  const remaining: OrderedSpan[] = [];
  let { low } = span;
  for (const gap of dropped) {
    if (!longest.has(gap)) continue;
    // Timestamps are rounded up to milliseconds.
    const high = msToNs(gap.fromMs - 1);
    if (gap.fromMs > fromMs) remaining.push(...clipSpan(span, { low, high }));
    if (gap.endMs >= endMs) return remaining;
    low = msToNs(gap.endMs - 1) + 1n;
  }
  return [...remaining, ...clipSpan(span, { low, high: span.high })];
}

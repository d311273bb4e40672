/**
 * Deduplicates a stream's spans without reading them. Replicas store chunks with different boundaries,
 * and digests show in which intervals they hold the same entries:
 *
 *     |------- a1 -------|---------- a2 ----------|        a1 + a2 = b, in the time of b
 *               |~~~~~~~~~~ b ~~~~~~~~~~|
 *
 * Intervals are bisected until the sums agree, down to the stored resolution. The text scan does the rest.
 */
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { coveredRange, type Digest, type Digests, digestRange } from "../../../model/digests.ts";
import { msToNs, NS_PER_MS, nsToMsCeil } from "../../../model/time.ts";
import { areDisjoint, byLow, clipSpan, type OrderedSpan } from "./scan-order.ts";

/** An interval with more spans than this is bisected without comparing them. */
const COMPARED_MAX = 8;
/** Only the longest gaps are cut out of a span, since each one costs another block decode. */
const GAPS_MAX = 8;

interface Interval {
  readonly fromMs: number;
  readonly endMs: number;
}

interface Copy extends Interval {
  readonly span: OrderedSpan;
  readonly digests: Digests;
  /** The bounds of the span. */
  readonly wanted: Interval;
  /** Consecutive spans, usually of one replica, share a lane. Keeping low lanes minimizes fetches. */
  readonly lane: number;
  /** In order. */
  readonly dropped: Interval[];
}

/**
 * The spans sorted by start, with duplicate intervals cut out. All inputs must be clipped to the
 * same window, because one replaces another wherever their digests agree.
 */
export async function dropDuplicates(
  spans: readonly OrderedSpan[],
  found: ReadonlyMap<OrderedSpan, Digests | undefined>,
  pacer: Pacer,
): Promise<readonly OrderedSpan[]> {
  const copies = assignLanes(spans, found);
  if (copies.length < 2) return spans;
  const fromMs = copies.reduce((least, copy) => Math.min(least, copy.fromMs), Infinity);
  const endMs = copies.reduce((most, copy) => Math.max(most, copy.endMs), -Infinity);
  let widthMs = 1;
  while (widthMs < endMs - fromMs) widthMs *= 2;
  const firstMs = Math.floor(fromMs / widthMs) * widthMs;
  const open = bisect({ fromMs: firstMs, endMs: firstMs + 2 * widthMs }, copies);
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const left = dropIn(...next);
    if (left.length >= 2) open.push(...bisect(next[0], left));
    const pause = pacer.step();
    if (pause !== undefined) await pause;
  }
  const others = spans.filter((span) => found.get(span) === undefined);
  return [...others, ...copies.flatMap(remainingSpans)].sort(byLow);
}

/** The spans, sorted by start, whose digests are worth reading. */
export function likelyReplicas(spans: readonly OrderedSpan[]): readonly OrderedSpan[] {
  if (areDisjoint(spans)) return [];
  let reached = spans[0]!.low;
  // Shares more than half of its time, beyond a millisecond at each end.
  const isShared = spans.map(({ low, high }, at) => {
    const next = spans[at + 1]?.low ?? high;
    const alone = (next < high ? next : high) - (reached > low ? reached : low);
    if (high > reached) reached = high;
    return alone + 2n * NS_PER_MS < (high - low) / 2n;
  });
  // One replica of three may have half of its time alone, and the other half in common.
  return spans.filter((_, at) => isShared[at - 1] || isShared[at] || isShared[at + 1]);
}

function assignLanes(
  spans: readonly OrderedSpan[],
  found: ReadonlyMap<OrderedSpan, Digests | undefined>,
): Copy[] {
  const laneEnds: bigint[] = [];
  return spans.flatMap((span) => {
    const digests = found.get(span);
    if (digests === undefined) return [];
    // Chunks of one replica may overlap a little.
    const begun = span.low + (span.high - span.low) / 8n;
    const free = laneEnds.findIndex((end) => end <= begun);
    const lane = free >= 0 ? free : Math.min(laneEnds.length, COMPARED_MAX);
    laneEnds[lane] = span.high;
    const wanted = { fromMs: nsToMsCeil(span.low), endMs: nsToMsCeil(span.high) + 1 };
    return [{ span, digests, wanted, lane, dropped: [], ...coveredRange(digests) }];
  });
}

/** The later half first. A half outside all spans' bounds is omitted. */
function bisect(
  { fromMs, endMs }: Interval,
  copies: readonly Copy[],
): [Interval, readonly Copy[]][] {
  const middleMs = (fromMs + endMs) / 2;
  const halves = [
    { fromMs: middleMs, endMs },
    { fromMs, endMs: middleMs },
  ];
  return halves
    .filter((half) => copies.some(({ wanted }) => overlap(half, wanted)))
    .map((half) => [half, copies]);
}

function overlap(a: Interval, b: Interval): boolean {
  return a.fromMs < b.endMs && a.endMs > b.fromMs;
}

/** Returns the copies that are kept. `time` is a power of two long and aligned to its length. */
function dropIn(time: Interval, all: readonly Copy[]): readonly Copy[] {
  const widthMs = time.endMs - time.fromMs;
  let copies = all.filter((copy) => overlap(copy, time) && copy.digests.widthMs <= widthMs);
  while (copies.length >= 2 && copies.length <= COMPARED_MAX) {
    const redundant = findRedundant(copies, time);
    if (redundant === undefined) break;
    for (const { dropped } of redundant) {
      const before = dropped.at(-1)?.endMs === time.fromMs ? dropped.pop()! : time;
      dropped.push({ fromMs: before.fromMs, endMs: time.endMs });
    }
    copies = copies.filter((copy) => !redundant.includes(copy));
  }
  return copies;
}

interface DigestSum extends Digest {
  readonly copies: readonly Copy[];
  readonly lane: number;
}

/** One or two copies whose digest equals the sum of at most two others. */
function findRedundant(copies: readonly Copy[], time: Interval): readonly Copy[] | undefined {
  const singles: DigestSum[] = copies.map((copy) => ({
    ...digestRange(copy.digests, time),
    copies: [copy],
    lane: copy.lane,
  }));
  const pairs = singles.flatMap((one, index) =>
    singles.slice(0, index).map((other) => addDigests(one, other)),
  );
  const known = new Map<string, DigestSum>([["0 0", { a: 0, b: 0, copies: [], lane: -1 }]]);
  // Singles come first, so two equal sums have no copy in common.
  for (const some of [...singles, ...pairs]) {
    const key = `${some.a} ${some.b}`;
    const same = known.get(key);
    if (same !== undefined) return (same.lane > some.lane ? same : some).copies;
    known.set(key, some);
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

function remainingSpans({ span, dropped, fromMs, endMs }: Copy): OrderedSpan[] {
  const longest = new Set(
    dropped.toSorted((a, b) => b.endMs - b.fromMs - (a.endMs - a.fromMs)).slice(0, GAPS_MAX),
  );
  const left: OrderedSpan[] = [];
  let { low } = span;
  for (const gap of dropped) {
    if (!longest.has(gap)) continue;
    // Timestamps are rounded up to milliseconds.
    const high = msToNs(gap.fromMs - 1);
    if (gap.fromMs > fromMs) left.push(...clipSpan(span, { low, high }));
    if (gap.endMs >= endMs) return left;
    low = msToNs(gap.endMs - 1) + 1n;
  }
  return [...left, ...clipSpan(span, { low, high: span.high })];
}

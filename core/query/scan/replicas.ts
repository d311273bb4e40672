/**
 * Leaves out of a stream's spans what others have too. Replicas that cut their chunks in other places are stored side by side,
 * and their digests tell in which time they have the same entries:
 *
 *     |------- a1 -------|---------- a2 ----------|        a1 + a2 = b, in the time of b
 *               |~~~~~~~~~~ b ~~~~~~~~~~|
 *
 * Time is halved until sums agree or cells are as small as they are stored. What is left over is told apart by its text.
 */
import type { Pacer } from "../../concurrency/pacer.ts";
import { type Digest, type Digests, digestOf, timeOf } from "../../model/digests.ts";
import { msCeilOf, NS_PER_MS, nsOf } from "../../model/time.ts";
import { areDisjoint, byLow, cutTo, type OrderedSpan } from "./scan-order.ts";

/** Of more spans than these in some time, its halves are looked at. */
const COMPARED_MAX = 8;
/** Times that are left out of a span, the longest ones: each piece between them has a block decoded anew. */
const GAPS_MAX = 8;

interface Time {
  readonly fromMs: number;
  readonly endMs: number;
}

interface Copy extends Time {
  readonly span: OrderedSpan;
  readonly digests: Digests;
  /** The bounds of the span. */
  readonly wanted: Time;
  /** Spans that follow one another have one lane, mostly those of a replica. The first lanes stay, so that few are fetched. */
  readonly lane: number;
  /** In order. */
  readonly dropped: Time[];
}

/**
 * The spans, by where they begin, some with narrower bounds or in several pieces. Where they are cut already, all are cut alike: one
 * stands in for another with all that its digests have.
 */
export async function dropCopies(
  spans: readonly OrderedSpan[],
  found: ReadonlyMap<OrderedSpan, Digests | undefined>,
  pacer: Pacer,
): Promise<readonly OrderedSpan[]> {
  const copies = copiesOf(spans, found);
  if (copies.length < 2) return spans;
  const fromMs = copies.reduce((least, copy) => Math.min(least, copy.fromMs), Infinity);
  const endMs = copies.reduce((most, copy) => Math.max(most, copy.endMs), -Infinity);
  let widthMs = 1;
  while (widthMs < endMs - fromMs) widthMs *= 2;
  const firstMs = Math.floor(fromMs / widthMs) * widthMs;
  const open = halvesOf({ fromMs: firstMs, endMs: firstMs + 2 * widthMs }, copies);
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const left = dropIn(...next);
    if (left.length >= 2) open.push(...halvesOf(next[0], left));
    const turn = pacer.step();
    if (turn !== undefined) await turn;
  }
  const others = spans.filter((span) => found.get(span) === undefined);
  return [...others, ...copies.flatMap(leftOf)].sort(byLow);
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

function copiesOf(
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
    const wanted = { fromMs: msCeilOf(span.low), endMs: msCeilOf(span.high) + 1 };
    return [{ span, digests, wanted, lane, dropped: [], ...timeOf(digests) }];
  });
}

/** The later one first. A half of which nothing is wanted is left out. */
function halvesOf({ fromMs, endMs }: Time, copies: readonly Copy[]): [Time, readonly Copy[]][] {
  const middleMs = (fromMs + endMs) / 2;
  const halves = [
    { fromMs: middleMs, endMs },
    { fromMs, endMs: middleMs },
  ];
  return halves
    .filter((half) => copies.some(({ wanted }) => overlap(half, wanted)))
    .map((half) => [half, copies]);
}

function overlap(a: Time, b: Time): boolean {
  return a.fromMs < b.endMs && a.endMs > b.fromMs;
}

/** Gives those that stay, which have all that is dropped. `time` is a power of two long, and begins at a multiple of that. */
function dropIn(time: Time, all: readonly Copy[]): readonly Copy[] {
  const widthMs = time.endMs - time.fromMs;
  let copies = all.filter((copy) => overlap(copy, time) && copy.digests.widthMs <= widthMs);
  while (copies.length >= 2 && copies.length <= COMPARED_MAX) {
    const spare = spareOf(copies, time);
    if (spare === undefined) break;
    for (const { dropped } of spare) {
      const before = dropped.at(-1)?.endMs === time.fromMs ? dropped.pop()! : time;
      dropped.push({ fromMs: before.fromMs, endMs: time.endMs });
    }
    copies = copies.filter((copy) => !spare.includes(copy));
  }
  return copies;
}

interface Some extends Digest {
  readonly copies: readonly Copy[];
  readonly lane: number;
}

/** One or two that have nothing but what none, one or two others have together. */
function spareOf(copies: readonly Copy[], time: Time): readonly Copy[] | undefined {
  const ones: Some[] = copies.map((copy) => ({
    ...digestOf(copy.digests, time),
    ...{ copies: [copy], lane: copy.lane },
  }));
  const twos = ones.flatMap((one, index) => ones.slice(0, index).map((other) => both(one, other)));
  const known = new Map<string, Some>([["0 0", { a: 0, b: 0, copies: [], lane: -1 }]]);
  // Ones come first: so two sums that agree have no copy in common.
  for (const some of [...ones, ...twos]) {
    const key = `${some.a} ${some.b}`;
    const same = known.get(key);
    if (same !== undefined) return (same.lane > some.lane ? same : some).copies;
    known.set(key, some);
  }
  return undefined;
}

function both(one: Some, other: Some): Some {
  return {
    a: (one.a + other.a) | 0,
    b: (one.b + other.b) | 0,
    copies: [...one.copies, ...other.copies],
    lane: (one.lane + other.lane) / 2,
  };
}

function leftOf({ span, dropped, fromMs, endMs }: Copy): OrderedSpan[] {
  const longest = new Set(
    dropped.toSorted((a, b) => b.endMs - b.fromMs - (a.endMs - a.fromMs)).slice(0, GAPS_MAX),
  );
  const left: OrderedSpan[] = [];
  let { low } = span;
  for (const gap of dropped) {
    if (!longest.has(gap)) continue;
    // A moment within a millisecond counts as its end.
    const high = nsOf(gap.fromMs - 1);
    if (gap.fromMs > fromMs) left.push(...cutTo(span, { low, high }));
    if (gap.endMs >= endMs) return left;
    low = nsOf(gap.endMs - 1) + 1n;
  }
  return [...left, ...cutTo(span, { low, high: span.high })];
}

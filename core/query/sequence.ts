/**
 * Puts the lines of a log query into the one order that its answer has (spec query-evaluation §2.2): by time; of
 * equal times by the hash of the stream's labels; within a stream as they came in, or exactly the
 * other way round.
 *
 * Blocks overlap in time, so lines wait here until no later block can bring one that goes before them.
 */

import { lanesOf } from "../bytes/lanes.ts";
import { LabelSet } from "../logql/stages/label-set.ts";
import type { Survivors } from "../logql/stages/survivors.ts";
import type { StreamBlock, StreamId } from "../model/block.ts";

/** A line that may become part of the answer. */
export interface Candidate {
  /** The halves of its 64-bit time: looking at them is cheaper than a BigInt a line. */
  readonly high: number;
  readonly low: number;
  readonly stream: StreamId;
  readonly labels: LabelSet;
  /** The line, or where to make it from should it be wanted: most candidates are pushed out by later ones. */
  readonly line: string | Survivors;
  /** Its place among those survivors. */
  readonly index: number;
  /** Roughly what it takes while it waits. */
  readonly bytes: number;
}

/** In ascending order. Unless their block is kept, their lines are made now. */
export function candidatesOf(
  { stream, block: { times, starts, ends } }: StreamBlock,
  survivors: Survivors,
  isKept: boolean,
): Candidate[] {
  const lanes = lanesOf(times);
  const { count, rows, labels: sets } = survivors;
  const shared = sets instanceof LabelSet ? sets : undefined;
  const all: Candidate[] = [];
  for (let index = 0; index < count; index++) {
    const row = rows[index]!;
    const line = isKept ? survivors : survivors.line(index);
    const size = typeof line === "string" ? line.length : ends[row]! - starts[row]!;
    all.push({
      high: lanes[2 * row + 1]! | 0,
      low: lanes[2 * row]!,
      stream,
      labels: shared ?? survivors.labelsOf(index),
      line,
      index,
      // Its text, its time and its place.
      bytes: 120 + 2 * size,
    });
  }
  return all;
}

/** What candidates take, from `first` on. */
export function bytesOf(candidates: readonly Candidate[], first = 0): number {
  let bytes = 0;
  for (let at = first; at < candidates.length; at++) bytes += candidates[at]!.bytes;
  return bytes;
}

/** Unix nanoseconds. */
export function timeOf({ high, low }: Candidate): bigint {
  LANES[0] = low;
  LANES[1] = high;
  return TIME[0]!;
}

const TIME = new BigInt64Array(1);
const LANES = lanesOf(TIME);

/** When more lines wait, as for `sort`, those of a block are not merged in by themselves: each merge goes through all. */
const FEW_LINES = 8192;
/** So many lines are put in one by one, without a look at all that wait: thousands of streams may have a few each. */
const INSERTED_MAX = 32;

export class Sequence {
  /** 1 forward, −1 backward. */
  readonly #sign: 1 | -1;
  #waiting: Candidate[] = [];
  /** Lines of blocks as they came, until they are a quarter of those that wait. No line leaves meanwhile. */
  #unmerged: Candidate[] = [];

  constructor(direction: "forward" | "backward") {
    this.#sign = direction === "forward" ? 1 : -1;
  }

  /** Time of the last of the first `wanted` lines: what comes after it in the order is of no use any more. */
  cut(wanted: number): bigint | undefined {
    const worst = this.#waiting[wanted - 1];
    return worst === undefined ? undefined : timeOf(worst);
  }

  /** Takes lines of one block in the order of the query. Drops what comes after the first `wanted`, and gives its bytes. */
  add(fresh: readonly Candidate[], wanted: number): number {
    const count = this.#waiting.length;
    if (count <= FEW_LINES) return this.#merge(fresh, wanted);
    for (const candidate of fresh) this.#unmerged.push(candidate);
    return 4 * this.#unmerged.length < count ? 0 : this.#mergeRest(wanted);
  }

  /** The sort is stable: lines of one stream and time stay as they came. */
  #mergeRest(wanted: number): number {
    const fresh = this.#unmerged.sort((a, b) => this.#compare(a, b));
    this.#unmerged = [];
    return this.#merge(fresh, wanted);
  }

  #merge(fresh: readonly Candidate[], wanted: number): number {
    const known = this.#waiting;
    if (fresh.length <= INSERTED_MAX) {
      for (const candidate of fresh) known.splice(this.#placeOf(candidate), 0, candidate);
      return known.length > wanted ? bytesOf(known.splice(wanted)) : 0;
    }
    const merged: Candidate[] = [];
    let a = 0;
    let b = 0;
    for (let left = Math.min(wanted, known.length + fresh.length); left > 0; left--) {
      const takeKnown =
        b === fresh.length || (a < known.length && this.#compare(known[a]!, fresh[b]!) <= 0);
      merged.push(takeKnown ? known[a++]! : fresh[b++]!);
    }
    this.#waiting = merged;
    return bytesOf(known, a) + bytesOf(fresh, b);
  }

  /** Behind all that wait and do not go after it. */
  #placeOf(candidate: Candidate): number {
    let [first, end] = [0, this.#waiting.length];
    while (first < end) {
      const middle = (first + end) >> 1;
      if (this.#compare(this.#waiting[middle]!, candidate) <= 0) first = middle + 1;
      else end = middle;
    }
    return first;
  }

  /** Lines that go before every line of a block that starts (backward: ends) at this time. */
  takeBefore(time: bigint): Candidate[] {
    if (this.#unmerged.length > 0) return [];
    const [high, low] = [Number(time >> 32n), Number(time & 0xffffffffn)];
    let count = 0;
    while (count < this.#waiting.length && this.#order(high, low, this.#waiting[count]!) > 0)
      count++;
    return this.#waiting.splice(0, count);
  }

  takeAll(): Candidate[] {
    if (this.#unmerged.length > 0) this.#mergeRest(Number.POSITIVE_INFINITY);
    return this.#waiting.splice(0);
  }

  #compare(a: Candidate, b: Candidate): number {
    const order = this.#order(a.high, a.low, b);
    if (order !== 0 || a.stream === b.stream) return order;
    const [left, right] = [a.stream.fingerprint, b.stream.fingerprint];
    return left < right ? -1 : left > right ? 1 : 0;
  }

  #order(high: number, low: number, other: Candidate): number {
    return (high - other.high || low - other.low) * this.#sign;
  }
}

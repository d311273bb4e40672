/**
 * Cuts the overlapping windows of a range aggregation into panes that do not overlap. A sample falls into one
 * pane, and each window is a run of panes:
 *
 *     windows       (--------------]                      step 0
 *                         (--------------]                step 1
 *                               (--------------]          step 2
 *     edges         |     |     |  |     |     |
 *     panes           1     2    3    4     5             step 1 has the panes 2 to 4
 *
 * So a sample costs the same however many windows it counts in.
 */

import { lowerBound } from "../../../../lib/bytes/lower-bound.ts";
import { lastStep, type Steps } from "../../plan/steps.ts";

export interface WindowShape {
  /** Nanoseconds. The window of a step at t is (t − offset − range, t − offset]. */
  readonly range: bigint;
  readonly offset: bigint;
  /** Cuts the window of a single step at the multiples of this. */
  readonly paneLength?: bigint;
}

/**
 * Maps timestamps to panes, and each step (evaluation time of the query) to the panes of its
 * window.
 */
export class Panes {
  readonly scale: TimeScale;
  /** The Unix time in nanoseconds that `scale` maps to 0. */
  readonly baseTime: bigint;
  readonly stepCount: number;
  /** Pane p is (edges[p − 1], edges[p]]. There is no pane 0: nothing at or before edges[0] counts. */
  readonly edges: Float64Array;
  /**
   * The first and last pane of each step's window. For an empty window, `first` is greater than
   * `last`.
   */
  readonly first: Int32Array;
  readonly last: Int32Array;
  /** For each pane, the first step whose window ends with that pane or a later one. */
  readonly firstStepByPane: Int32Array;
  /**
   * 1 for each pane that is inside a window. Gaps between windows occur if the range is shorter
   * than the step.
   */
  readonly isInWindow: Uint8Array;
  /** Whether each window is one pane, as in most graphs, whose windows do not overlap. */
  readonly areDisjoint: boolean;

  constructor(steps: Steps, { range, offset, paneLength }: WindowShape) {
    const base = steps.first - offset - range;
    this.baseTime = base;
    this.scale = new TimeScale(base, lastStep(steps) - steps.first + range);
    this.stepCount = steps.count;
    const step = this.scale.scaleDuration(steps.step);
    const windowLength = this.scale.scaleDuration(range);
    const hasGrid = steps.count === 1 && paneLength !== undefined && this.scale.unit === 1;
    this.areDisjoint = !hasGrid && (steps.count === 1 || windowLength <= step);
    this.edges = hasGrid
      ? computeGridEdges(base, range, paneLength)
      : computeEdges(step, windowLength, steps.count);
    this.first = new Int32Array(steps.count);
    this.last = new Int32Array(steps.count);
    this.firstStepByPane = new Int32Array(this.edges.length);
    this.isInWindow = new Uint8Array(this.edges.length);
    let startEdge = 0;
    let endEdge = 0;
    for (let index = 0; index < steps.count; index++) {
      const windowStart = index * step;
      const previousEndEdge = endEdge;
      while (this.edges[startEdge]! < windowStart) startEdge++;
      while (this.edges[endEdge]! < windowStart + windowLength) {
        endEdge++;
        this.firstStepByPane[endEdge] = index;
      }
      this.first[index] = startEdge + 1;
      this.last[index] = endEdge;
      // Mark only the panes that the previous window did not cover.
      this.isInWindow.fill(1, Math.max(startEdge, previousEndEdge) + 1, endEdge + 1);
    }
  }

  /** Returns the pane of a scaled time: 0 before all windows, `edges.length` after them. */
  findPane(time: number): number {
    return this.findPaneFrom(0, time);
  }

  /** Returns the pane of a scaled time that is known to lie in `pane` or a later one. */
  findPaneFrom(pane: number, time: number): number {
    return lowerBound(this.edges, time, pane, this.edges.length);
  }
}

/** Returns the start and end times of all windows, sorted and without duplicates. */
function computeEdges(step: number, windowLength: number, count: number): Float64Array {
  const edges = new Float64Array(2 * count);
  let edgeCount = 0;
  let starts = 0;
  let ends = 0;
  while (ends < count) {
    const start = starts < count ? starts * step : Number.POSITIVE_INFINITY;
    const end = ends * step + windowLength;
    if (start <= end) starts++;
    if (end <= start) ends++;
    edges[edgeCount++] = Math.min(start, end);
  }
  return edges.subarray(0, edgeCount);
}

function computeGridEdges(base: bigint, range: bigint, paneLength: bigint): Float64Array {
  const edges = [0];
  const phase = ((base % paneLength) + paneLength) % paneLength;
  for (let edge = paneLength - phase; edge < range; edge += paneLength) edges.push(Number(edge));
  return Float64Array.from([...edges, Number(range)]);
}

/** A double represents integers exactly up to this value, which is 104 days in nanoseconds. */
const MAX_EXACT_INTEGER = 2 ** 53;

/**
 * The unit for long ranges, in nanoseconds. It divides 1 ms evenly, so whole milliseconds remain
 * integers.
 */
const COARSE_UNIT = 64;
/** The nanoseconds that one unit of a timestamp's high word stands for. */
const HIGH_WORD_NS = 2 ** 32;

/**
 * Represents timestamps as doubles relative to a base time. The unit is 1 ns if the range is at
 * most 104 days long. For a longer range, timestamps are rounded up to units of 64 ns. Rounding
 * never moves a timestamp across an edge that is a whole number of milliseconds from the base.
 */
export class TimeScale {
  readonly unit: number;
  readonly #baseHighWord: number;
  readonly #baseLowWord: number;

  /** `span` is the distance in nanoseconds from `base` to the last timestamp of interest. */
  constructor(base: bigint, span: bigint) {
    this.unit = span < MAX_EXACT_INTEGER ? 1 : COARSE_UNIT;
    this.#baseHighWord = Number(base >> 32n);
    this.#baseLowWord = Number(base & 0xffffffffn);
  }

  /** Converts a duration in nanoseconds to this scale's unit. */
  scaleDuration(nanoseconds: bigint): number {
    return Number(nanoseconds) / this.unit;
  }

  /**
   * Converts a row's timestamp to this scale. The array views the 64-bit timestamps as pairs of low
   * and high 32-bit words, which avoids BigInt arithmetic.
   */
  scaleTimestamp(timeWords: Uint32Array, row: number): number {
    const low = timeWords[2 * row]! - this.#baseLowWord;
    // `| 0` reads the high word as a signed integer.
    const high = (timeWords[2 * row + 1]! | 0) - this.#baseHighWord;
    if (this.unit === 1) return high * HIGH_WORD_NS + low;
    return high * (HIGH_WORD_NS / COARSE_UNIT) + Math.ceil(low / COARSE_UNIT);
  }
}

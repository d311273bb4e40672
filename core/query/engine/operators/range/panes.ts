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
}

export class Panes {
  readonly scale: TimeScale;
  /** Unix nanoseconds: where the scale has its 0. */
  readonly baseTime: bigint;
  readonly stepCount: number;
  /** Pane p is (edges[p − 1], edges[p]]. There is no pane 0: nothing at or before edges[0] counts. */
  readonly edges: Float64Array;
  /** First and last pane of each step's window. An empty window has them the wrong way round. */
  readonly first: Int32Array;
  readonly last: Int32Array;
  /** The first step whose window has the pane or one after it. */
  readonly stepOf: Int32Array;
  /** Whether a pane is in any window: with a range shorter than the step some are not. */
  readonly live: Uint8Array;

  constructor(steps: Steps, { range, offset }: WindowShape) {
    const base = steps.first - offset - range;
    this.baseTime = base;
    this.scale = new TimeScale(base, lastStep(steps) - steps.first + range);
    this.stepCount = steps.count;
    const step = this.scale.of(steps.step);
    const size = this.scale.of(range);
    this.edges = computeEdges(step, size, steps.count);
    this.first = new Int32Array(steps.count);
    this.last = new Int32Array(steps.count);
    this.stepOf = new Int32Array(this.edges.length);
    this.live = new Uint8Array(this.edges.length);
    let low = 0;
    let high = 0;
    let marked = 0;
    for (let index = 0; index < steps.count; index++) {
      while (this.edges[low]! < index * step) low++;
      while (this.edges[high]! < index * step + size) this.stepOf[++high] = index;
      this.first[index] = low + 1;
      this.last[index] = high;
      this.live.fill(1, Math.max(low, marked) + 1, high + 1);
      marked = high;
    }
  }

  /** Returns the pane of a scaled time: 0 before all windows, `edges.length` after them. */
  at(time: number): number {
    return this.from(0, time);
  }

  /** The same when the pane is known not to be before `pane`. */
  from(pane: number, time: number): number {
    return lowerBound(this.edges, time, pane, this.edges.length);
  }
}

/** Starts and ends of all windows, in order, each once. */
function computeEdges(step: number, size: number, count: number): Float64Array {
  const edges = new Float64Array(2 * count);
  let used = 0;
  let starts = 0;
  let ends = 0;
  while (ends < count) {
    const start = starts < count ? starts * step : Number.POSITIVE_INFINITY;
    const end = ends * step + size;
    if (start <= end) starts++;
    if (end <= start) ends++;
    edges[used++] = Math.min(start, end);
  }
  return edges.subarray(0, used);
}

/** A double holds whole numbers up to here: 104 days of nanoseconds. */
const EXACT = 2 ** 53;

/** Divides a millisecond of nanoseconds, so bounds in whole milliseconds stay whole numbers. */
const COARSE_UNIT = 64;

/**
 * Represents timestamps as doubles relative to a base. The unit is 1 ns for up to 104 days, and
 * otherwise 64 ns, rounded up, which preserves comparisons with bounds at whole milliseconds from
 * the base.
 */
export class TimeScale {
  readonly unit: number;
  readonly #high: number;
  readonly #low: number;

  /** `span` is the distance in nanoseconds from `base` to the last timestamp of interest. */
  constructor(base: bigint, span: bigint) {
    this.unit = span < EXACT ? 1 : COARSE_UNIT;
    this.#high = Number(base >> 32n);
    this.#low = Number(base & 0xffffffffn);
  }

  /** Nanoseconds since the base, as this scale counts them. */
  of(nanoseconds: bigint): number {
    return Number(nanoseconds) / this.unit;
  }

  /** The time of a row, from the lanes of its column. */
  at(lanes: Uint32Array, row: number): number {
    const low = lanes[2 * row]! - this.#low;
    const high = (lanes[2 * row + 1]! | 0) - this.#high;
    if (this.unit === 1) return high * 4294967296 + low;
    return high * (4294967296 / COARSE_UNIT) + Math.ceil(low / COARSE_UNIT);
  }
}

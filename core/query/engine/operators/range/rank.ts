/**
 * Supports `quantile_over_time`, which needs the value of a given rank in each sliding window.
 *
 * Finds the k-th smallest value in a changing set of sorted arrays (runs) without merging them. A
 * cut partitions every run, so that no value before the cut exceeds any value after it:
 *
 *     run 0     1  4 | 8  9
 *     run 1     2  3  5 | 7
 *     run 2     | 6
 *
 * The cut moves one value at a time until k values lie before it. Consecutive sliding windows need
 * nearly the same cut, so the cost is proportional to the values that enter and leave.
 */

const NONE = -1;

/** The set of runs. Methods identify a run by its index in the array passed to the constructor. */
export class RankedRuns {
  readonly #runs: readonly Float64Array[];
  /** For each run, the number of its values before the cut. */
  readonly #cuts: Int32Array;
  /**
   * The values adjacent to the cut. Those before it are negated, so that both trees find a minimum.
   */
  readonly #beforeCut: TournamentTree;
  readonly #afterCut: TournamentTree;
  /**
   * The total number of values before the cut, which is the rank of the smallest value after it.
   */
  #rank = 0;
  size = 0;

  /** Each run must be ascending and free of NaN. The set starts empty; add runs with `insert`. */
  constructor(runs: readonly Float64Array[]) {
    this.#runs = runs;
    this.#cuts = new Int32Array(runs.length);
    this.#beforeCut = new TournamentTree(runs.length);
    this.#afterCut = new TournamentTree(runs.length);
  }

  /**
   * Adds a run to the set. Among the valid positions for its cut, this picks the closest to the
   * given fraction of its length.
   */
  insert(run: number, fraction: number): void {
    const values = this.#runs[run]!;
    const low =
      this.#beforeCut.minRun === NONE ? Number.NEGATIVE_INFINITY : -this.#beforeCut.minValue;
    const high =
      this.#afterCut.minRun === NONE ? Number.POSITIVE_INFINITY : this.#afterCut.minValue;
    let cut = Math.round(fraction * values.length);
    // Keep the partition valid: values below `low` must lie before the cut, and values above `high`
    // after it.
    if (cut < values.length && values[cut]! < low) cut = countBefore(values, low, false);
    else if (cut > 0 && values[cut - 1]! > high) cut = countBefore(values, high, true);
    this.size += values.length;
    this.#setCut(run, cut);
  }

  remove(run: number): void {
    this.size -= this.#runs[run]!.length;
    this.#rank -= this.#cuts[run]!;
    this.#beforeCut.set(run, undefined);
    this.#afterCut.set(run, undefined);
  }

  /**
   * Moves the cut toward `rank`, which must be less than `size`, by a limited number of values.
   * Returns whether the cut reached that rank.
   */
  moveCutToward(rank: number, maxMoves: number): boolean {
    for (let moves = 0; moves < maxMoves && this.#rank !== rank; moves++) {
      const isUp = this.#rank < rank;
      const run = isUp ? this.#afterCut.minRun : this.#beforeCut.minRun;
      this.#setCut(run, this.#cuts[run]! + (isUp ? 1 : -1));
    }
    return this.#rank === rank;
  }

  /** Returns the value with the given zero-based rank, which must be less than `size`. */
  valueAtRank(rank: number): number {
    this.moveCutToward(rank, Number.POSITIVE_INFINITY);
    return this.#afterCut.minValue;
  }

  #setCut(run: number, cut: number): void {
    const values = this.#runs[run]!;
    this.#rank += cut - this.#cuts[run]!;
    this.#cuts[run] = cut;
    this.#beforeCut.set(run, cut > 0 ? -values[cut - 1]! : undefined);
    this.#afterCut.set(run, cut < values.length ? values[cut]! : undefined);
  }
}

/**
 * Tracks the minimum of one optional value per run. Node n holds the winner of nodes 2n and 2n + 1.
 */
class TournamentTree {
  readonly #values: Float64Array;
  readonly #winners: Int32Array;

  constructor(count: number) {
    this.#values = new Float64Array(count);
    this.#winners = new Int32Array(2 * Math.max(1, count)).fill(NONE);
  }

  /** The index of the run with the smallest value, or NONE if the tree is empty. */
  get minRun(): number {
    return this.#winners[1]!;
  }

  get minValue(): number {
    return this.#values[this.minRun]!;
  }

  set(run: number, value: number | undefined): void {
    const values = this.#values;
    const winners = this.#winners;
    let node = values.length + run;
    let winner = value === undefined ? NONE : run;
    values[run] = value ?? 0;
    // Walk from the run's leaf up to the root, comparing with the sibling (`node ^ 1`) at each
    // level.
    for (; node > 1; node >>= 1) {
      winners[node] = winner;
      const other = winners[node ^ 1]!;
      if (winner === NONE || (other !== NONE && values[other]! < values[winner]!)) winner = other;
    }
    winners[1] = winner;
  }
}

/** Counts the values less than `bound`, including equal values if `withEqual` is set. */
function countBefore(values: Float64Array, bound: number, withEqual: boolean): number {
  let low = 0;
  let high = values.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const value = values[middle]!;
    if (value < bound || (withEqual && value === bound)) low = middle + 1;
    else high = middle;
  }
  return low;
}

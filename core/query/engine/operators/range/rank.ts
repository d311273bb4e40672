/**
 * Finds values by their rank among sorted runs that come and go, without bringing the runs together. One cut goes through all:
 *
 *     run 0     1  4 | 8  9
 *     run 1     2  3  5 | 7        nothing before the cut is greater than anything behind it
 *     run 2     | 6
 *
 * It moves a value at a time, and neighbouring windows have it at nearly the same place: a step costs about what enters and leaves.
 */

const NONE = -1;

export class RankedRuns {
  readonly #runs: readonly Float64Array[];
  /** By run, how many of its values are before the cut. */
  readonly #cuts: Int32Array;
  /** The values next to the cut: those before it negated, so that of both the least is wanted. */
  readonly #before: LeastOfRuns;
  readonly #behind: LeastOfRuns;
  /** Values before the cut: the rank of the first behind it. */
  #rank = 0;
  size = 0;

  /** Each is ascending, without NaN. None of them counts until it is inserted. */
  constructor(runs: readonly Float64Array[]) {
    this.#runs = runs;
    this.#cuts = new Int32Array(runs.length);
    this.#before = new LeastOfRuns(runs.length);
    this.#behind = new LeastOfRuns(runs.length);
  }

  /** Where several places agree with the cut, it takes the one that has nearest to `share` of the run before it. */
  insert(run: number, share: number): void {
    const values = this.#runs[run]!;
    const low = this.#before.run === NONE ? Number.NEGATIVE_INFINITY : -this.#before.value;
    const high = this.#behind.run === NONE ? Number.POSITIVE_INFINITY : this.#behind.value;
    let cut = Math.round(share * values.length);
    if (cut < values.length && values[cut]! < low) cut = countBefore(values, low, false);
    else if (cut > 0 && values[cut - 1]! > high) cut = countBefore(values, high, true);
    this.size += values.length;
    this.#place(run, cut);
  }

  remove(run: number): void {
    this.size -= this.#runs[run]!.length;
    this.#rank -= this.#cuts[run]!;
    this.#before.set(run, undefined);
    this.#behind.set(run, undefined);
  }

  /** Moves the cut towards a rank below `size`, by so many values at most. Says whether it is there. */
  approach(rank: number, movesMax: number): boolean {
    for (let moves = 0; moves < movesMax && this.#rank !== rank; moves++) {
      const isUp = this.#rank < rank;
      const { run } = isUp ? this.#behind : this.#before;
      this.#place(run, this.#cuts[run]! + (isUp ? 1 : -1));
    }
    return this.#rank === rank;
  }

  /** The value at a rank below `size`. */
  at(rank: number): number {
    this.approach(rank, Number.POSITIVE_INFINITY);
    return this.#behind.value;
  }

  #place(run: number, cut: number): void {
    const values = this.#runs[run]!;
    this.#rank += cut - this.#cuts[run]!;
    this.#cuts[run] = cut;
    this.#before.set(run, cut > 0 ? -values[cut - 1]! : undefined);
    this.#behind.set(run, cut < values.length ? values[cut]! : undefined);
  }
}

/** A value or none for each run, and which is the least: a tournament, in which node n has the winner of 2n and 2n + 1. */
class LeastOfRuns {
  readonly #values: Float64Array;
  readonly #winners: Int32Array;

  constructor(count: number) {
    this.#values = new Float64Array(count);
    this.#winners = new Int32Array(2 * Math.max(1, count)).fill(NONE);
  }

  get run(): number {
    return this.#winners[1]!;
  }

  get value(): number {
    return this.#values[this.run]!;
  }

  set(run: number, value: number | undefined): void {
    const values = this.#values;
    const winners = this.#winners;
    let node = values.length + run;
    let winner = value === undefined ? NONE : run;
    values[run] = value ?? 0;
    for (; node > 1; node >>= 1) {
      winners[node] = winner;
      const other = winners[node ^ 1]!;
      if (winner === NONE || (other !== NONE && values[other]! < values[winner]!)) winner = other;
    }
    winners[1] = winner;
  }
}

/** How many values are less than `bound`, with those that are equal or without. */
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

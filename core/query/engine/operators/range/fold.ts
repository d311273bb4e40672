/**
 * Defines the range aggregations that need only fixed-size state, such as sum, minimum and
 * variance. Each is a fold over the samples. The states of adjacent time intervals can be combined,
 * which lets overlapping windows share work.
 */
import type { StreamId } from "../../../../model/block.ts";

/**
 * Where a sample came from: its timestamp in `TimeScale` units, and its stream for breaking ties.
 */
export interface Origin {
  time: number;
  /** The fingerprint of the stream as a number: its upper 53 bits. */
  hash: number;
}

export function getStreamHash({ fingerprint }: StreamId): number {
  return Number(BigInt.asUintN(64, fingerprint) >> 11n);
}

export const STATE_SIZE_MAX = 3;

export interface Fold {
  /** How many array elements one state occupies. */
  readonly stateSize: number;
  /** Initializes the state at `at` with one value. */
  start(state: Float64Array, at: number, value: number, origin: Origin): void;
  add(state: Float64Array, at: number, value: number, origin: Origin): void;
  /** Combines the state of a later interval into the state at `at`. */
  join(state: Float64Array, at: number, later: Float64Array, laterAt: number): void;
  /** Combines two partial states of the same interval. Defaults to `join`. */
  readonly merge?: Fold["join"];
  result(state: Float64Array, at: number): number;
}

/**
 * Sums the values, which also counts samples whose value is 1. Adding the first value to 0 turns -0
 * into 0.
 */
export const sumFold: Fold = {
  stateSize: 1,
  start: (state, at, value) => {
    state[at] = 0 + value;
  },
  add: (state, at, value) => {
    state[at]! += value;
  },
  join: (state, at, later, laterAt) => {
    state[at]! += later[laterAt]!;
  },
  result: (state, at) => state[at]!,
};

/** The minimum and maximum ignore NaN unless all values are NaN. */
const minFold = createMinMaxFold((value, current) => value < current);
const maxFold = createMinMaxFold((value, current) => value > current);

function createMinMaxFold(beats: (value: number, current: number) => boolean): Fold {
  const add = (state: Float64Array, at: number, value: number) => {
    const current = state[at]!;
    if (beats(value, current) || Number.isNaN(current)) state[at] = value;
  };
  return {
    stateSize: 1,
    start: (state, at, value) => {
      state[at] = value;
    },
    add,
    join: (state, at, later, laterAt) => add(state, at, later[laterAt]!),
    result: sumFold.result,
  };
}

/** The mean, kept as count and mean so that it cannot overflow. */
const meanFold: Fold = {
  stateSize: 2,
  start: (state, at, value) => {
    state[at] = 1;
    state[at + 1] = 0 + value;
  },
  add: (state, at, value) => {
    const count = ++state[at]!;
    state[at + 1] = staysInfinite(state[at + 1]!, value)
      ? state[at + 1]!
      : state[at + 1]! + (value / count - state[at + 1]! / count);
  },
  join: (state, at, later, laterAt) => {
    const before = state[at]!;
    const count = before + later[laterAt]!;
    const mean = state[at + 1]!;
    const next = later[laterAt + 1]!;
    state[at] = count;
    if (staysInfinite(mean, next)) return;
    state[at + 1] = mean * (before / count) + next * (later[laterAt]! / count);
  },
  result: (state, at) => state[at + 1]!,
};

/** An infinite mean is unchanged by any value except NaN and the opposite infinity. */
function staysInfinite(mean: number, value: number): boolean {
  return Math.abs(mean) === Number.POSITIVE_INFINITY && (value === mean || Number.isFinite(value));
}

/**
 * Computes the population variance by Welford's method. The state is the count, the mean and the
 * sum of squared deviations.
 */
const varianceFold: Fold = {
  stateSize: 3,
  start: (state, at, value) => {
    state[at] = 1;
    state[at + 1] = value;
    state[at + 2] = value - value; // 0 for a finite value, otherwise NaN.
  },
  add: (state, at, value) => {
    const count = ++state[at]!;
    const delta = value - state[at + 1]!;
    state[at + 1]! += delta / count;
    state[at + 2]! += delta * (value - state[at + 1]!);
  },
  join: (state, at, later, laterAt) => {
    const a = state[at]!;
    const b = later[laterAt]!;
    const count = a + b;
    const delta = later[laterAt + 1]! - state[at + 1]!;
    state[at] = count;
    state[at + 1]! += delta * (b / count);
    state[at + 2]! += later[laterAt + 2]! + delta * delta * ((a * b) / count);
  },
  result: (state, at) => state[at + 2]! / state[at]!,
};

const deviationFold: Fold = {
  ...varianceFold,
  result: (state, at) => Math.sqrt(varianceFold.result(state, at)),
};

/** The state of `first` and `last` is value, time and hash. */
const FIRST_LAST_STATE_SIZE = 3;

/** The earliest value. Ties go to the smaller stream hash, then to the first arrival. */
const firstFold: Fold = {
  ...createFirstLastFold((time, hash, bestTime, bestHash) =>
    time !== bestTime ? time < bestTime : hash < bestHash,
  ),
  // The earlier interval already holds the first value.
  join: () => {},
};

/** The latest value. Ties go to the larger stream hash, then to the last arrival. */
const lastFold: Fold = {
  ...createFirstLastFold((time, hash, bestTime, bestHash) =>
    time !== bestTime ? time > bestTime : hash >= bestHash,
  ),
  join: (state, at, later, laterAt) => {
    for (let index = 0; index < FIRST_LAST_STATE_SIZE; index++)
      state[at + index] = later[laterAt + index]!;
  },
};

function createFirstLastFold(
  beats: (time: number, hash: number, bestTime: number, bestHash: number) => boolean,
): Omit<Fold, "join"> {
  const start: Fold["start"] = (state, at, value, { time, hash }) => {
    state[at] = value;
    state[at + 1] = time;
    state[at + 2] = hash;
  };
  const add: Fold["add"] = (state, at, value, origin) => {
    if (beats(origin.time, origin.hash, state[at + 1]!, state[at + 2]!)) {
      start(state, at, value, origin);
    }
  };
  return {
    stateSize: FIRST_LAST_STATE_SIZE,
    start,
    add,
    merge: (state, at, other, otherAt) =>
      add(state, at, other[otherAt]!, { time: other[otherAt + 1]!, hash: other[otherAt + 2]! }),
    result: sumFold.result,
  };
}

/** The range aggregations that are folds. */
export const FOLDS = {
  rate: sumFold,
  bytes_rate: sumFold,
  count_over_time: sumFold,
  bytes_over_time: sumFold,
  sum_over_time: sumFold,
  absent_over_time: sumFold,
  avg_over_time: meanFold,
  min_over_time: minFold,
  max_over_time: maxFold,
  stdvar_over_time: varianceFold,
  stddev_over_time: deviationFold,
  first_over_time: firstFold,
  last_over_time: lastFold,
};

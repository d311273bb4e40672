/**
 * Compares, searches and sorts arrays of 64-bit timestamps without BigInt arithmetic, which costs
 * forty times as much per row. The array is viewed as 32-bit halves, called lanes: row r has its
 * low half at index 2r and its signed high half at 2r + 1. This relies on all supported runtimes
 * being little-endian.
 */

/** Returns a view that shares the column's memory. */
export function toLanes(times: BigInt64Array): Uint32Array {
  return new Uint32Array(times.buffer, times.byteOffset, 2 * times.length);
}

/**
 * Compares the timestamps of two rows. The result is negative if the left one is earlier, and zero
 * if they are equal.
 */
export function compareTimes(
  left: Uint32Array,
  leftRow: number,
  right: Uint32Array,
  rightRow: number,
): number {
  const high = (left[2 * leftRow + 1]! | 0) - (right[2 * rightRow + 1]! | 0);
  return high !== 0 ? high : left[2 * leftRow]! - right[2 * rightRow]!;
}

/** Returns the first row at or after `time` in an ascending column, or `rows` if there is none. */
export function firstRowAt(lanes: Uint32Array, rows: number, time: bigint): number {
  // A bound, such as an open end, may not fit in 64 bits.
  if (time > MAX_TIME) return rows;
  if (time < MIN_TIME) return 0;
  TARGET_TIME[0] = time;
  let low = 0;
  let high = rows;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareTimes(lanes, middle, TARGET, 0) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Scratch space for the timestamp being searched for. */
const TARGET_TIME = new BigInt64Array(1);
const TARGET = toLanes(TARGET_TIME);

const MAX_TIME = 2n ** 63n - 1n;
const MIN_TIME = -(2n ** 63n);

/**
 * Returns the row indexes in stable ascending time order, or undefined if they are already sorted.
 * A natural merge sort suits the common inputs: concatenated blocks and slightly late lines.
 */
export function timeOrder(lanes: Uint32Array, rows: number): Uint32Array | undefined {
  let runs = findRuns(lanes, rows);
  // `runs` lists boundaries, so two elements mean a single sorted run.
  if (runs.length <= 2) return undefined;

  let order = new Uint32Array(rows);
  for (let row = 0; row < rows; row++) order[row] = row;
  let scratch = new Uint32Array(rows);
  while (runs.length > 2) {
    const mergedRuns: number[] = [];
    let index = 0;
    for (; index + 2 < runs.length; index += 2) {
      mergedRuns.push(runs[index]!);
      mergeRuns(lanes, order, scratch, [runs[index]!, runs[index + 1]!, runs[index + 2]!]);
    }
    // With an odd number of runs, the last one is carried over unmerged.
    if (index + 1 < runs.length) {
      mergedRuns.push(runs[index]!);
      scratch.set(order.subarray(runs[index], rows), runs[index]);
    }
    mergedRuns.push(rows);
    [order, scratch] = [scratch, order];
    runs = mergedRuns;
  }
  return order;
}

/** Returns the start of each sorted run, followed by the end of the last. */
function findRuns(lanes: Uint32Array, rows: number): number[] {
  const runs = [0];
  for (let row = 1; row < rows; row++) {
    const high = lanes[2 * row + 1]! | 0;
    const previousHigh = lanes[2 * row - 1]! | 0;
    if (high < previousHigh || (high === previousHigh && lanes[2 * row]! < lanes[2 * row - 2]!))
      runs.push(row);
  }
  runs.push(rows);
  return runs;
}

/** Merges two runs next to each other, source[start, middle) and source[middle, end), into target. */
function mergeRuns(
  lanes: Uint32Array,
  source: Uint32Array,
  target: Uint32Array,
  [start, middle, end]: readonly [number, number, number],
): void {
  let left = start;
  let right = middle;
  let targetIndex = start;
  while (left < middle && right < end) {
    const leftRow = source[left]!;
    const rightRow = source[right]!;
    if (compareTimes(lanes, leftRow, lanes, rightRow) <= 0) {
      target[targetIndex++] = leftRow;
      left++;
    } else {
      target[targetIndex++] = rightRow;
      right++;
    }
  }
  while (left < middle) target[targetIndex++] = source[left++]!;
  while (right < end) target[targetIndex++] = source[right++]!;
}

/** Rounds nanoseconds up to milliseconds. Splitting 2^32 into 4294e6 + 967296 keeps it exact. */
export function toMsCeil(low: number, high: number): number {
  return high * 4294 + Math.ceil((high * 967_296 + low) / 1e6);
}

export function joinHalves(low: number, high: number): bigint {
  TARGET[0] = low;
  TARGET[1] = high;
  return TARGET_TIME[0]!;
}

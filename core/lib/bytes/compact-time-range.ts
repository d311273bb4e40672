import { joinHalves, toMsCeil } from "./timestamp-lanes.ts";

const TIME = new BigInt64Array(1);
const HALVES = new Int32Array(TIME.buffer);

/**
 * Inclusive bounds in Unix nanoseconds, for objects that exist by the hundred thousand. Two BigInts
 * would double the memory of such an object, and triple the work of collecting garbage.
 */
export class CompactTimeRange {
  readonly #minLow: number;
  readonly #minHigh: number;
  readonly #maxLow: number;
  readonly #maxHigh: number;

  constructor({ minTime, maxTime }: { readonly minTime: bigint; readonly maxTime: bigint }) {
    TIME[0] = minTime;
    this.#minLow = HALVES[0]!;
    this.#minHigh = HALVES[1]!;
    TIME[0] = maxTime;
    this.#maxLow = HALVES[0]!;
    this.#maxHigh = HALVES[1]!;
  }

  get minTime(): bigint {
    return joinHalves(this.#minLow, this.#minHigh);
  }

  get maxTime(): bigint {
    return joinHalves(this.#maxLow, this.#maxHigh);
  }

  /** The bounds in milliseconds, both rounded up. */
  get firstMs(): number {
    return toMsCeil(this.#minLow >>> 0, this.#minHigh);
  }

  get lastMs(): number {
    return toMsCeil(this.#maxLow >>> 0, this.#maxHigh);
  }
}

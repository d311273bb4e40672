/** Digests the inputs of consecutive time ranges, in constant time for each input. */

/** Each range has three sums: two halves of a digest, and the number of volatile inputs. */
const SUMS_PER_RANGE = 3;
const VOLATILE_SUM = 2;
const DIGEST_MULTIPLIERS = [0x85ebca6b | 0, 0xc2b2ae35 | 0];

export class RangeDigests {
  /**
   * A range's digest is the sum of its inputs' hashes. An input that covers the ranges 2 to 4 is
   * added to range 2 and subtracted from range 5, and `finish` turns these differences into sums.
   */
  readonly #sums: Int32Array;

  constructor(rangeCount: number) {
    this.#sums = new Int32Array(SUMS_PER_RANGE * (rangeCount + 1));
  }

  get bytes(): number {
    return this.#sums.byteLength;
  }

  /** An input without an identity is volatile: its ranges are never equal to any. */
  add(first: number, last: number, identity: readonly number[] | undefined): void {
    if (identity === undefined) this.#addToSum(first, last, VOLATILE_SUM, 1);
    else {
      for (let half = 0; half < DIGEST_MULTIPLIERS.length; half++)
        this.#addToSum(first, last, half, hashIntegers(identity, DIGEST_MULTIPLIERS[half]!));
    }
  }

  /** Call it once, after the last `add`. */
  finish(): void {
    const sums = this.#sums;
    for (let index = SUMS_PER_RANGE; index < sums.length; index++)
      sums[index]! += sums[index - SUMS_PER_RANGE]!;
  }

  equals(range: number, other: RangeDigests, otherRange: number): boolean {
    for (let sum = 0; sum < SUMS_PER_RANGE; sum++) {
      if (
        this.#sums[SUMS_PER_RANGE * range + sum] !== other.#sums[SUMS_PER_RANGE * otherRange + sum]
      )
        return false;
    }
    return this.#sums[SUMS_PER_RANGE * range + VOLATILE_SUM] === 0;
  }

  /** Returns "" for a range with a volatile input. */
  print(range: number): string {
    const [low, high, volatileInputs] = this.#sums.subarray(SUMS_PER_RANGE * range);
    return volatileInputs === 0 ? `${low}:${high}` : "";
  }

  #addToSum(first: number, last: number, sum: number, amount: number): void {
    this.#sums[SUMS_PER_RANGE * first + sum]! += amount;
    this.#sums[SUMS_PER_RANGE * (last + 1) + sum]! -= amount;
  }
}

/** Hashes the low 32 bits of each integer. Different multipliers give independent hashes. */
function hashIntegers(integers: readonly number[], multiplier: number): number {
  let hash = multiplier;
  for (const integer of integers) {
    hash = Math.imul(hash ^ integer, multiplier);
    hash = Math.imul(hash ^ (hash >>> 16), multiplier);
    hash ^= hash >>> 13;
  }
  return hash;
}

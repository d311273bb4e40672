import type { Random } from "../../lib/bytes/random.ts";

/**
 * Samples a sequence by picking one random point in each `stride` units. Every unit has the same
 * chance, and unlike fixed offsets, the points cannot follow a period in the sequence.
 */
export class StrideSampler {
  readonly #stride: number;
  readonly #random: Random;
  #position = 0;
  #pickCount = 0;
  #nextPoint: number;

  constructor(stride: number, random: Random) {
    this.#stride = stride;
    this.#random = random;
    this.#nextPoint = stride * random.fraction();
  }

  /** Moves past an item of this many units, and returns the number of points in it. */
  advance(units: number): number {
    const before = this.#pickCount;
    this.#position += units;
    while (this.#nextPoint < this.#position)
      this.#nextPoint = this.#stride * (++this.#pickCount + this.#random.fraction());
    return this.#pickCount - before;
  }
}

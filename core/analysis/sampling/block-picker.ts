/**
 * Chooses the chunks or blocks from which a sample is drawn, since reading all of them for one line
 * in a hundred would take as long as a scan. A line keeps its chance of being sampled, because the
 * sample of a chosen block is as much denser as the block's chance was lower.
 */
import type { Random } from "../../lib/bytes/random.ts";

/** About this many lines are decoded for each one that is sampled. */
const READ_LINES_PER_SAMPLE = 20;
/** Lines of one block are alike, so a large block must not supply more of the sample than this. */
const MAX_CLUSTER_LINES = 24;

/** Returns the chance with which a block is read, if one line in `stride` is to be sampled. */
export function chooseReadChance(lines: number, stride: number): number {
  return Math.min(1, Math.max(READ_LINES_PER_SAMPLE, lines / MAX_CLUSTER_LINES) / stride);
}

/**
 * Picks each item with exactly its chance, and stays within one of the expected number of picks
 * (Chromy's sequential method). Each stream therefore gets about its share.
 */
export class BlockPicker {
  readonly #random: Random;
  /** The fractional part of the sum of all chances. */
  #fraction = 0;
  /** Whether the picks so far exceed that sum. */
  #isAhead = false;

  constructor(random: Random) {
    this.#random = random;
  }

  pick(chance: number): boolean {
    if (chance >= 1) return true;
    const before = this.#fraction;
    this.#fraction = (before + chance) % 1;
    if (before + chance < 1) {
      if (this.#isAhead) return false;
      this.#isAhead = this.#random.chance(chance / (1 - before));
      return this.#isAhead;
    }
    if (!this.#isAhead) return true;
    this.#isAhead = this.#random.chance(this.#fraction / before);
    return this.#isAhead;
  }
}

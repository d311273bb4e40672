/**
 * Partitions runes (Unicode code points) into classes that a regex cannot tell apart. For example,
 * `[a-z]+\d` has three: letters, digits and everything else. A DFA then needs one table column per
 * class instead of one per rune. The bounds of the pattern's character sets cut the code points
 * into intervals, and intervals that belong to exactly the same sets share a class.
 */
import { regexError } from "./parse-error.ts";
import { MAX_RUNE, type Ranges } from "./ranges.ts";

/** Limits the cost of partitioning: the intervals covered by all sets together. */
const MAX_COVERAGE = 4 * 1024 * 1024;

/** The limit on the total size of the class bitmaps, in bits (2 MiB). */
const MAX_BITS = 16 * 1024 * 1024;

export class RuneClasses {
  readonly count: number;
  /** A lookup table with the class of each ASCII character. */
  readonly ascii = new Uint16Array(128);
  /** The first rune of each interval, ascending from 0, and the interval's class. */
  readonly #starts: Int32Array;
  readonly #classes: Uint16Array;
  /** One representative rune for each class. */
  readonly #samples: number[] = [];

  /** `pattern` is used only in error messages. */
  constructor(sets: readonly Ranges[], pattern: string) {
    const starts = findIntervalStarts(sets);
    const classes = partition(sets, starts, pattern);
    // Partitioning leaves gaps in the class numbers, so they are renumbered from 0.
    const denseIds = new Map<number, number>();
    this.#starts = starts;
    this.#classes = new Uint16Array(starts.length);
    for (let interval = 0; interval < starts.length; interval++) {
      let id = denseIds.get(classes[interval]!);
      if (id === undefined) {
        id = this.#samples.push(starts[interval]!) - 1;
        denseIds.set(classes[interval]!, id);
      }
      this.#classes[interval] = id;
    }
    this.count = this.#samples.length;
    // Class IDs are stored in 16 bits.
    if (this.count >= 0xffff) throw regexError("expression too large", pattern);
    for (let rune = 0; rune < 128; rune++) this.ascii[rune] = this.classify(rune);
  }

  /** Returns the class ID of a rune. */
  classify(rune: number): number {
    return this.#classes[findInterval(this.#starts, rune)]!;
  }

  /** Returns a representative rune of the class. */
  sample(id: number): number {
    return this.#samples[id]!;
  }

  /** Converts rune sets that were passed to the constructor into class sets. */
  toClassSets(sets: readonly Ranges[], pattern: string): ClassSet[] {
    let bits = 0;
    return sets.map((ranges) => {
      const ids = new Set<number>();
      for (let index = 0; index < ranges.length; index += 2) {
        const last = findInterval(this.#starts, ranges[index + 1]!);
        for (
          let intervalIndex = findInterval(this.#starts, ranges[index]!);
          intervalIndex <= last;
          intervalIndex++
        ) {
          ids.add(this.#classes[intervalIndex]!);
        }
      }
      // Only a set with several classes allocates a bitmap.
      if (ids.size > 1) bits += this.count;
      if (bits > MAX_BITS) throw regexError("expression too large", pattern);
      return new ClassSet(ids, this.count);
    });
  }
}

/** A set of classes, optimized for a single member. */
export class ClassSet {
  /**
   * The single member, or -1 if the set is empty. Sets with several members use `#bits` instead.
   */
  readonly #onlyMember: number;
  readonly #bits: Uint32Array | undefined;

  constructor(ids: ReadonlySet<number>, count: number) {
    const [first = -1] = ids;
    this.#onlyMember = first;
    this.#bits = ids.size > 1 ? new Uint32Array((count >> 5) + 1) : undefined;
    if (this.#bits === undefined) return;
    for (const id of ids) this.#bits[id >> 5]! |= 1 << (id & 31);
  }

  has(id: number): boolean {
    const bits = this.#bits;
    return bits === undefined
      ? id === this.#onlyMember
      : ((bits[id >> 5]! >>> (id & 31)) & 1) === 1;
  }
}

/**
 * Returns the first rune of each interval: 0, the start of every range, and the rune after its end.
 */
function findIntervalStarts(sets: readonly Ranges[]): Int32Array {
  const starts = new Set([0]);
  for (const ranges of sets) {
    for (let index = 0; index < ranges.length; index += 2) {
      starts.add(ranges[index]!);
      if (ranges[index + 1]! < MAX_RUNE) starts.add(ranges[index + 1]! + 1);
    }
  }
  return Int32Array.from(starts).sort();
}

/**
 * Refines the partition set by set, so that intervals share a number only if they are in the same
 * sets.
 */
function partition(sets: readonly Ranges[], starts: Int32Array, pattern: string): Int32Array {
  const classes = new Int32Array(starts.length);
  let count = 1;
  let coverage = 0;
  for (const ranges of sets) {
    /** Maps an old class to the new class for its part inside this set. */
    const refined = new Map<number, number>();
    for (let index = 0; index < ranges.length; index += 2) {
      const first = findInterval(starts, ranges[index]!);
      const last = findInterval(starts, ranges[index + 1]!);
      coverage += last - first + 1;
      if (coverage > MAX_COVERAGE) throw regexError("expression too large", pattern);
      for (let intervalIndex = first; intervalIndex <= last; intervalIndex++) {
        let id = refined.get(classes[intervalIndex]!);
        if (id === undefined) {
          id = count++;
          refined.set(classes[intervalIndex]!, id);
        }
        classes[intervalIndex] = id;
      }
    }
  }
  return classes;
}

function findInterval(starts: Int32Array, rune: number): number {
  let low = 0;
  let high = starts.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (starts[middle]! <= rune) low = middle;
    else high = middle - 1;
  }
  return low;
}

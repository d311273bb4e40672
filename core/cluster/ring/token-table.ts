/**
 * The lookup table of a consistent hash ring. Each instance owns some tokens, which are positions
 * on a circle of 32-bit numbers. The table sorts all tokens, so that the instances that follow a
 * key's position can be found by binary search.
 */
import type { RingInstance } from "../../ports/ring.ts";

export class TokenTable {
  readonly instances: readonly RingInstance[];
  readonly zoneCount: number;
  readonly #tokens: Uint32Array;
  /** For each token, its owner's index in `instances`. */
  readonly #owners: Uint32Array;

  /** If the tokens are unchanged since `previous`, its sorted arrays are reused. */
  constructor(instances: readonly RingInstance[], previous?: TokenTable) {
    this.instances = instances;
    this.zoneCount = new Set(instances.map(({ zone }) => zone)).size;
    if (previous !== undefined && sameTokens(instances, previous.instances)) {
      this.#tokens = previous.#tokens;
      this.#owners = previous.#owners;
      return;
    }
    const size = instances.reduce((sum, { tokens }) => sum + tokens.length, 0);
    // Pack token and owner (21 bits) into one number, so that a numeric sort orders both.
    const tokensWithOwners = new Float64Array(size);
    let index = 0;
    for (const [owner, { tokens }] of instances.entries()) {
      for (const token of tokens) tokensWithOwners[index++] = token * MAX_OWNERS + owner;
    }
    tokensWithOwners.sort();
    this.#tokens = Uint32Array.from(tokensWithOwners, (value) => Math.floor(value / MAX_OWNERS));
    this.#owners = Uint32Array.from(tokensWithOwners, (value) => value % MAX_OWNERS);
  }

  /**
   * Yields the owner of each token clockwise from a key, for one lap. A token equal to the key
   * comes last.
   */
  *ownersClockwiseFrom(key: number): Generator<number> {
    const count = this.#tokens.length;
    const first = this.#upperBound(key);
    for (let step = 0; step < count; step++) yield this.#owners[(first + step) % count]!;
  }

  /** Returns the index of the first token greater than the key. */
  #upperBound(key: number): number {
    let low = 0;
    let high = this.#tokens.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#tokens[middle]! > key) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

const MAX_OWNERS = 1 << 21;

/** Identity comparison suffices, because stores reuse the array of unchanged tokens. */
function sameTokens(current: readonly RingInstance[], previous: readonly RingInstance[]): boolean {
  return (
    current.length === previous.length &&
    current.every(({ tokens }, index) => tokens === previous[index]!.tokens)
  );
}

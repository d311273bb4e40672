/**
 * Counts distinct strings in bounded memory: exactly up to 4,096, and beyond that with the
 * HyperLogLog estimate (Flajolet et al., 2007), whose error here is 0.8 %.
 *
 * The estimate relies on about one hash in 2^n starting with n zero bits, so the longest such run
 * shows how many distinct strings there were. To reduce the error, the strings are spread over many
 * registers. Each keeps its longest run plus one (the "rank"), and these are averaged.
 */

const MAX_EXACT_COUNT = 4096;
const INDEX_BITS = 14;
const REGISTERS = 1 << INDEX_BITS;
/** HyperLogLog's bias correction constant. */
const ALPHA = 0.7213 / (1 + 1.079 / REGISTERS);

export class DistinctCount {
  #exact: Set<string> | undefined = new Set();
  #registers: Uint8Array | undefined;

  add(text: string): void {
    if (this.#exact === undefined) {
      this.#addToSketch(text);
      return;
    }
    this.#exact.add(text);
    if (this.#exact.size <= MAX_EXACT_COUNT) return;
    const texts = this.#exact;
    this.#exact = undefined;
    for (const earlierText of texts) this.#addToSketch(earlierText);
  }

  get isExact(): boolean {
    return this.#exact !== undefined;
  }

  count(): number {
    if (this.#exact !== undefined) return this.#exact.size;
    let sum = 0;
    let zeros = 0;
    for (const rank of this.#registers!) {
      sum += 2 ** -rank;
      if (rank === 0) zeros++;
    }
    const estimate = (ALPHA * REGISTERS * REGISTERS) / sum;
    // Linear counting is more accurate at small cardinalities.
    if (estimate <= 2.5 * REGISTERS && zeros > 0)
      return Math.round(REGISTERS * Math.log(REGISTERS / zeros));
    return Math.round(estimate);
  }

  #addToSketch(text: string): void {
    const registers = (this.#registers ??= new Uint8Array(REGISTERS));
    // Two different seeds give separate hashes for the register and the rank.
    const index = hash(text, 0x811c9dc5) >>> (32 - INDEX_BITS);
    const rank = Math.clz32(hash(text, 0x9747b28c)) + 1;
    if (rank > registers[index]!) registers[index] = rank;
  }
}

/** FNV-1a over UTF-16 code units, followed by the MurmurHash3 finalizer. */
function hash(text: string, seed: number): number {
  let hash = seed;
  for (let offset = 0; offset < text.length; offset++) {
    hash = Math.imul(hash ^ text.charCodeAt(offset), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

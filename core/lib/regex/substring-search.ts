/**
 * A Boyer-Moore-Horspool substring search that finds a regex's required literal before its DFA
 * runs. If a needle causes too many comparisons, the search gives up and lets the DFA scan the
 * rest.
 */

/** The comparison budget per byte of the searched range. */
const MAX_COMPARISONS_PER_BYTE = 8;

export class SubstringSearch {
  readonly bytes: Uint8Array;
  /**
   * How far the needle may move right, indexed by the text byte that is aligned with its last byte.
   */
  readonly #skips: Int32Array;

  constructor(bytes: Uint8Array) {
    const last = bytes.length - 1;
    this.bytes = bytes;
    this.#skips = new Int32Array(256).fill(bytes.length);
    for (let index = 0; index < last; index++) this.#skips[bytes[index]!] = last - index;
  }

  /**
   * Returns the offset of the first occurrence in text[start, end), or -1. If the budget runs out,
   * returns an offset before which there is no occurrence.
   */
  indexOf(text: Uint8Array, start: number, end: number): number {
    const { bytes } = this;
    const last = bytes.length - 1;
    if (last < 0) return start <= end ? start : -1;
    const skips = this.#skips;
    const final = bytes[last]!;
    let budget = MAX_COMPARISONS_PER_BYTE * (end - start);
    for (let offset = start + last; offset < end;) {
      const byte = text[offset]!;
      if (byte === final) {
        let index = last - 1;
        while (index >= 0 && text[offset - last + index] === bytes[index]) index -= 1;
        budget -= last - index;
        if (index < 0 || budget < 0) return offset - last;
      }
      offset += skips[byte]!;
    }
    return -1;
  }
}

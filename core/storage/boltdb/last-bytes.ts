/** Detects a repeated byte sequence. Entries are sorted, so most start like the previous one. */
export class LastBytes {
  #bytes = new Uint8Array(256);
  #size = -1;

  /** Returns whether `bytes[start, end)` equals the input of the last call, and remembers it. */
  isSame(bytes: Uint8Array, start: number, end: number): boolean {
    const size = end - start;
    let index = size === this.#size ? 0 : size + 1;
    while (index < size && this.#bytes[index] === bytes[start + index]) index++;
    if (index === size) return true;
    if (size > this.#bytes.length) this.#bytes = new Uint8Array(2 * size);
    for (let at = 0; at < size; at++) this.#bytes[at] = bytes[start + at]!;
    this.#size = size;
    return false;
  }
}

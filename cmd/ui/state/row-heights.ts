/** Offsets of rows with variable heights. A Fenwick tree makes updates and lookups O(log n). */
export class RowHeights {
  #defaultHeight: number;
  #count = 0;
  /**
   * One-based: entry `i` sums the `i & -i` rows up to row `i - 1`, as differences from the default
   * height.
   */
  #tree = new Float64Array(1025);
  #deltas = new Float64Array(1024);

  constructor(defaultHeight: number) {
    this.#defaultHeight = defaultHeight;
  }

  get count(): number {
    return this.#count;
  }

  get total(): number {
    return this.top(this.#count);
  }

  /** Sets the number of rows. New rows have the default height. */
  resize(count: number): void {
    if (count > this.#deltas.length) {
      const size = Math.max(count, 2 * this.#deltas.length);
      const deltas = new Float64Array(size);
      deltas.set(this.#deltas);
      this.#deltas = deltas;
      this.#tree = buildTree(deltas);
    }
    for (let row = count; row < this.#count; row++) this.set(row, this.#defaultHeight);
    this.#count = count;
  }

  height(row: number): number {
    return this.#defaultHeight + this.#deltas[row]!;
  }

  set(row: number, height: number): void {
    const change = height - this.height(row);
    if (change === 0) return;
    this.#deltas[row]! += change;
    for (let at = row + 1; at < this.#tree.length; at += at & -at) this.#tree[at]! += change;
  }

  /** The sum of the heights before a row. */
  top(row: number): number {
    let sum = row * this.#defaultHeight;
    for (let at = row; at > 0; at -= at & -at) sum += this.#tree[at]!;
    return sum;
  }

  /** Returns the row at offset `y`, or the last row if `y` is past the end. */
  at(y: number): number {
    let row = 0;
    let remaining = y;
    for (let step = 2 ** Math.floor(Math.log2(this.#tree.length - 1)); step >= 1; step /= 2) {
      const next = row + step;
      if (next > this.#count) continue;
      const height = step * this.#defaultHeight + this.#tree[next]!;
      if (height > remaining) continue;
      row = next;
      remaining -= height;
    }
    return Math.max(0, Math.min(row, this.#count - 1));
  }
}

function buildTree(deltas: Float64Array): Float64Array<ArrayBuffer> {
  const tree = new Float64Array(deltas.length + 1);
  for (let at = 1; at < tree.length; at++) {
    tree[at]! += deltas[at - 1]!;
    const parent = at + (at & -at);
    if (parent < tree.length) tree[parent]! += tree[at]!;
  }
  return tree;
}

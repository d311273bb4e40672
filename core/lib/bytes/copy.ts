/**
 * Helpers that copy, truncate and grow typed arrays. `copyBytes` exists because `subarray` plus
 * `set` costs 0.25 µs and creates garbage, while a typical line is copied word by word in a third
 * of that time.
 */

/** Above this size the runtime's native copy is faster. */
const MAX_WORD_COPY = 512;

export function toDataView({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

/** Copies a range of `source` into a different buffer, which must be large enough. */
export function copyBytes(
  source: DataView,
  sourceStart: number,
  sourceEnd: number,
  target: DataView,
  targetStart: number,
): void {
  // Force integers. Bun holds some as doubles, such as values from a Float64Array. Once a DataView
  // here has seen one, every caller is permanently compiled with runtime calls and runs ten times
  // slower.
  const start = sourceStart >>> 0;
  const end = sourceEnd >>> 0;
  const position = targetStart >>> 0;
  const size = end - start;
  if (size > MAX_WORD_COPY) {
    const bytes = new Uint8Array(source.buffer, source.byteOffset + start, size);
    new Uint8Array(target.buffer, target.byteOffset + position, size).set(bytes);
    return;
  }
  if (size < 8) {
    for (let offset = 0; offset < size; offset++)
      target.setUint8(position + offset, source.getUint8(start + offset));
    return;
  }
  for (let offset = 0; offset < size - 8; offset += 8)
    copyEight(source, start + offset, target, position + offset);
  // The last eight bytes may overlap bytes that were already copied.
  copyEight(source, end - 8, target, position + size - 8);
}

/** Copies through a double, which preserves the bits of every value except NaN. */
function copyEight(source: DataView, start: number, target: DataView, position: number): void {
  const word = source.getFloat64(start, true);
  if (!Number.isNaN(word)) {
    target.setFloat64(position, word, true);
    return;
  }
  target.setInt32(position, source.getInt32(start));
  target.setInt32(position + 4, source.getInt32(start + 4));
}

/** Compares two ranges of the same size, four bytes at a time. */
export function areRangesEqual(
  left: DataView,
  leftStart: number,
  right: DataView,
  rightStart: number,
  bytes: number,
): boolean {
  // Force integers, as in `copyBytes`.
  const a = leftStart >>> 0;
  const b = rightStart >>> 0;
  const size = bytes >>> 0;
  if (size < 4) {
    for (let offset = 0; offset < size; offset++)
      if (left.getUint8(a + offset) !== right.getUint8(b + offset)) return false;
    return true;
  }
  for (let offset = 0; offset < size - 4; offset += 4)
    if (left.getInt32(a + offset, true) !== right.getInt32(b + offset, true)) return false;
  // The last four bytes may overlap those already compared.
  return left.getInt32(a + size - 4, true) === right.getInt32(b + size - 4, true);
}

/**
 * Returns the bytes in a SharedArrayBuffer if available, so that worker threads can read them
 * without a copy.
 */
export function toSharedMemory(bytes: Uint8Array): Uint8Array {
  if (typeof SharedArrayBuffer === "undefined" || bytes.buffer instanceof SharedArrayBuffer)
    return bytes;
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length));
  copy.set(bytes);
  return copy;
}

/** Up to this many elements, copying is faster than materializing a buffer for a view. */
const MAX_TRUNCATE_COPY = 256;

/**
 * Returns a prefix of an array, as a copy or as a view. The first view of a typed array
 * materializes its ArrayBuffer, and each of those adds to garbage collection pauses.
 */
export function truncateArray<T extends NumberArray>(array: T, count: number): T {
  if (count === array.length) return array;
  return (count <= MAX_TRUNCATE_COPY ? array.slice(0, count) : array.subarray(0, count)) as T;
}

type NumberArray = Uint8Array | Int32Array | Uint32Array | Float64Array;

/** Returns a copy with `size` elements, twice as many by default. */
export function growArray<T extends NumberArray>(numbers: T, size = 2 * numbers.length): T {
  const larger = new (numbers.constructor as new (size: number) => T)(size);
  larger.set(numbers);
  return larger;
}

/**
 * Copies lines from one buffer to another. A view and `set` take a quarter of a microsecond however few the bytes are,
 * and leave garbage; a usual line is copied word by word in a third of that.
 */

/** From this size on the runtime's own copy is quicker. */
const BY_WORDS_MAX = 512;

export function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

/** Copies `source[start, end)` to `at` of another buffer, which has room for it. */
export function copyBytes(
  source: DataView,
  sourceStart: number,
  sourceEnd: number,
  target: DataView,
  targetStart: number,
): void {
  // Bun keeps some whole numbers as doubles, such as those of a Float64Array. Once views have been given those here, it
  // compiles every caller with calls into the runtime, for as long as the process lives: ten times as slow.
  const start = sourceStart >>> 0;
  const end = sourceEnd >>> 0;
  const at = targetStart >>> 0;
  const size = end - start;
  if (size > BY_WORDS_MAX) {
    const bytes = new Uint8Array(source.buffer, source.byteOffset + start, size);
    new Uint8Array(target.buffer, target.byteOffset + at, size).set(bytes);
    return;
  }
  if (size < 8) {
    for (let done = 0; done < size; done++)
      target.setUint8(at + done, source.getUint8(start + done));
    return;
  }
  for (let done = 0; done < size - 8; done += 8) copyEight(source, start + done, target, at + done);
  // The last eight may overlap those before.
  copyEight(source, end - 8, target, at + size - 8);
}

/** Every double but NaN keeps its bits on the way. */
function copyEight(source: DataView, start: number, target: DataView, at: number): void {
  const word = source.getFloat64(start, true);
  if (!Number.isNaN(word)) {
    target.setFloat64(at, word, true);
    return;
  }
  target.setInt32(at, source.getInt32(start));
  target.setInt32(at + 4, source.getInt32(start + 4));
}

/** In memory that threads share, where the runtime has such: a query hands these bytes to one without a copy. */
export function shared(bytes: Uint8Array): Uint8Array {
  if (typeof SharedArrayBuffer === "undefined" || bytes.buffer instanceof SharedArrayBuffer)
    return bytes;
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length));
  copy.set(bytes);
  return copy;
}

/** So many numbers are copied sooner than a buffer is made for a view of them. */
const COPIED_MAX = 256;

/**
 * The first numbers of an array that is of no use otherwise. The first view of an array gives it a buffer, and the collector
 * stops the thread for each of those.
 */
export function shortened<T extends Uint32Array | Float64Array>(all: T, count: number): T {
  if (count === all.length) return all;
  return (count <= COPIED_MAX ? all.slice(0, count) : all.subarray(0, count)) as T;
}

type Numbers = Uint8Array | Int32Array | Uint32Array | Float64Array;

/** A copy with room for `size` numbers, twice as many by default. */
export function grown<T extends Numbers>(numbers: T, size = 2 * numbers.length): T {
  const larger = new (numbers.constructor as new (size: number) => T)(size);
  larger.set(numbers);
  return larger;
}

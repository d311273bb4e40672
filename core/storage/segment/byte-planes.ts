/**
 * Stores 32-bit unsigned integers as four "byte planes": the first holds the lowest byte of every
 * value, the second the next byte, and so on. This compresses better than whole integers. High
 * planes that no value needs are left empty.
 */
import { Corrupt } from "../../model/errors.ts";
import type { Codes } from "../../ports/chunk-index.ts";

export const PLANES = 4;
const EMPTY_PLANE = new Uint8Array(0);

/**
 * Splits the values into four planes, lowest byte first. The lowest plane is kept even if all
 * values are 0, because its length gives their count.
 */
export function splitPlanes(values: Int32Array): Uint8Array[] {
  const used = usedBits(values) | 1;
  return [0, 8, 16, 24].map((shift) =>
    used >>> shift === 0 ? EMPTY_PLANE : extractPlane(values, shift),
  );
}

/** Returns the bitwise OR of all values. */
export function usedBits(values: Int32Array): number {
  let used = 0;
  for (let index = 0; index < values.length; index++) used |= values[index]!;
  return used;
}

function extractPlane(values: Int32Array, shift: number): Uint8Array {
  const plane = new Uint8Array(values.length);
  for (let index = 0; index < values.length; index++) plane[index] = values[index]! >> shift;
  return plane;
}

/**
 * Reassembles the integers from the four planes that start at `parts[first]`, in the narrowest
 * typed array that fits.
 */
export function joinPlanes(
  parts: readonly Uint8Array[],
  first: number,
  count = parts[first]!.length,
): Codes {
  const low = parts[first]!;
  if (low.length !== count) throw new Corrupt(`section has ${low.length} of ${count} values`);
  if (parts[first + 1]!.length === 0) return low;
  if (parts[first + 2]!.length === 0) return joinTwo(low, parts[first + 1]!);
  return joinFour(...fullPlanes(parts, first, count));
}

/**
 * Decodes delta-encoded integers: returns the running sums, modulo 2^32, of the planes that start
 * at `parts[first]`.
 */
export function sumPlanes(
  parts: readonly Uint8Array[],
  first: number,
  count = parts[first]!.length,
): Uint32Array {
  return sumFour(...fullPlanes(parts, first, count));
}

type Planes = [Uint8Array, Uint8Array, Uint8Array, Uint8Array];

/** Returns the four planes that start at `parts[first]`, with omitted ones filled with zeros. */
function fullPlanes(parts: readonly Uint8Array[], first: number, count: number): Planes {
  let zeros: Uint8Array | undefined;
  const plane = (index: number) => {
    const part = parts[first + index]!;
    if (part.length === count) return part;
    if (index > 0 && part.length === 0) return (zeros ??= new Uint8Array(count));
    throw new Corrupt(`section has ${part.length} of ${count} values`);
  };
  return [plane(0), plane(1), plane(2), plane(3)];
}

function joinTwo(low: Uint8Array, high: Uint8Array): Uint16Array {
  const values = new Uint16Array(low.length);
  for (let index = 0; index < low.length; index++)
    values[index] = low[index]! | (high[index]! << 8);
  return values;
}

function joinFour(
  plane0: Uint8Array,
  plane1: Uint8Array,
  plane2: Uint8Array,
  plane3: Uint8Array,
): Uint32Array {
  const values = new Uint32Array(plane0.length);
  for (let index = 0; index < plane0.length; index++) {
    values[index] =
      plane0[index]! | (plane1[index]! << 8) | (plane2[index]! << 16) | (plane3[index]! << 24);
  }
  return values;
}

function sumFour(
  plane0: Uint8Array,
  plane1: Uint8Array,
  plane2: Uint8Array,
  plane3: Uint8Array,
): Uint32Array {
  const sums = new Uint32Array(plane0.length);
  for (let index = 0, sum = 0; index < plane0.length; index++) {
    sum =
      (sum +
        (plane0[index]! |
          (plane1[index]! << 8) |
          (plane2[index]! << 16) |
          (plane3[index]! << 24))) |
      0;
    sums[index] = sum;
  }
  return sums;
}

/** Writes timestamps into a 64-bit nanosecond column as two 32-bit lanes, avoiding BigInt. */

/** The largest 64-bit timestamp, in the year 2262. */
export const SECONDS_MAX = 9_223_372_036;
const NANOS_MAX = 854_775_807;

/**
 * All intermediate values stay below 2^53, so doubles are exact. Out-of-range times are clamped,
 * and are then too old or too new for any limit.
 */
export function setTime(lanes: Uint32Array, row: number, seconds: number, nanos: number): void {
  // Fast path: 1970 to 2038. The low lane is exact in 32 bits, and what is left is near enough to a multiple of 2^32.
  if ((seconds | 0) === seconds && (nanos | 0) === nanos && (seconds | nanos) >= 0) {
    const low = (Math.imul(seconds, 1e9) + nanos) | 0;
    lanes[2 * row] = low;
    lanes[2 * row + 1] = ((seconds * 1e9 + nanos - (low >>> 0)) / 0x100000000 + 0.5) | 0;
    return;
  }
  if (seconds > SECONDS_MAX || (seconds === SECONDS_MAX && nanos > NANOS_MAX)) {
    setLanes(lanes, row, 0xffffffff, 0x7fffffff);
    return;
  }
  // The minimum is -SECONDS_MAX with -854775808 nanos, or one second less with positive nanos.
  const over = seconds === -SECONDS_MAX ? nanos + NANOS_MAX + 1 : nanos - 1e9 + NANOS_MAX + 1;
  if (seconds < -SECONDS_MAX - 1 || (seconds <= -SECONDS_MAX && over < 0)) {
    setLanes(lanes, row, 0, 0x80000000);
    return;
  }
  const upper = Math.floor(seconds / 0x100000);
  const lower = (seconds - upper * 0x100000) * 1e9 + nanos;
  const product = upper * 1e9;
  // nanoseconds = product * 2^20 + lower, and product * 2^20 = carry * 2^32 + rest * 2^20.
  const carry = Math.floor(product / 4096);
  const rest = product - carry * 4096;
  const low = rest * 0x100000 + lower;
  setLanes(lanes, row, low, carry + Math.floor(low / 0x100000000));
}

export function setLanes(lanes: Uint32Array, row: number, low: number, high: number): void {
  // Storing takes the value modulo 2^32, below 2^53 exactly.
  lanes[2 * row] = low;
  lanes[2 * row + 1] = high;
}

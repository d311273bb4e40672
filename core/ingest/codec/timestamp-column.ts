/**
 * Writes timestamps into a 64-bit nanosecond column without using BigInt. The column is accessed as
 * 32-bit halves ("lanes"), with the low half first.
 */

/** The largest 64-bit timestamp, in the year 2262. */
export const SECONDS_MAX = 9_223_372_036;
const NANOS_MAX = 854_775_807;

/**
 * Stores `seconds * 1e9 + nanos` in a row, exactly. Times outside the int64 range are clamped, so
 * that validation treats them as too old or too new.
 */
export function setTime(lanes: Uint32Array, row: number, seconds: number, nanos: number): void {
  // Fast path for 1970 to 2038. Math.imul computes the low half exactly. The remainder is a
  // multiple of 2^32 apart from a small floating-point error, so rounding gives the high half.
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
  const nanosAboveMin =
    seconds === -SECONDS_MAX ? nanos + NANOS_MAX + 1 : nanos - 1e9 + NANOS_MAX + 1;
  if (seconds < -SECONDS_MAX - 1 || (seconds <= -SECONDS_MAX && nanosAboveMin < 0)) {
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
  // A Uint32Array stores values modulo 2^32, which is exact for integers below 2^53.
  lanes[2 * row] = low;
  lanes[2 * row + 1] = high;
}

/**
 * Writes timestamps into a 64-bit nanosecond column without using BigInt, which would allocate for
 * every row. The column is accessed through a Uint32Array view, in which index `2 * row` is the low
 * half of a timestamp and `2 * row + 1` the high half.
 */

/** The largest 64-bit timestamp, in the year 2262. */
export const MAX_SECONDS = 9_223_372_036;
const MAX_NANOS = 854_775_807;

/**
 * Stores `seconds * 1e9 + nanos` in a row, exactly. Times outside the int64 range are clamped, so
 * that validation treats them as too old or too new.
 */
export function setTime(halves: Uint32Array, row: number, seconds: number, nanos: number): void {
  // Fast path for 1970 to 2038. Math.imul computes the low half exactly. The remainder is a
  // multiple of 2^32 apart from a small floating-point error, so rounding gives the high half.
  if ((seconds | 0) === seconds && (nanos | 0) === nanos && (seconds | nanos) >= 0) {
    const low = (Math.imul(seconds, 1e9) + nanos) | 0;
    halves[2 * row] = low;
    halves[2 * row + 1] = ((seconds * 1e9 + nanos - (low >>> 0)) / 0x100000000 + 0.5) | 0;
    return;
  }
  if (seconds > MAX_SECONDS || (seconds === MAX_SECONDS && nanos > MAX_NANOS)) {
    setTimeHalves(halves, row, 0xffffffff, 0x7fffffff);
    return;
  }
  // The smallest int64 timestamp can arrive in two forms: -9223372036 s with -854775808 ns, or
  // -9223372037 s with 145224192 ns.
  const nanosAboveMin =
    seconds === -MAX_SECONDS ? nanos + MAX_NANOS + 1 : nanos - 1e9 + MAX_NANOS + 1;
  if (seconds < -MAX_SECONDS - 1 || (seconds <= -MAX_SECONDS && nanosAboveMin < 0)) {
    setTimeHalves(halves, row, 0, 0x80000000);
    return;
  }
  const highSeconds = Math.floor(seconds / 0x100000);
  const lower = (seconds - highSeconds * 0x100000) * 1e9 + nanos;
  const product = highSeconds * 1e9;
  // The seconds were split at bit 20 to keep each product exact in a double. The timestamp is
  // product * 2^20 + lower, where product * 2^20 = carry * 2^32 + rest * 2^20.
  const carry = Math.floor(product / 4096);
  const rest = product - carry * 4096;
  const low = rest * 0x100000 + lower;
  setTimeHalves(halves, row, low, carry + Math.floor(low / 0x100000000));
}

export function setTimeHalves(halves: Uint32Array, row: number, low: number, high: number): void {
  // A Uint32Array stores values modulo 2^32, which is exact for integers below 2^53.
  halves[2 * row] = low;
  halves[2 * row + 1] = high;
}

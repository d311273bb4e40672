/** Writes LEB128 numbers into bytes that have room for them. Each function gives the offset behind what it wrote. */

/** `value` is below 2^32. */
export function writeUvarint(bytes: Uint8Array, at: number, value: number): number {
  while (value >= 0x80) {
    bytes[at++] = value | 0x80;
    value >>>= 7;
  }
  bytes[at++] = value;
  return at;
}

/** Zigzagged, from the two halves of 64 bits. All of it stays in signed 32 bits, which compilers keep in registers. */
export function writeVarint64(
  bytes: Uint8Array,
  at: number,
  lowHalf: number,
  highHalf: number,
): number {
  const sign = highHalf >> 31;
  let low = (lowHalf << 1) ^ sign;
  let high = ((highHalf << 1) | (lowHalf >>> 31)) ^ sign;
  while ((high | (low >>> 7)) !== 0) {
    bytes[at++] = low | 0x80;
    low = (low >>> 7) | (high << 25);
    high >>>= 7;
  }
  bytes[at++] = low;
  return at;
}

/** Bytes that `writeUvarint` takes. */
export function uvarintSize(value: number): number {
  return ((38 - Math.clz32(value | 1)) / 7) | 0;
}

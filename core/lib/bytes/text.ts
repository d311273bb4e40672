/** Conversions between UTF-8 and text. */

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

export function utf8(text: string): Uint8Array<ArrayBuffer> {
  return ENCODER.encode(text);
}

/** Invalid UTF-8 becomes U+FFFD, as in Loki's JSON. */
export function fromUtf8(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return DECODER.decode(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end));
}

/** Returns the UTF-8 length of the text. A lone surrogate counts as U+FFFD, which replaces it. */
export function utf8Size(text: string): number {
  // Start with one byte per UTF-16 unit, and add the extra bytes. A surrogate pair takes four bytes
  // for its two units.
  let size = text.length;
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    if (unit < 0x80) continue;
    if (unit < 0x800) size += 1;
    else if (isSurrogatePair(text, index)) {
      size += 2;
      index++;
    } else size += 2;
  }
  return size;
}

function isSurrogatePair(text: string, index: number): boolean {
  if ((text.charCodeAt(index) & 0xfc00) !== 0xd800) return false;
  return (text.charCodeAt(index + 1) & 0xfc00) === 0xdc00;
}

/**
 * Compares strings in UTF-8 byte order, as Loki does. This is code point order, which differs from
 * JavaScript's UTF-16 order.
 */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  const size = Math.min(a.length, b.length);
  for (let index = 0; index < size; index++) {
    const x = a.charCodeAt(index);
    const y = b.charCodeAt(index);
    if (x !== y) {
      // A surrogate is part of a code point above U+FFFF, so it sorts after any other code unit.
      const xIsSurrogate = (x & 0xf800) === 0xd800 ? 1 : 0;
      const yIsSurrogate = (y & 0xf800) === 0xd800 ? 1 : 0;
      return xIsSurrogate !== yIsSurrogate ? xIsSurrogate - yIsSurrogate : x - y;
    }
  }
  return a.length - b.length;
}

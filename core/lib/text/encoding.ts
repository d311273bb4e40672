/**
 * Chooses the encoding of a file as the WHATWG Encoding standard does: by its byte order mark, or
 * else by the name that the user gave. Nothing is guessed from the content.
 */

const BYTE_ORDER_MARKS: Readonly<Record<string, readonly number[]>> = {
  "utf-8": [0xef, 0xbb, 0xbf],
  "utf-16le": [0xff, 0xfe],
  "utf-16be": [0xfe, 0xff],
};
const NEWLINE = 10;

/**
 * Returns the standard name of the encoding and the length of its byte order mark. Throws
 * RangeError if `TextDecoder` does not know the name.
 */
export function chooseEncoding(
  head: Uint8Array,
  named = "",
): { encoding: string; markBytes: number } {
  for (const [encoding, mark] of Object.entries(BYTE_ORDER_MARKS))
    if (mark.every((byte, index) => head[index] === byte))
      return { encoding, markBytes: mark.length };
  return { encoding: named === "" ? "utf-8" : new TextDecoder(named).encoding, markBytes: 0 };
}

export function isUtf16(encoding: string): boolean {
  return encoding.startsWith("utf-16");
}

/** Returns the offset after the last newline, or 0. `text` must start at a character. */
export function findLastLineEnd(text: Uint8Array, encoding: string): number {
  if (!isUtf16(encoding)) return text.lastIndexOf(NEWLINE) + 1;
  const units = new DataView(text.buffer, text.byteOffset, text.length);
  let end = text.length - (text.length % 2);
  while (end > 0 && units.getUint16(end - 2, encoding === "utf-16le") !== NEWLINE) end -= 2;
  return end;
}

export const CR_ALONE = "its lines end in CR alone; convert them with tr '\\r' '\\n'";

/**
 * Whether the start of a file has several lines that end in CR, and no newline. A CR in a line that
 * ends in a newline, as in a progress bar, is part of that line.
 */
export function hasCrLineEnds(text: Uint8Array, encoding = "utf-8"): boolean {
  return (
    findLastLineEnd(text, encoding) === 0 && /\r[^\0]/.test(new TextDecoder(encoding).decode(text))
  );
}

/**
 * Decodes a configuration file as UTF-8, or as UTF-16 if it has a byte order mark. Invalid bytes
 * are rejected, since lenient decoding would silently change values.
 */

/** Throws an error that names the first line with invalid UTF-8. */
export function decodeTextFile(path: string, bytes: Uint8Array): string {
  const encoding = detectEncoding(bytes);
  const text = tryDecode(bytes, encoding);
  if (text !== undefined) return text;
  const hint = "the file has to be written in UTF-8";
  if (encoding !== "utf-8") throw new Error(`${path}: yaml: invalid UTF-16; ${hint}`);
  let line = 1;
  for (const part of splitLines(bytes)) {
    if (tryDecode(part, encoding) === undefined) break;
    line++;
  }
  throw new Error(`${path}: yaml: line ${line}: invalid UTF-8; ${hint}`);
}

/** Detects the encoding from the byte order mark, and defaults to UTF-8. */
function detectEncoding([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

function tryDecode(bytes: Uint8Array, encoding: string): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

function* splitLines(bytes: Uint8Array): Generator<Uint8Array> {
  let start = 0;
  for (;;) {
    const end = bytes.indexOf(0x0a, start);
    yield bytes.subarray(start, end < 0 ? bytes.length : end);
    if (end < 0) return;
    start = end + 1;
  }
}

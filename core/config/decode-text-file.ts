/**
 * Decodes a configuration file as UTF-8, or as UTF-16 if it has a byte order mark. Invalid bytes
 * are rejected, since lenient decoding would silently change values.
 */
import { chooseEncoding } from "../lib/text/encoding.ts";

/** Throws an error that names the first line that is not text. */
export function decodeTextFile(path: string, bytes: Uint8Array): string {
  const { encoding } = chooseEncoding(bytes);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    if (!text.includes("\0")) return text;
  } catch {
    // The decoder's error has no position, which is found below.
  }
  const [before] = new TextDecoder(encoding).decode(bytes).split(/[\0\ufffd]/, 1);
  throw new Error(
    `${path}: yaml: line ${before!.split("\n").length}: invalid ${encoding.toUpperCase()}; the file has to be written in UTF-8`,
  );
}

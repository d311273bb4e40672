/**
 * Counts the lines that contain a literal string, using a WebAssembly SIMD routine that scans
 * sixteen bytes at a time. It finds candidate positions by checking three bytes of the literal,
 * then compares the whole literal there. To ignore case, it sets the ASCII lower-case bit (0x20)
 * wherever the literal has a letter.
 */
import { isLetter } from "../../lib/bytes/ascii.ts";
import { LINE_COUNT_WASM } from "../../lib/bytes/kernels.gen.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { startKernel } from "../../lib/bytes/wasm-kernel.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";

/**
 * Counts the matching lines in a buffer of whole lines. Returns undefined if the text requires
 * Unicode case folding.
 */
export type CountLines = (text: Uint8Array) => number | undefined;

/**
 * The layout of the WebAssembly memory, in order: the literal, its case bits, a flag that is set
 * when non-ASCII bytes are seen, and the text padded with newlines.
 */
export const MAX_LITERAL = 64;
export const NON_ASCII_FLAG_OFFSET = 2 * MAX_LITERAL;
const TEXT_OFFSET = 256;
const PADDING = MAX_LITERAL + 32;
/** Text is copied in windows that stay in the processor's cache. */
const WINDOW_BYTES = 1 << 14;
export const NEWLINE = 10;
/** Non-ASCII letters, such as the Kelvin sign, whose upper or lower case is an ASCII letter. */
const FOLDED_TO_ASCII = ["\u017f", "\u212a", "\u0130", "\u0131"].map(utf8);

/**
 * Returns a counter, or undefined if the literal is too long or not printable ASCII, or if
 * WebAssembly is unavailable.
 */
export function createLineCounter(
  literal: string,
  ignoresCase: boolean,
  search: ByteSearch,
): CountLines | undefined {
  const kernel =
    /^[ -~]+$/.test(literal) && literal.length <= MAX_LITERAL
      ? startKernel(LINE_COUNT_WASM)
      : undefined;
  if (kernel === undefined) return undefined;
  const memory = kernel["memory"] as WebAssembly.Memory;
  const count = kernel["count"] as (at: number, end: number, length: number) => number;
  let bytes = new Uint8Array(memory.buffer);
  for (const [index, byte] of utf8(literal).entries()) {
    const caseBit = ignoresCase && isLetter(byte) ? 0x20 : 0;
    bytes[index] = byte | caseBit;
    bytes[MAX_LITERAL + index] = caseBit;
  }
  return (text) => {
    let lines = 0;
    for (let from = 0; from < text.length; ) {
      const window = text.subarray(
        from,
        text.indexOf(NEWLINE, from + WINDOW_BYTES) + 1 || text.length,
      );
      const end = TEXT_OFFSET + window.length;
      if (end + PADDING > bytes.length) {
        memory.grow(Math.ceil((end + PADDING - bytes.length) / 65_536));
        bytes = new Uint8Array(memory.buffer);
      }
      bytes.set(window, TEXT_OFFSET);
      bytes.fill(NEWLINE, end, end + PADDING);
      lines += count(TEXT_OFFSET, end, literal.length);
      if (
        ignoresCase &&
        bytes[NON_ASCII_FLAG_OFFSET] === 1 &&
        FOLDED_TO_ASCII.some((letter) => search.indexOf(window, letter, 0) >= 0)
      )
        return undefined;
      from += window.length;
    }
    return lines;
  };
}

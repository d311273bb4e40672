/**
 * Counts the lines that contain a literal, sixteen bytes at a time: three bytes of the literal pick candidates, which
 * are then compared whole. Case is ignored by setting bit 5 wherever the literal has a letter.
 */
import { isLetter } from "../../lib/bytes/ascii.ts";
import { LINE_COUNT_WASM } from "../../lib/bytes/kernels.gen.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { startKernel } from "../../lib/bytes/wasm-kernel.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";

/** Takes whole lines. Undefined for a text that needs Unicode's case rules. */
export type CountLines = (text: Uint8Array) => number | undefined;

/** Memory holds the literal, its case bits, a flag for bytes beyond ASCII, and the text followed by newlines. */
export const LITERAL_MAX = 64;
export const FLAG = 2 * LITERAL_MAX;
const TEXT = 256;
const PADDING = LITERAL_MAX + 32;
/** Text is copied in windows that stay in the processor's cache. */
const WINDOW_BYTES = 1 << 14;
export const NEWLINE = 10;
/** Letters beyond ASCII that have an ASCII letter as another case. */
const FOLDED_TO_ASCII = ["\u017f", "\u212a", "\u0130", "\u0131"].map(utf8);

/** Undefined unless the literal is short, printable ASCII and the runtime compiles WebAssembly. */
export function createLineCounter(
  literal: string,
  ignoresCase: boolean,
  search: ByteSearch,
): CountLines | undefined {
  const kernel =
    /^[ -~]+$/.test(literal) && literal.length <= LITERAL_MAX
      ? startKernel(LINE_COUNT_WASM)
      : undefined;
  if (kernel === undefined) return undefined;
  const memory = kernel["memory"] as WebAssembly.Memory;
  const count = kernel["count"] as (at: number, end: number, length: number) => number;
  let bytes = new Uint8Array(memory.buffer);
  for (const [index, byte] of utf8(literal).entries()) {
    const caseBit = ignoresCase && isLetter(byte) ? 0x20 : 0;
    bytes[index] = byte | caseBit;
    bytes[LITERAL_MAX + index] = caseBit;
  }
  return (text) => {
    let lines = 0;
    for (let from = 0; from < text.length; ) {
      const window = text.subarray(
        from,
        text.indexOf(NEWLINE, from + WINDOW_BYTES) + 1 || text.length,
      );
      const end = TEXT + window.length;
      if (end + PADDING > bytes.length) {
        memory.grow(Math.ceil((end + PADDING - bytes.length) / 65_536));
        bytes = new Uint8Array(memory.buffer);
      }
      bytes.set(window, TEXT);
      bytes.fill(NEWLINE, end, end + PADDING);
      lines += count(TEXT, end, literal.length);
      if (
        ignoresCase &&
        bytes[FLAG] === 1 &&
        FOLDED_TO_ASCII.some((letter) => search.indexOf(window, letter, 0) >= 0)
      )
        return undefined;
      from += window.length;
    }
    return lines;
  };
}

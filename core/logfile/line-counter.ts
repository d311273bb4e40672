/**
 * Counts the lines that contain a literal, sixteen bytes at a time: three bytes of the literal pick candidates, which
 * are then compared whole. Case is ignored by setting bit 5 wherever the literal has a letter.
 */
import { isLetter } from "../bytes/ascii.ts";
import { utf8 } from "../bytes/text.ts";
import { startKernel } from "../bytes/wat.ts";
import type { ByteSearch } from "../ports/byte-search.ts";

/** Takes whole lines. Undefined for a text that needs Unicode's case rules. */
export type CountLines = (text: Uint8Array) => number | undefined;

/** Memory holds the literal, its case bits, a flag for bytes beyond ASCII, and the text followed by newlines. */
const LITERAL_MAX = 64;
const FLAG = 2 * LITERAL_MAX;
const TEXT = 256;
const PADDING = LITERAL_MAX + 32;
/** Text is copied in windows that stay in the processor's cache. */
const WINDOW_BYTES = 1 << 14;
const NEWLINE = 10;
/** Letters beyond ASCII that have an ASCII letter as another case. */
const FOLDED_TO_ASCII = ["\u017f", "\u212a", "\u0130", "\u0131"].map(utf8);

function kernelText(length: number): string {
  const probes = [0, length >> 1, length - 1];
  const each = (text: (offset: number, index: number) => string) => probes.map(text);
  const [first, middle, last] = each(
    (offset, index) =>
      `(i8x16.eq (local.get $byte${index}) (v128.or (local.get $case${index}) (v128.load offset=${offset} (local.get $at))))`,
  );
  return `(module (memory (export "memory") 1)
    (func $count (export "count") (param $at i32) (param $end i32) (result i32)
      (local $count i32) (local $hits i32) (local $hit i32) (local $index i32) (local $seen v128)
      ${each((_, index) => `(local $byte${index} v128) (local $case${index} v128)`).join(" ")}
      ${each(
        (offset, index) => `
        (local.set $byte${index} (i8x16.splat (i32.load8_u (i32.const ${offset}))))
        (local.set $case${index} (i8x16.splat (i32.load8_u (i32.const ${LITERAL_MAX + offset}))))`,
      ).join("")}
      (block $done (loop $scan
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $seen (v128.or (local.get $seen) (v128.load (local.get $at))))
        (local.set $hits (i8x16.bitmask (v128.and ${first} (v128.and ${middle} ${last}))))
        (local.set $at (i32.add (local.get $at) (i32.const 16)))
        (loop $candidates
          (br_if $scan (i32.eqz (local.get $hits)))
          (local.set $hit (i32.add (i32.sub (local.get $at) (i32.const 16)) (i32.ctz (local.get $hits))))
          (local.set $hits (i32.and (local.get $hits) (i32.sub (local.get $hits) (i32.const 1))))
          (local.set $index (i32.const 0))
          (loop $compare
            (br_if $candidates (i32.ne (i32.load8_u (local.get $index))
              (i32.or (i32.load8_u offset=${LITERAL_MAX} (local.get $index))
                (i32.load8_u (i32.add (local.get $hit) (local.get $index))))))
            (local.set $index (i32.add (local.get $index) (i32.const 1)))
            (br_if $compare (i32.ne (local.get $index) (i32.const ${length})))))
        (local.set $count (i32.add (local.get $count) (i32.const 1)))
        ;; Continue at the end of the line.
        (loop $rest
          (local.set $hits (i8x16.bitmask (i8x16.eq (v128.load (local.get $hit)) (i8x16.splat (i32.const ${NEWLINE})))))
          (local.set $at (i32.add (local.get $hit) (i32.ctz (local.get $hits))))
          (local.set $hit (i32.add (local.get $hit) (i32.const 16)))
          (br_if $rest (i32.eqz (local.get $hits))))
        (br $scan)))
      (i32.store8 (i32.const ${FLAG}) (i32.ne (i8x16.bitmask (local.get $seen)) (i32.const 0)))
      (local.get $count)))`;
}

/** Undefined unless the literal is short, printable ASCII and the runtime compiles WebAssembly. */
export function lineCounter(
  literal: string,
  ignoresCase: boolean,
  search: ByteSearch,
): CountLines | undefined {
  const kernel =
    /^[ -~]+$/.test(literal) && literal.length <= LITERAL_MAX
      ? startKernel(kernelText(literal.length))
      : undefined;
  if (kernel === undefined) return undefined;
  const memory = kernel["memory"] as WebAssembly.Memory;
  const count = kernel["count"] as (at: number, end: number) => number;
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
      lines += count(TEXT, end);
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

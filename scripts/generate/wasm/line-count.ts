/**
 * The WebAssembly source that core/analysis/logfile/line-counter.ts uses to count the lines
 * containing a literal. SIMD compares three bytes of the literal at 16 positions at once. Each
 * candidate is then verified byte by byte, and a match skips the rest of its line.
 */
import {
  MAX_LITERAL,
  NEWLINE,
  NON_ASCII_FLAG_OFFSET,
} from "../../../core/analysis/logfile/line-counter.ts";

/** Offsets of the first, middle and last byte of the literal. */
const PROBES = [
  "(i32.const 0)",
  "(i32.shr_u (local.get $length) (i32.const 1))",
  "(i32.sub (local.get $length) (i32.const 1))",
];

const [firstMatches, middleMatches, lastMatches] = PROBES.map(
  (offset, index) =>
    `(i8x16.eq (local.get $byte${index}) (v128.or (local.get $case${index}) (v128.load (i32.add (local.get $at) ${offset}))))`,
);

/**
 * `count(at, end, length)` in WebAssembly text. It counts the matching lines at the addresses [at,
 * end). The literal has `length` bytes and is at address 0. Its case-folding masks are at
 * MAX_LITERAL. The byte at FLAG is set if the scan saw non-ASCII text.
 */
export const LINE_COUNT = `
    (func $count (export "count") (param $at i32) (param $end i32) (param $length i32) (result i32)
      (local $count i32) (local $hits i32) (local $hit i32) (local $index i32) (local $seen v128)
      ${PROBES.map((_, index) => `(local $byte${index} v128) (local $case${index} v128)`).join(" ")}
      ${PROBES.map(
        (offset, index) => `
        (local.set $byte${index} (i8x16.splat (i32.load8_u ${offset})))
        (local.set $case${index} (i8x16.splat (i32.load8_u offset=${MAX_LITERAL} ${offset})))`,
      ).join("")}
      (block $done (loop $scan
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $seen (v128.or (local.get $seen) (v128.load (local.get $at))))
        (local.set $hits (i8x16.bitmask (v128.and ${firstMatches} (v128.and ${middleMatches} ${lastMatches}))))
        (local.set $at (i32.add (local.get $at) (i32.const 16)))
        (loop $candidates
          (br_if $scan (i32.eqz (local.get $hits)))
          (local.set $hit (i32.add (i32.sub (local.get $at) (i32.const 16)) (i32.ctz (local.get $hits))))
          (local.set $hits (i32.and (local.get $hits) (i32.sub (local.get $hits) (i32.const 1))))
          (local.set $index (i32.const 0))
          (loop $compare
            (br_if $candidates (i32.ne (i32.load8_u (local.get $index))
              (i32.or (i32.load8_u offset=${MAX_LITERAL} (local.get $index))
                (i32.load8_u (i32.add (local.get $hit) (local.get $index))))))
            (local.set $index (i32.add (local.get $index) (i32.const 1)))
            (br_if $compare (i32.ne (local.get $index) (local.get $length)))))
        (local.set $count (i32.add (local.get $count) (i32.const 1)))
        ;; Continue at the end of the line.
        (loop $rest
          (local.set $hits (i8x16.bitmask (i8x16.eq (v128.load (local.get $hit)) (i8x16.splat (i32.const ${NEWLINE})))))
          (local.set $at (i32.add (local.get $hit) (i32.ctz (local.get $hits))))
          (local.set $hit (i32.add (local.get $hit) (i32.const 16)))
          (br_if $rest (i32.eqz (local.get $hits))))
        (br $scan)))
      (i32.store8 (i32.const ${NON_ASCII_FLAG_OFFSET}) (i32.ne (i8x16.bitmask (local.get $seen)) (i32.const 0)))
      (local.get $count))`;

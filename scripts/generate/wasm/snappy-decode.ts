/**
 * The snappy decoder, as WebAssembly text that build.ts assembles. Compressed data is a sequence of
 * elements. Each starts with a tag byte, and is either a literal (raw bytes) or a copy of `size`
 * bytes from `offset` bytes back in the output. A table-driven fast path handles common elements,
 * and a fully checked path handles the rest. `$at` is the input position and `$out` the output
 * position.
 */
import { TAGS } from "../../../core/lib/compress/snappy-kernel.ts";

/**
 * Copies from $from to $out in 16-byte steps until $out reaches $copyEnd. It may write past
 * $copyEnd.
 */
export const COPY_16 = `
  (loop $copy
    (v128.store (local.get $out) (v128.load (local.get $from)))
    (local.set $out (i32.add (local.get $out) (i32.const 16)))
    (local.set $from (i32.add (local.get $from) (i32.const 16)))
    (br_if $copy (i32.lt_u (local.get $out) (local.get $copyEnd))))`;

/**
 * Handles a copy whose offset is below 16, and which may overlap its output. The pattern is doubled
 * until it has at least 8 bytes, and then copied in 8-byte steps.
 */
const COPY_REPEATED = `
  (block $wide (loop $widen
    (br_if $wide (i32.ge_u (local.get $offset) (i32.const 8)))
    (i64.store (local.get $out) (i64.load (local.get $from)))
    (local.set $out (i32.add (local.get $out) (local.get $offset)))
    (local.set $offset (i32.shl (local.get $offset) (i32.const 1)))
    (br $widen)))
  (loop $copy
    (i64.store (local.get $out) (i64.load (local.get $from)))
    (local.set $out (i32.add (local.get $out) (i32.const 8)))
    (local.set $from (i32.add (local.get $from) (i32.const 8)))
    (br_if $copy (i32.lt_u (local.get $out) (local.get $copyEnd))))`;

/** The maximum length of a copy, or of a short literal including its tag. */
const MAX_FAST_PATH_BYTES = 64;

/**
 * Emits a load from the lookup table at address TAGS, which has four 16-bit fields per tag byte:
 * - SIZE: the number of output bytes.
 * - CONSUMED: the number of input bytes.
 * - MASK: extracts a copy's offset from the bytes after the tag. It is 0 for a literal.
 * - ADDED: a constant to add to that offset.
 */
const loadTagField = (field: number) =>
  `(i32.load16_u offset=${TAGS + 2 * field} (local.get $entry))`;
const [SIZE, CONSUMED, MASK, ADDED] = [0, 1, 2, 3].map(loadTagField);

const copy16At = (offset: number) =>
  `(v128.store offset=${offset} (local.get $out) (v128.load offset=${offset} (local.get $from)))`;

/**
 * The fast path, for short literals and non-overlapping copies with one- or two-byte offsets, far
 * from both buffer ends. It does not branch on the element type, which would often be mispredicted.
 * Other elements exit to `$careful`.
 */
const FAST_PATH = `
  (block $careful (loop $usual
    (br_if $careful (i32.ge_u (local.get $at) (local.get $atLast)))
    (br_if $careful (i32.ge_u (local.get $out) (local.get $outLast)))
    (local.set $entry (i32.shl (i32.load8_u (local.get $at)) (i32.const 3)))
    (local.set $size ${SIZE})
    (local.set $mask ${MASK})
    (local.set $offset
      (i32.add (i32.and (i32.load offset=1 (local.get $at)) (local.get $mask)) ${ADDED}))
    (br_if $careful (i32.lt_u (local.get $offset) (local.get $size)))
    (local.set $from (i32.sub (local.get $out) (local.get $offset)))
    (br_if $careful (i32.lt_s (local.get $from) (local.get $base)))
    (local.set $from
      (select (local.get $from) (i32.add (local.get $at) (i32.const 1)) (local.get $mask)))
    (local.set $at (i32.add (local.get $at) ${CONSUMED}))
    ${copy16At(0)} ${copy16At(16)}
    (if (i32.gt_u (local.get $size) (i32.const 32)) (then ${copy16At(32)} ${copy16At(48)}))
    (local.set $out (i32.add (local.get $out) (local.get $size)))
    (br $usual)))`;

/**
 * `decode(at, end, out, outEnd)` returns the end of the output, or 0 if the input is corrupt.
 * Lengths are checked before each copy.
 */
export const DECODE = `
(func $decode (export "decode")
  (param $at i32) (param $end i32) (param $out i32) (param $outEnd i32) (result i32)
  (local $base i32) (local $tag i32) (local $size i32) (local $offset i32)
  (local $from i32) (local $copyEnd i32) (local $wide i32)
  (local $entry i32) (local $mask i32) (local $atLast i32) (local $outLast i32)
  (local.set $atLast (i32.sub (local.get $end) (i32.const ${MAX_FAST_PATH_BYTES})))
  (local.set $outLast (i32.sub (local.get $outEnd) (i32.const ${MAX_FAST_PATH_BYTES})))
  (local.set $base (local.get $out))
  (block $damaged
    (block $done (loop $element ${FAST_PATH}
      (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
      (local.set $tag (i32.load8_u (local.get $at)))
      (local.set $at (i32.add (local.get $at) (i32.const 1)))
      (local.set $size (i32.add (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 1)))
      (if (i32.and (local.get $tag) (i32.const 3))
        (then
          (if (i32.eq (i32.and (local.get $tag) (i32.const 3)) (i32.const 1))
            (then
              (local.set $size (i32.add
                (i32.and (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 7)) (i32.const 4)))
              (local.set $offset (i32.or
                (i32.shl (i32.shr_u (local.get $tag) (i32.const 5)) (i32.const 8))
                (i32.load8_u (local.get $at))))
              (local.set $at (i32.add (local.get $at) (i32.const 1))))
            (else (if (i32.eq (i32.and (local.get $tag) (i32.const 3)) (i32.const 2))
              (then
                (local.set $offset (i32.load16_u (local.get $at)))
                (local.set $at (i32.add (local.get $at) (i32.const 2))))
              (else
                (local.set $offset (i32.load (local.get $at)))
                (local.set $at (i32.add (local.get $at) (i32.const 4)))))))
          (br_if $damaged (i32.gt_u (local.get $at) (local.get $end)))
          (br_if $damaged (i32.eqz (local.get $offset)))
          (br_if $damaged
            (i32.gt_u (local.get $offset) (i32.sub (local.get $out) (local.get $base))))
          (br_if $damaged
            (i32.gt_u (local.get $size) (i32.sub (local.get $outEnd) (local.get $out))))
          (local.set $copyEnd (i32.add (local.get $out) (local.get $size)))
          (local.set $from (i32.sub (local.get $out) (local.get $offset)))
          (if (i32.ge_u (local.get $offset) (i32.const 16))
            (then ${COPY_16})
            (else ${COPY_REPEATED}))
          (local.set $out (local.get $copyEnd)))
        (else
          (if (i32.gt_u (local.get $size) (i32.const 60))
            (then
              (local.set $wide (i32.sub (local.get $size) (i32.const 60)))
              (local.set $size (i32.and
                (i32.load (local.get $at))
                (i32.shr_u (i32.const -1)
                  (i32.sub (i32.const 32) (i32.shl (local.get $wide) (i32.const 3))))))
              (local.set $at (i32.add (local.get $at) (local.get $wide)))
              (br_if $damaged (i32.gt_u (local.get $at) (local.get $end)))
              ;; Before one is added: 2^32 would become 0.
              (br_if $damaged
                (i32.ge_u (local.get $size) (i32.sub (local.get $end) (local.get $at))))
              (local.set $size (i32.add (local.get $size) (i32.const 1)))))
          (br_if $damaged (i32.gt_u (local.get $size) (i32.sub (local.get $end) (local.get $at))))
          (br_if $damaged
            (i32.gt_u (local.get $size) (i32.sub (local.get $outEnd) (local.get $out))))
          (local.set $copyEnd (i32.add (local.get $out) (local.get $size)))
          (local.set $from (local.get $at))
          ${COPY_16}
          (local.set $out (local.get $copyEnd))
          (local.set $at (i32.add (local.get $at) (local.get $size)))))
      (br $element)))
    (return (local.get $out)))
  (i32.const 0))`;

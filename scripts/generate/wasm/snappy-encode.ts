/**
 * The snappy encoder, as WebAssembly text that build.ts assembles. Its output is a sequence of
 * elements: literals (raw bytes), and copies of `size` bytes from `offset` bytes back. The encoder
 * finds a repeated four-byte sequence with a hash table and extends the match as far as it can. It
 * emits the bytes before the match as a literal, and the match as copies.
 *
 * `$at` is the input position and `$out` the output position. Each function that writes output
 * returns the new `$out`.
 */
import { COPY_16 } from "./snappy-decode.ts";

/**
 * Emits the bytes from $from to $end as one literal: a tag, up to two length bytes, and the data.
 */
const EMIT_LITERAL = `
(func $literal (param $from i32) (param $end i32) (param $out i32) (result i32)
  (local $last i32) (local $copyEnd i32)
  (local.set $last (i32.sub (i32.sub (local.get $end) (local.get $from)) (i32.const 1)))
  (if (i32.lt_u (local.get $last) (i32.const 60))
    (then
      (i32.store8 (local.get $out) (i32.shl (local.get $last) (i32.const 2)))
      (local.set $out (i32.add (local.get $out) (i32.const 1))))
    (else (if (i32.lt_u (local.get $last) (i32.const 256))
      (then
        (i32.store8 (local.get $out) (i32.const 0xf0))
        (i32.store8 offset=1 (local.get $out) (local.get $last))
        (local.set $out (i32.add (local.get $out) (i32.const 2))))
      (else
        (i32.store8 (local.get $out) (i32.const 0xf4))
        (i32.store16 offset=1 (local.get $out) (local.get $last))
        (local.set $out (i32.add (local.get $out) (i32.const 3)))))))
  (local.set $copyEnd (i32.add (i32.add (local.get $out) (local.get $last)) (i32.const 1)))
  ${COPY_16}
  (local.get $copyEnd))`;

/**
 * Emits a match as copy elements of 4 to 64 bytes. For example, 66 bytes become 60 + 6 rather than
 * 64 + 2.
 */
const EMIT_MATCH = `
(func $match (param $size i32) (param $offset i32) (param $out i32) (result i32)
  (local $piece i32)
  (block $short (loop $long
    (br_if $short (i32.le_u (local.get $size) (i32.const 64)))
    (local.set $piece (select
      (i32.const 64) (i32.const 60) (i32.ge_u (local.get $size) (i32.const 68))))
    (i32.store8 (local.get $out) (i32.sub (i32.shl (local.get $piece) (i32.const 2)) (i32.const 2)))
    (i32.store16 offset=1 (local.get $out) (local.get $offset))
    (local.set $out (i32.add (local.get $out) (i32.const 3)))
    (local.set $size (i32.sub (local.get $size) (local.get $piece)))
    (br $long)))
  (if (i32.and
        (i32.lt_u (local.get $size) (i32.const 12)) (i32.lt_u (local.get $offset) (i32.const 2048)))
    (then
      (i32.store8 (local.get $out) (i32.or
        (i32.shl (i32.shr_u (local.get $offset) (i32.const 8)) (i32.const 5))
        (i32.sub (i32.shl (local.get $size) (i32.const 2)) (i32.const 15))))
      (i32.store8 offset=1 (local.get $out) (local.get $offset))
      (return (i32.add (local.get $out) (i32.const 2)))))
  (i32.store8 (local.get $out) (i32.sub (i32.shl (local.get $size) (i32.const 2)) (i32.const 2)))
  (i32.store16 offset=1 (local.get $out) (local.get $offset))
  (i32.add (local.get $out) (i32.const 3)))`;

/**
 * Hashes the four bytes at $at with snappy's standard multiplier, and returns the address of their
 * table slot.
 */
const HASH_SLOT = `
(func $slot (param $at i32) (param $table i32) (param $shift i32) (result i32)
  (i32.add (local.get $table) (i32.shl
    (i32.shr_u (i32.mul (i32.load (local.get $at)) (i32.const 0x1e35a7bd)) (local.get $shift))
    (i32.const 1))))`;

/**
 * Looks up four-byte sequences in a hash table of earlier positions, with larger steps the longer
 * nothing matches. $bits is log2 of the table size; 0 emits the input as one literal.
 */
const ENCODE_FUNCTION = `
(func $encode (export "encode")
  (param $at i32) (param $end i32) (param $out i32) (param $table i32) (param $bits i32) (result i32)
  (local $base i32) (local $literal i32) (local $limit i32) (local $next i32) (local $seen i32)
  (local $slot i32) (local $skip i32) (local $to i32) (local $offset i32) (local $shift i32)
  (local $differ i64)
  (local.set $base (local.get $at))
  (local.set $literal (local.get $at))
  (block $tail
    (br_if $tail (i32.eqz (local.get $bits)))
    (local.set $limit (i32.sub (local.get $end) (i32.const 15)))
    (local.set $shift (i32.sub (i32.const 32) (local.get $bits)))
    (memory.fill (local.get $table) (i32.const 0) (i32.shl (i32.const 2) (local.get $bits)))
    (local.set $at (i32.add (local.get $at) (i32.const 1)))
    (loop $search
      (local.set $skip (i32.const 32))
      (local.set $next (local.get $at))
      (loop $probe
        (local.set $at (local.get $next))
        (local.set $next (i32.add (local.get $at) (i32.shr_u (local.get $skip) (i32.const 5))))
        (local.set $skip (i32.add (local.get $skip) (i32.const 1)))
        (br_if $tail (i32.gt_u (local.get $next) (local.get $limit)))
        (local.set $slot (call $slot (local.get $at) (local.get $table) (local.get $shift)))
        (local.set $seen (i32.add (local.get $base) (i32.load16_u (local.get $slot))))
        (i32.store16 (local.get $slot) (i32.sub (local.get $at) (local.get $base)))
        (br_if $probe (i32.ne (i32.load (local.get $at)) (i32.load (local.get $seen)))))
      (local.set $out (call $literal (local.get $literal) (local.get $at) (local.get $out)))
      (loop $matched
        (local.set $offset (i32.sub (local.get $at) (local.get $seen)))
        (local.set $to (i32.add (local.get $at) (i32.const 4)))
        (block $ended
          (loop $eight
            (if (i32.le_u (i32.add (local.get $to) (i32.const 8)) (local.get $end)) (then
              (local.set $differ (i64.xor
                (i64.load (local.get $to))
                (i64.load (i32.sub (local.get $to) (local.get $offset)))))
              (if (i64.eqz (local.get $differ)) (then
                (local.set $to (i32.add (local.get $to) (i32.const 8)))
                (br $eight)))
              (local.set $to (i32.add (local.get $to)
                (i32.wrap_i64 (i64.shr_u (i64.ctz (local.get $differ)) (i64.const 3)))))
              (br $ended))))
          (loop $one
            (br_if $ended (i32.ge_u (local.get $to) (local.get $end)))
            (br_if $ended (i32.ne
              (i32.load8_u (local.get $to))
              (i32.load8_u (i32.sub (local.get $to) (local.get $offset)))))
            (local.set $to (i32.add (local.get $to) (i32.const 1)))
            (br $one)))
        (local.set $out (call $match
          (i32.sub (local.get $to) (local.get $at)) (local.get $offset) (local.get $out)))
        (local.set $at (local.get $to))
        (local.set $literal (local.get $to))
        (br_if $tail (i32.ge_u (local.get $at) (local.get $limit)))
        (i32.store16
          (call $slot
            (i32.sub (local.get $at) (i32.const 1)) (local.get $table) (local.get $shift))
          (i32.sub (i32.sub (local.get $at) (i32.const 1)) (local.get $base)))
        (local.set $slot (call $slot (local.get $at) (local.get $table) (local.get $shift)))
        (local.set $seen (i32.add (local.get $base) (i32.load16_u (local.get $slot))))
        (i32.store16 (local.get $slot) (i32.sub (local.get $at) (local.get $base)))
        (br_if $matched (i32.eq (i32.load (local.get $at)) (i32.load (local.get $seen)))))
      (local.set $at (i32.add (local.get $at) (i32.const 1)))
      (br $search)))
  (if (i32.lt_u (local.get $literal) (local.get $end))
    (then (local.set $out
      (call $literal (local.get $literal) (local.get $end) (local.get $out)))))
  (local.get $out))`;

export const ENCODE = `${HASH_SLOT} ${EMIT_LITERAL} ${EMIT_MATCH} ${ENCODE_FUNCTION}`;

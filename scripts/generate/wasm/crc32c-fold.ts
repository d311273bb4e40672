/**
 * Speeds up CRC-32C by folding a long input into a short one with the same checksum, using only
 * XOR.
 *
 * Adding a multiple of the CRC polynomial to the input does not change the checksum. One multiple
 * is x^209 + x^144 + x^54 + x^39 + x^14 + 1. So is its 32nd power, which has the same terms spaced
 * in 32-bit words instead of bits. A word can therefore be cleared by XORing it into the words 65,
 * 155, 170, 195 and 209 positions later. Repeating this leaves leading zeros, which can be skipped,
 * and a little over 209 words for the table-driven loop.
 */

const WORD_BYTES = 4;
/**
 * The folding distances in bytes. The shortest is last, because its data was stored most recently.
 */
const DISTANCES = [209, 195, 170, 155, 65].map((words) => WORD_BYTES * words);

/**
 * The minimum number of bytes left after folding, and the number of zero bytes required before the
 * input.
 */
export const FOLD_REACH = DISTANCES[0]!;

/**
 * Emits a load of the 16 bytes that lie `distance` before the current position, which is `$at +
 * FOLD_REACH`.
 */
const loadEarlier = (distance: number) =>
  `(v128.load offset=${FOLD_REACH - distance} (local.get $at))`;

/**
 * Emits a loop that XORs the last `distance` folded bytes into the unfolded remainder, which starts
 * at `$rest`.
 */
function emitCarry(distance: number): string {
  return `
  (local.set $at (i32.sub (local.get $rest) (i32.const ${distance})))
  (loop $word
    (i32.store offset=${distance} (local.get $at)
      (i32.xor (i32.load offset=${distance} (local.get $at)) (i32.load (local.get $at))))
    (local.set $at (i32.add (local.get $at) (i32.const ${WORD_BYTES})))
    (br_if $word (i32.lt_u (local.get $at) (local.get $rest))))`;
}

/**
 * `fold(at, end, crc)` in WebAssembly text. It returns the same as `$crc32c` but overwrites the
 * input, which must have at least `FOLD_REACH` + 16 bytes.
 */
export const FOLD_FUNCTION = `
(func $fold (export "fold") (param $at i32) (param $end i32) (param $crc i32) (result i32)
  (local $rest i32) (local $last i32)
  ;; What came before goes into the first word, so that the rest begins with an empty register.
  (i32.store (local.get $at)
    (i32.xor (i32.load (local.get $at)) (i32.xor (local.get $crc) (i32.const -1))))
  (local.set $at (i32.sub (local.get $at) (i32.const ${FOLD_REACH})))
  (local.set $last (i32.sub (local.get $end) (i32.const ${2 * FOLD_REACH + 16})))
  (loop $sixteen
    (v128.store offset=${FOLD_REACH} (local.get $at)
      ${DISTANCES.reduce((sum, distance) => `(v128.xor ${sum} ${loadEarlier(distance)})`, loadEarlier(0))})
    (local.set $at (i32.add (local.get $at) (i32.const 16)))
    (br_if $sixteen (i32.le_u (local.get $at) (local.get $last))))
  (local.set $rest (i32.add (local.get $at) (i32.const ${FOLD_REACH})))
  ${DISTANCES.map(emitCarry).join("")}
  (call $crc32c (local.get $rest) (local.get $end) (i32.const -1)))`;

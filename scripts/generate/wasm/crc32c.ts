/** The table-driven loop of core/lib/bytes/crc32c.ts. */

/** `crc32c(at, end, crc)` in WebAssembly text, for any module with the tables at the start of its memory. */
export const CRC32C_FUNCTION = `
(func $crc32c (export "crc32c") (param $at i32) (param $end i32) (param $crc i32) (result i32)
  (local $last i32)
  (local.set $last (i32.sub (local.get $end) (i32.const 15)))
  (local.set $crc (i32.xor (local.get $crc) (i32.const -1)))
  (block $tail (loop $sixteen
    (br_if $tail (i32.ge_s (local.get $at) (local.get $last)))
    (local.set $crc (i32.xor (local.get $crc) (i32.load (local.get $at))))
    (local.set $crc ${xorOf(Array.from({ length: 16 }, (_, index) => lookUp(index)))})
    (local.set $at (i32.add (local.get $at) (i32.const 16)))
    (br $sixteen)))
  (block $done (loop $one
    (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
    (local.set $crc (i32.xor
      (i32.load (i32.shl
        (i32.and (i32.xor (local.get $crc) (i32.load8_u (local.get $at))) (i32.const 255))
        (i32.const 2)))
      (i32.shr_u (local.get $crc) (i32.const 8))))
    (local.set $at (i32.add (local.get $at) (i32.const 1)))
    (br $one)))
  (i32.xor (local.get $crc) (i32.const -1)))`;

/** The table entry of byte `index` of sixteen. The first four bytes are in $crc already. */
function lookUp(index: number): string {
  const byte =
    index < 4
      ? `(i32.and (i32.shr_u (local.get $crc) (i32.const ${8 * index})) (i32.const 255))`
      : `(i32.load8_u offset=${index} (local.get $at))`;
  return `(i32.load offset=${(15 - index) * 1024} (i32.shl ${byte} (i32.const 2)))`;
}

/** A balanced tree, so that no exclusive or waits for the one before. */
function xorOf(terms: string[]): string {
  if (terms.length === 1) return terms[0]!;
  const half = terms.length / 2;
  return `(i32.xor ${xorOf(terms.slice(0, half))} ${xorOf(terms.slice(half))})`;
}

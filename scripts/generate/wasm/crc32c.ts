/**
 * The WebAssembly source of the table-driven CRC-32C (slicing-by-16) that core/lib/bytes/crc32c.ts
 * uses.
 */

/**
 * `crc32c(at, end, crc)` in WebAssembly text. It extends the checksum `crc` over the addresses [at,
 * end), first 16 bytes at a time and then singly. The module's memory must start with the 16 lookup
 * tables of 1 KiB each.
 */
export const CRC32C_FUNCTION = `
(func $crc32c (export "crc32c") (param $at i32) (param $end i32) (param $crc i32) (result i32)
  (local $last i32)
  (local.set $last (i32.sub (local.get $end) (i32.const 15)))
  (local.set $crc (i32.xor (local.get $crc) (i32.const -1)))
  (block $tail (loop $sixteen
    (br_if $tail (i32.ge_s (local.get $at) (local.get $last)))
    (local.set $crc (i32.xor (local.get $crc) (i32.load (local.get $at))))
    (local.set $crc ${xorAll(Array.from({ length: 16 }, (_, index) => lookUp(index)))})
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

/**
 * Emits the table lookup for one byte of a 16-byte group. The first four bytes have already been
 * XORed into $crc.
 */
function lookUp(index: number): string {
  const byte =
    index < 4
      ? `(i32.and (i32.shr_u (local.get $crc) (i32.const ${8 * index})) (i32.const 255))`
      : `(i32.load8_u offset=${index} (local.get $at))`;
  return `(i32.load offset=${(15 - index) * 1024} (i32.shl ${byte} (i32.const 2)))`;
}

/** XORs the terms as a balanced tree, so that the CPU can evaluate them in parallel. */
function xorAll(terms: string[]): string {
  if (terms.length === 1) return terms[0]!;
  const half = terms.length / 2;
  return `(i32.xor ${xorAll(terms.slice(0, half))} ${xorAll(terms.slice(half))})`;
}

// CRC-32C in AssemblyScript, for core/lib/bytes/crc32c.ts. The caller puts 16 lookup tables of 1 KiB
// each at the start of the memory.

const TABLE_BYTES = 1024;
const WORD_BYTES = 4;

/** Extends the checksum `seed` over the addresses [start, end), 16 bytes at a time. */
export function crc32c(start: i32, end: i32, seed: u32): u32 {
  let crc = ~seed;
  let address = start;
  for (const limit = end - 15; address < limit; address += 16) {
    const first = crc ^ load<u32>(address);
    // The lookups are written out, because only a literal offset becomes part of a load instruction.
    // They are combined as a balanced tree, which the processor evaluates in parallel.
    const word0 =
      (load<u32>((first & 0xff) << 2, 15 * TABLE_BYTES) ^
        load<u32>(((first >> 8) & 0xff) << 2, 14 * TABLE_BYTES)) ^
      (load<u32>(((first >> 16) & 0xff) << 2, 13 * TABLE_BYTES) ^
        load<u32>((first >> 24) << 2, 12 * TABLE_BYTES));
    const word1 =
      (load<u32>(<u32>load<u8>(address, 4) << 2, 11 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 5) << 2, 10 * TABLE_BYTES)) ^
      (load<u32>(<u32>load<u8>(address, 6) << 2, 9 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 7) << 2, 8 * TABLE_BYTES));
    const word2 =
      (load<u32>(<u32>load<u8>(address, 8) << 2, 7 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 9) << 2, 6 * TABLE_BYTES)) ^
      (load<u32>(<u32>load<u8>(address, 10) << 2, 5 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 11) << 2, 4 * TABLE_BYTES));
    const word3 =
      (load<u32>(<u32>load<u8>(address, 12) << 2, 3 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 13) << 2, 2 * TABLE_BYTES)) ^
      (load<u32>(<u32>load<u8>(address, 14) << 2, 1 * TABLE_BYTES) ^
        load<u32>(<u32>load<u8>(address, 15) << 2, 0 * TABLE_BYTES));
    crc = (word0 ^ word1) ^ (word2 ^ word3);
  }
  for (; address < end; address++)
    crc = load<u32>(((crc ^ load<u8>(address)) & 0xff) << 2) ^ (crc >> 8);
  return ~crc;
}

// Folding turns a long input into a short one with the same checksum, using only XOR.
//
// Adding a multiple of the CRC polynomial to the input does not change the checksum. One multiple is
// x^209 + x^144 + x^54 + x^39 + x^14 + 1. So is its 32nd power, which has the same terms spaced in
// 32-bit words instead of bits. A word can therefore be cleared by XORing it into the words 65, 155,
// 170, 195 and 209 positions later. Repeating this leaves leading zeros, which can be skipped, and a
// little over 209 words for the tables.

/** The longest folding distance. This many zero bytes must precede the input. */
const FOLD_REACH = 209 * WORD_BYTES;

/** Returns the same as `crc32c`, but overwrites the input, which needs FOLD_REACH + 16 bytes. */
export function fold(start: i32, end: i32, seed: u32): u32 {
  // The seed goes into the first word, so that the remainder starts with an empty register.
  store<u32>(start, load<u32>(start) ^ ~seed);
  let earliest = start - FOLD_REACH;
  for (const limit = end - 2 * FOLD_REACH - 16; earliest <= limit; earliest += 16) {
    let sum = v128.xor(v128.load(earliest, FOLD_REACH), v128.load(earliest));
    sum = v128.xor(sum, v128.load(earliest, 14 * WORD_BYTES));
    sum = v128.xor(sum, v128.load(earliest, 39 * WORD_BYTES));
    sum = v128.xor(sum, v128.load(earliest, 54 * WORD_BYTES));
    sum = v128.xor(sum, v128.load(earliest, 144 * WORD_BYTES));
    v128.store(earliest, sum, FOLD_REACH);
  }
  const remainder = earliest + FOLD_REACH;
  carry(remainder, 209);
  carry(remainder, 195);
  carry(remainder, 170);
  carry(remainder, 155);
  carry(remainder, 65);
  return crc32c(remainder, end, ~0);
}

/** XORs the last folded words into the start of the remainder. */
@inline
function carry(remainder: i32, words: i32): void {
  const distance = WORD_BYTES * words;
  for (let address = remainder; address < remainder + distance; address += WORD_BYTES)
    store<u32>(address, load<u32>(address) ^ load<u32>(address - distance));
}

// Snappy's block decoder and encoder in AssemblyScript. core/lib/compress/snappy-kernel.ts describes
// the format and the memory layout. A block is a sequence of elements: literals (raw bytes), and
// copies of `size` bytes from `offset` bytes back. An element's first byte is its tag.
export { crc32c, fold } from "./crc32c";

/** The table of four 16-bit fields per tag, which follows the CRC tables. */
const TAGS = 16 * 1024;
const TAG_OUTPUT_SIZE = TAGS;
const TAG_INPUT_SIZE = TAGS + 2;
const TAG_OFFSET_MASK = TAGS + 4;
const TAG_OFFSET_BASE = TAGS + 6;

/** The kinds of element, in the low two bits of a tag. Copies differ in the width of the offset. */
const LITERAL = 0;
const COPY_1 = 1;
const COPY_2 = 2;
const COPY_4 = 3;

const MAX_COPY_SIZE = 64;
/** The size of a longer literal follows its tag. */
const MAX_SHORT_LITERAL = 60;
const CORRUPT = 0;

/** Returns the end of the output, or CORRUPT. */
export function decode(input: i32, inputEnd: i32, output: i32, outputEnd: i32): i32 {
  const outputStart = output;
  const fastInputEnd = inputEnd - MAX_COPY_SIZE;
  const fastOutputEnd = outputEnd - MAX_COPY_SIZE;
  while (true) {
    // This loop takes short literals and copies that do not overlap their source. It does not branch
    // on the kind of element, which would often be mispredicted.
    while (input < fastInputEnd) {
      if (output >= fastOutputEnd) break;
      const entry = <i32>load<u8>(input) << 3;
      const size = <i32>load<u16>(entry, TAG_OUTPUT_SIZE);
      const mask = <i32>load<u16>(entry, TAG_OFFSET_MASK);
      const offset = (load<i32>(input, 1) & mask) + <i32>load<u16>(entry, TAG_OFFSET_BASE);
      if (offset < size) break;
      const earlier = output - offset;
      if (earlier < outputStart) break;
      const source = select<i32>(earlier, input + 1, mask);
      input += <i32>load<u16>(entry, TAG_INPUT_SIZE);
      copyShort(source, output, size);
      output += size;
    }
    if (input >= inputEnd) break;

    const tag = <i32>load<u8>(input);
    let size = <i32>load<u16>(tag << 3, TAG_OUTPUT_SIZE);
    if ((tag & 3) == LITERAL) {
      input++;
      if (size > MAX_SHORT_LITERAL) {
        const sizeBytes = size - MAX_SHORT_LITERAL;
        size = (load<i32>(input) & (-1 >>> (32 - 8 * sizeBytes))) + 1;
        input += sizeBytes;
      }
      // A size of 2 GiB or more has overflowed.
      if (size <= 0 || size > inputEnd - input || size > outputEnd - output) return CORRUPT;
      copyLong(input, output, output + size);
      input += size;
    } else {
      const offset = readOffset(tag, input);
      input += <i32>load<u16>(tag << 3, TAG_INPUT_SIZE);
      if (offset <= 0 || offset > output - outputStart) return CORRUPT;
      if (input > inputEnd || size > outputEnd - output) return CORRUPT;
      if (offset >= 16) copyLong(output - offset, output, output + size);
      else repeatPattern(output - offset, output, output + size);
    }
    output += size;
  }
  return output;
}

@inline
function readOffset(tag: i32, element: i32): i32 {
  const bytes = load<i32>(element, 1);
  if ((tag & 3) == COPY_4) return bytes;
  const mask = <i32>load<u16>(tag << 3, TAG_OFFSET_MASK);
  return (bytes & mask) + <i32>load<u16>(tag << 3, TAG_OFFSET_BASE);
}

// The three copying functions may write past the end of their target.

@inline
function copyShort(source: i32, target: i32, size: i32): void {
  v128.store(target, v128.load(source));
  v128.store(target, v128.load(source, 16), 16);
  if (size > 32) {
    v128.store(target, v128.load(source, 32), 32);
    v128.store(target, v128.load(source, 48), 48);
  }
}

@inline
function copyLong(source: i32, target: i32, targetEnd: i32): void {
  do {
    v128.store(target, v128.load(source));
    source += 16;
    target += 16;
  } while (target < targetEnd);
}

/** Repeats [source, target). It is doubled until it has 8 bytes, and then copied in steps of 8. */
@inline
function repeatPattern(source: i32, target: i32, targetEnd: i32): void {
  for (; target - source < 8; target += target - source) store<u64>(target, load<u64>(source));
  for (; target < targetEnd; target += 8) {
    store<u64>(target, load<u64>(source));
    source += 8;
  }
}

/**
 * Finds repeated four-byte sequences with a hash table of 2^`hashBits` earlier positions, and returns
 * the end of the output. If `hashBits` is 0, the input becomes one literal.
 */
export function encode(start: i32, end: i32, output: i32, table: i32, hashBits: i32): i32 {
  if (hashBits == 0) return emitRest(start, end, output);
  memory.fill(table, 0, 2 << hashBits);
  const hashShift = 32 - hashBits;
  const limit = end - 15;
  let input = start;
  let earlier: i32;
  while (true) {
    const literal = input;
    let next = input + 1;
    // The step grows by one byte after every 32 misses.
    let misses = 32;
    do {
      input = next;
      next += misses++ >> 5;
      if (next > limit) return emitRest(literal, end, output);
      earlier = recordPosition(input, start, table, hashShift);
    } while (load<u32>(input) != load<u32>(earlier));
    output = emitLiteral(literal, input, output);
    do {
      const offset = input - earlier;
      const matchEnd = extendMatch(input + 4, end, offset);
      output = emitMatch(matchEnd - input, offset, output);
      input = matchEnd;
      if (input >= limit) return emitRest(input, end, output);
      recordPosition(input - 1, start, table, hashShift);
      earlier = recordPosition(input, start, table, hashShift);
    } while (load<u32>(input) == load<u32>(earlier));
  }
  return unreachable();
}

const HASH_MULTIPLIER: u32 = 0x1e35a7bd;

/** Puts a position into the hash table, and returns the one that it replaces. */
@inline
function recordPosition(input: i32, start: i32, table: i32, hashShift: i32): i32 {
  const slot = table + 2 * ((load<u32>(input) * HASH_MULTIPLIER) >> hashShift);
  const earlier = start + <i32>load<u16>(slot);
  store<u16>(slot, input - start);
  return earlier;
}

/** Returns the first address from `input` on whose byte differs from the one `offset` bytes back. */
@inline
function extendMatch(input: i32, end: i32, offset: i32): i32 {
  for (; input + 8 <= end; input += 8) {
    const difference = load<u64>(input) ^ load<u64>(input - offset);
    if (difference != 0) return input + (<i32>ctz(difference) >> 3);
  }
  while (input < end && load<u8>(input) == load<u8>(input - offset)) input++;
  return input;
}

// The functions that emit elements return the new end of the output.

function emitRest(start: i32, end: i32, output: i32): i32 {
  return start < end ? emitLiteral(start, end, output) : output;
}

@inline
function emitLiteral(start: i32, end: i32, output: i32): i32 {
  const size = end - start;
  if (size <= MAX_SHORT_LITERAL) {
    store<u8>(output++, (size - 1) << 2);
  } else {
    const sizeBytes = size <= 256 ? 1 : 2;
    store<u8>(output++, (MAX_SHORT_LITERAL + sizeBytes - 1) << 2);
    store<u16>(output, size - 1);
    output += sizeBytes;
  }
  copyLong(start, output, output + size);
  return output + size;
}

/** Emits copies of 4 to 64 bytes. For example, 66 bytes become 60 + 6 rather than 64 + 2. */
@inline
function emitMatch(size: i32, offset: i32, output: i32): i32 {
  while (size > MAX_COPY_SIZE) {
    const part = size >= MAX_COPY_SIZE + 4 ? MAX_COPY_SIZE : MAX_COPY_SIZE - 4;
    output = emitCopy2(part, offset, output);
    size -= part;
  }
  if (i32(size >= 12) | i32(offset >= 2048)) return emitCopy2(size, offset, output);
  store<u8>(output, ((offset >> 8) << 5) | ((size - 4) << 2) | COPY_1);
  store<u8>(output, offset, 1);
  return output + 2;
}

@inline
function emitCopy2(size: i32, offset: i32, output: i32): i32 {
  store<u8>(output, ((size - 1) << 2) | COPY_2);
  store<u16>(output, offset, 1);
  return output + 3;
}

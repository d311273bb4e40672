// SIMD kernels for the records of CSV. core/lib/bytes/csv-kernel.ts calls them. Offsets in the text
// count from TEXT, and 64 newlines follow the text.

/** For each set of 8 bytes to keep, the shuffle that moves them to the front. */
const SHUFFLES: i32 = 1024;
export const ENDS: i32 = 4096;
export const ENDS_MAX: i32 = 4096;
export const STARTS: i32 = ENDS + 4 * ENDS_MAX;
export const TEXT: i32 = STARTS + 4 * ENDS_MAX;

const NEWLINE: i8 = 0x0a;
const RETURN: i8 = 0x0d;
const QUOTE: i8 = 0x22;
const TAB = 0x09;
const SPACE = 0x20;
const HASH = 0x23;
const COMMA = 0x2c;
const HYPHEN = 0x2d;
const SEMICOLON = 0x3b;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const TILDE = 0x7e;
/** `"log":"` as a little-endian number. */
const DOCKER_KEY: u64 = 0x223a22676f6c22;
/** What a step returns for a record that is not regular enough to be copied as bytes. */
const IRREGULAR = -1;

for (let kept = 0; kept < 256; kept++) {
  let address = SHUFFLES + 8 * kept;
  for (let rest = kept; rest != 0; rest &= rest - 1) store<u8>(address++, ctz(rest));
}

@inline
function find(block: v128, byte: v128): i32 {
  return i8x16.bitmask(i8x16.eq(block, byte));
}

/** Sets each of 16 bits if the number of set bits up to and including it is odd. */
@inline
function runningParity<T>(bits: T): T {
  bits ^= bits << 1;
  bits ^= bits << 2;
  bits ^= bits << 4;
  return bits ^ (bits << 8);
}

@inline
function byteAt(offset: i32): i32 {
  return <i32>load<u8>(offset, TEXT);
}

/** Like `find`, for 64 bytes of the text. */
@inline
function findWide(offset: i32, byte: v128): u64 {
  const low = find(v128.load(offset, TEXT), byte) | (find(v128.load(offset, TEXT + 16), byte) << 16);
  const high = find(v128.load(offset, TEXT + 32), byte) | (find(v128.load(offset, TEXT + 48), byte) << 16);
  return <u64><u32>low | (<u64>high << 32);
}

/** The first newline between quotes that `findEnds` has passed, or else its `end` or more. */
export let firstQuotedNewline = 0;

/**
 * Writes the offsets of the newlines that end the records from `start` on, and returns their number.
 * Stops before a record with a quote that neither opens a cell, closes one nor is doubled within one.
 */
export function findEnds(start: i32, end: i32, separator: i32): i32 {
  const quote = i8x16.splat(QUOTE);
  const newline = i8x16.splat(NEWLINE);
  const carriageReturn = i8x16.splat(RETURN);
  const delimiter = i8x16.splat(<i8>separator);
  let count = 0;
  // What the last byte of the previous block was.
  let wasInside: u64 = 0;
  let wasBoundary: u64 = 1;
  let wasClosing: u64 = 0;
  firstQuotedNewline = end;
  for (let offset = start; offset < end && count <= ENDS_MAX - 64; offset += 64) {
    const quotes = findWide(offset, quote);
    const newlines = findWide(offset, newline);
    const boundaries = quotes | newlines | findWide(offset, delimiter);
    let inside = runningParity(quotes);
    inside ^= inside << 16;
    inside ^= (inside << 32) ^ (0 - wasInside);
    const closing = quotes & ~inside;
    const badOpenings = quotes & inside & ~((boundaries << 1) | wasBoundary);
    let badClosings = ((closing << 1) | wasClosing) & ~boundaries;
    if (badClosings != 0) badClosings &= ~findWide(offset, carriageReturn);
    const faults = badOpenings | badClosings;
    if (firstQuotedNewline == end && (newlines & inside) != 0)
      firstQuotedNewline = offset + <i32>ctz(newlines & inside);
    for (let ends = newlines & ~inside & (faults - 1) & ~faults; ends != 0; ends &= ends - 1) {
      const found = offset + <i32>ctz(ends);
      if (found < end) store<i32>(count++ << 2, found, ENDS);
    }
    if (faults != 0) break;
    wasInside = inside >> 63;
    wasBoundary = boundaries >> 63;
    wasClosing = closing >> 63;
  }
  return count;
}

/** Turns the result of `findEnds` into the bounds of the records, without their line endings. */
export function toBounds(start: i32, count: i32): void {
  for (let row = 0; row < count; row++) {
    const stop = load<i32>(row << 2, ENDS);
    store<i32>(row << 2, start, STARTS);
    store<i32>(row << 2, stop - i32(stop > start && byteAt(stop - 1) == RETURN), ENDS);
    start = stop + 1;
  }
}

/**
 * Copies the rest of a quoted cell from `start` to the address `to`, with one quote for each pair.
 * Returns the size of the copy, or -1 unless the cell is closed before a separator or at `end`. It
 * may write one block too many.
 */
function unquote(start: i32, end: i32, separator: i32, to: i32): i32 {
  const quote = i8x16.splat(QUOTE);
  let address = to;
  let wasFirst = 0;
  for (let offset = start; offset <= end; offset += 16) {
    const block = v128.load(offset, TEXT);
    const quotes = find(block, quote);
    const firsts = quotes & (runningParity(quotes) ^ -wasFirst);
    const afterCell = ((firsts << 1) | wasFirst) & ~quotes & 0xffff;
    const kept = ~firsts & (afterCell - 1) & ~afterCell & 0xffff;
    v128.store(address, i8x16.swizzle(block, v128.load64_zero((kept & 0xff) << 3, SHUFFLES)));
    address += popcnt(kept & 0xff);
    const upper = v128.load64_zero(offset + 8, TEXT);
    v128.store(address, i8x16.swizzle(upper, v128.load64_zero((kept >> 8) << 3, SHUFFLES)));
    address += popcnt(kept >> 8);
    if (afterCell != 0) {
      const next = offset + ctz(afterCell);
      return next == end || (next < end && <i32>load<u8>(next, TEXT) == separator) ? address - to : -1;
    }
    wasFirst = firsts >> 15;
  }
  return -1;
}

/** The output starts with the plan that `encodeCellPlan` in csv-kernel.ts writes. */
@unmanaged
class Plan {
  separator: i32;
  prefersTabs: i32;
  messageColumn: i32;
  fixedBytes: i32;
  copies: i32;
  /** The offsets of three consecutive lists, and of their end. */
  headerSizes: i32;
  fields: i32;
  cellStarts: i32;
  listsEnd: i32;
}

/**
 * Writes a JSON line for each record, from the offset `size` of the output on, and replaces the
 * record's bounds with the line's. Returns the first row that is irregular or may not fit.
 */
export function copyRecords(first: i32, count: i32, output: i32, size: i32, capacity: i32): i32 {
  const plan = changetype<Plan>(output);
  for (let row = first; row < count; row++) {
    const start = load<i32>(row << 2, STARTS);
    const end = load<i32>(row << 2, ENDS);
    if (<i64>plan.copies * (end - start) + plan.fixedBytes > capacity - size) return row;
    const stop = copyRecord(output, start, end, output + size);
    if (stop == IRREGULAR) return row;
    store<u8>(stop, NEWLINE);
    store<i32>(row << 2, size, STARTS);
    store<i32>(row << 2, stop - output, ENDS);
    size = stop - output + 1;
  }
  return count;
}

@inline
function copyRecord(output: i32, start: i32, end: i32, to: i32): i32 {
  const plan = changetype<Plan>(output);
  // A header may come again anywhere.
  const first = byteAt(start);
  if (first <= SPACE || first == HASH || first == COMMA || first == SEMICOLON) return IRREGULAR;
  for (let header = plan.headerSizes; header < plan.fields; header += 4)
    if (load<i32>(output + header) == end - start) return IRREGULAR;
  if (start == end || byteAt(end - 1) == CLOSE_BRACE) return IRREGULAR;
  const separator = plan.prefersTabs && findByte(start, end, TAB) < end ? TAB : plan.separator;
  const cellStarts = output + plan.cellStarts;
  store<i32>(cellStarts, start);
  for (let cell = cellStarts + 4; cell < output + plan.listsEnd; cell += 4) {
    const cellEnd = findCellEnd(load<i32>(cell - 4), end, separator);
    if (cellEnd == IRREGULAR || cellEnd == end) return IRREGULAR;
    store<i32>(cell, cellEnd + 1);
  }
  let address = to;
  store<u8>(address++, OPEN_BRACE);
  for (let field = output + plan.fields; field < cellStarts; field += 12) {
    const cellStart = load<i32>(cellStarts + 4 * load<i32>(field));
    const cellEnd = findCellEnd(cellStart, end, separator);
    if (cellEnd == IRREGULAR) return IRREGULAR;
    address = copyMember(output + load<i32>(field, 4), load<i32>(field, 8), cellStart, cellEnd, address);
    if (address == IRREGULAR) return IRREGULAR;
  }
  if (plan.messageColumn >= 0)
    return copyMessage(load<i32>(cellStarts + 4 * plan.messageColumn), end, separator, address);
  if (address > to + 1) address--;
  store<u8>(address, CLOSE_BRACE);
  return address + 1;
}

/** Returns `end` if there is none. */
@inline
function findByte(start: i32, end: i32, byte: i32): i32 {
  for (let offset = start; offset < end; offset += 16) {
    const mask = find(v128.load(offset, TEXT), i8x16.splat(<i8>byte));
    if (mask != 0) return min(offset + ctz(mask), end);
  }
  return end;
}

@inline
function findCellEnd(start: i32, end: i32, separator: i32): i32 {
  if (byteAt(start) != QUOTE) return findByte(start, end, separator);
  for (let offset = start; (offset = findByte(offset + 1, end, QUOTE)) < end; ) {
    if (separator == SPACE && byteAt(offset - 1) == BACKSLASH) continue;
    if (++offset == end || byteAt(offset) == separator) return offset;
    if (separator == SPACE || byteAt(offset) != QUOTE) break;
  }
  return IRREGULAR;
}

/** Writes `"name":"cell",` for a cell that needs neither trimming nor escapes. */
@inline
function copyMember(key: i32, keySize: i32, cellStart: i32, cellEnd: i32, to: i32): i32 {
  const quotes = i32(byteAt(cellStart) == QUOTE);
  const start = cellStart + quotes;
  const end = cellEnd - quotes;
  if (start == end || (end == start + 1 && byteAt(start) == HYPHEN)) return to;
  if (byteAt(start) == SPACE || byteAt(end - 1) == SPACE) return IRREGULAR;
  for (let index = 0; index < keySize; index += 16) v128.store(to + index, v128.load(key + index));
  let address = to + keySize;
  for (let offset = start; offset < end; offset++) {
    const byte = byteAt(offset);
    if (byte < SPACE || byte > TILDE || byte == QUOTE || byte == BACKSLASH) return IRREGULAR;
    store<u8>(address++, byte);
  }
  store<u8>(address, QUOTE);
  store<u8>(address, COMMA, 1);
  return address + 2;
}

/** Writes the JSON object in a quoted cell, without its opening brace. */
@inline
function copyMessage(start: i32, end: i32, separator: i32, to: i32): i32 {
  if (separator == SPACE || byteAt(start) != QUOTE || byteAt(start + 1) != OPEN_BRACE) return IRREGULAR;
  const copied = unquote(start + 2, end, separator, to);
  if (copied <= 0 || <i32>load<u8>(to) != QUOTE) return IRREGULAR;
  let last = to + copied - 1;
  let byte = <i32>load<u8>(last);
  while (byte == NEWLINE || byte == RETURN || byte == SPACE) byte = <i32>load<u8>(--last);
  // The fields of Docker's envelope are those of the line inside it.
  return byte != CLOSE_BRACE || load<u64>(to) << 8 == DOCKER_KEY << 8 ? IRREGULAR : last + 1;
}

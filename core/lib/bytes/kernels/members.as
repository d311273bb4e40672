// What the JSON and logfmt scanners share: their output, and quoted strings. They report a member as
// three words: the ID of its key with its type in the low bits, its start, and its end with flags.
// core/lib/bytes/field-scanner.ts has the same constants.
import { byteAt, equalBytes } from "./lines";

/** The types of a member. An action has the bit `1 << type` if such members are to be reported. */
export const STRING = 0;
export const SCALAR = 1;
export const NULL = 2;
export const OBJECT = 3;
export const ARRAY = 4;
export const ENTERS_OBJECT = 1 << 5;
export const ENTERS_ARRAY = 1 << 6;
export const ID_SHIFT = 8;

/** Flags in the end of a value. Only the stages can tell what an irregular one yields. */
export const HAS_ESCAPES = 1 << 30;
export const HAS_NON_ASCII = 1 << 29;
export const IS_IRREGULAR = 1 << 28;
export const ADDRESS_MASK = IS_IRREGULAR - 1;

/** The outcomes of a scan that both formats have. */
export const VALID = 0;
export const IRREGULAR = 11;

export const MAX_MEMBERS = 1024;
export const MEMBER_BYTES = 12;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;

export let membersEnd = 0;
let membersLimit = 0;
let membersWanted = 0;
/** The flags of the string that `stringEnd` scanned last. */
export let stringFlags = 0;

/** A scan may stop, and call the line valid, once it has reported `wanted` members. */
@inline
export function startMembers(address: i32, wanted: i32): void {
  membersEnd = address;
  membersLimit = address + MEMBER_BYTES * MAX_MEMBERS;
  membersWanted = address + MEMBER_BYTES * wanted;
}

@inline
export function hasWantedMembers(): bool {
  return membersEnd >= membersWanted;
}

@inline
export function dropMembersFrom(address: i32): void {
  membersEnd = address;
}

/** Reports a member if its action asks for the type. Returns false if there are too many. */
@inline
export function addMember(action: i32, type: i32, start: i32, end: i32): bool {
  if ((action & (1 << type)) == 0) return true;
  const member = membersEnd;
  if (member == membersLimit) return false;
  store<i32>(member, (action & (-1 << ID_SHIFT)) | type);
  store<i32>(member, start, 4);
  store<i32>(member, end, 8);
  membersEnd = member + MEMBER_BYTES;
  return true;
}

/** Finds the quote that ends a string. Returns `end` or more if there is none. */
@inline
export function stringEnd(start: i32, end: i32): i32 {
  stringFlags = 0;
  for (let at = start; at < end; at += 16) {
    const bytes = v128.load(at);
    const mask = i8x16.bitmask(v128.or(equalBytes(bytes, QUOTE), equalBytes(bytes, BACKSLASH)));
    if (mask == 0) continue;
    const found = at + ctz(mask);
    return byteAt(found) == QUOTE ? found : escapedStringEnd(found, end);
  }
  return end;
}

function escapedStringEnd(start: i32, end: i32): i32 {
  stringFlags = HAS_ESCAPES;
  for (let at = start; at < end; ) {
    const bytes = v128.load(at);
    const backslashes = i8x16.bitmask(equalBytes(bytes, BACKSLASH));
    const quotes = i8x16.bitmask(equalBytes(bytes, QUOTE));
    const escaped = (backslashes << 1) & 0xffff;
    const closing = quotes & ~escaped;
    // JSON within JSON has little but escaped quotes, which need no loop.
    if ((escaped & ~quotes & (closing - 1) & ~closing) == 0) {
      if (closing != 0) return at + ctz(closing);
      at += 16 - (backslashes >> 15);
    } else {
      at += ctz(backslashes);
      const size = escapeSize(at);
      if (size == 0) stringFlags = HAS_ESCAPES | IS_IRREGULAR;
      at += max(size, 2);
    }
  }
  return end;
}

/** Returns 0 for an invalid escape. */
function escapeSize(at: i32): i32 {
  if (byteAt(at + 1) != LETTER_U) return unescapeByte(byteAt(at + 1)) == 0 ? 0 : 2;
  const unit = parseHex(at + 2);
  if (unit < 0) return 0;
  if ((unit & 0xf800) != 0xd800) return 6;
  const hasSecond = unit < 0xdc00 && byteAt(at + 6) == BACKSLASH && byteAt(at + 7) == LETTER_U;
  return hasSecond && parseHex(at + 8) >> 10 == 0xdc00 >> 10 ? 12 : 0;
}

/** Returns the flags of a text that is to be unescaped although it is no string. */
export function findEscapes(start: i32, end: i32): i32 {
  let flags = 0;
  for (let at = findByte(start, end, BACKSLASH); at < end; at = findByte(at, end, BACKSLASH)) {
    const size = escapeSize(at);
    if (size == 0) return IS_IRREGULAR;
    flags = HAS_ESCAPES;
    at += size;
  }
  return flags;
}

@inline
export function findByte(start: i32, end: i32, byte: i32): i32 {
  for (let at = start; at < end; at += 16) {
    const mask = i8x16.bitmask(equalBytes(v128.load(at), byte));
    if (mask != 0) return at + ctz(mask);
  }
  return end;
}

/** Returns the value of four hexadecimal digits, or -1. */
export function parseHex(at: i32): i32 {
  let unit = 0;
  for (let index = 0; index < 4; index++) {
    const byte = <i32>load<u8>(at + index);
    if (<u32>(byte - 0x30) < 10) unit = 16 * unit + byte - 0x30;
    else if (<u32>((byte | 0x20) - 0x61) < 6) unit = 16 * unit + (byte | 0x20) - 0x57;
    else return -1;
  }
  return unit;
}

/** Returns the byte that a backslash and this one stand for in JSON, or 0. */
@inline
export function unescapeByte(byte: i32): i32 {
  if (byte == 0x22 || byte == 0x5c || byte == 0x2f) return byte;
  if (byte == 0x6e) return 0x0a;
  if (byte == 0x74) return 0x09;
  if (byte == 0x72) return 0x0d;
  return byte == 0x62 ? 0x08 : byte == 0x66 ? 0x0c : 0;
}

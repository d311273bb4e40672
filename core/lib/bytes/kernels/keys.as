// The scanners' cache of keys. core/lib/bytes/field-scanner.ts decides once what to do with each key,
// and the answer (its action) is found again by the key's bytes, wherever it stands in a line.
//
// A key has a scope: the entry of the enclosing key, or at the top a negative number that identifies
// the caller. An entry also remembers the key that came next, which mostly spares the lookup.

/** `parent` is the action of the enclosing key, or the caller's number. An index has the start -1. */
@external("env", "resolveKey")
declare function resolveKey(format: i32, parent: i32, start: i32, end: i32): i32;

/** The action that leaves a line to the stages. */
export const REJECT = -1;
const MAX_KEY_BYTES = 256;
/** A longer chain is not searched, which keeps the time linear. */
const MAX_PROBES = 8;

/** The offsets of an entry's members. Its text ends with the byte that follows a key. */
const SCOPE = 0;
const SIZE = 4;
const ACTION = 8;
const SUCCESSOR = 12;
const NEXT = 16;
const TEXT = 20;

/** The memory before it belongs to lines.as. */
const INDEX_TEXT = 4096;
/** Permanent entries without a scope: one for any key that does not fit, and each format's start. */
const REJECTED = INDEX_TEXT + 32;
const LINE_STARTS = REJECTED + 32;
const SLOTS = LINE_STARTS + 64;
const SLOT_BITS = 12;
const ENTRIES = SLOTS + (4 << SLOT_BITS);
/** The cache is cleared only between lines, so there is room beyond this for the keys of one more. */
const CLEAR_AT = ENTRIES + (192 << 10);
const ENTRIES_LIMIT = CLEAR_AT + (288 << 10);
export const KEYS_END = ENTRIES_LIMIT + 1024;

store<i32>(REJECTED, REJECT, ACTION);

let entriesEnd = ENTRIES;
export let previous = REJECTED;
let lineFormat = 0;

@inline
export function startKeys(format: i32): void {
  if (entriesEnd > CLEAR_AT) {
    memory.fill(REJECTED + SUCCESSOR, 0, ENTRIES - REJECTED - SUCCESSOR);
    entriesEnd = ENTRIES;
  }
  lineFormat = format;
  previous = LINE_STARTS + 32 * format;
}

@inline
export function keyAction(entry: i32): i32 {
  return load<i32>(entry, ACTION);
}

@inline
export function keySize(entry: i32): i32 {
  return load<i32>(entry, SIZE);
}

/** Returns the entry of the expected key if it is at `start` with its terminator, and otherwise 0. */
@inline
export function predictKey(scope: i32, start: i32, end: i32): i32 {
  const entry = matchSuccessor(previous, scope, start, end);
  if (entry != 0) previous = entry;
  return entry;
}

@inline
export function matchSuccessor(key: i32, scope: i32, start: i32, end: i32): i32 {
  const entry = load<i32>(key, SUCCESSOR);
  if (entry == 0 || load<i32>(entry, SCOPE) != scope) return 0;
  const size = keySize(entry);
  if (start + size >= end) return 0;
  const same = ctz(~i8x16.bitmask(i8x16.eq(v128.load(entry, TEXT), v128.load(start))));
  if (same > size) return entry;
  return same == 16 && isSameText(entry + TEXT + 16, start + 16, size - 15) ? entry : 0;
}

@inline
export function expectsUnwantedKey(): bool {
  const entry = load<i32>(previous, SUCCESSOR);
  return entry != 0 && keyAction(entry) == 0;
}

@inline
export function setPrevious(entry: i32): void {
  previous = entry;
}

export function findKey(scope: i32, start: i32, end: i32, terminator: i32): i32 {
  const size = end - start;
  if (size > MAX_KEY_BYTES) return REJECTED;
  const slot = SLOTS + 4 * <i32>(hashText(start, size, scope) >> (64 - SLOT_BITS));
  let entry = load<i32>(slot);
  for (let probes = 1; entry != 0; probes++) {
    const isCandidate = load<i32>(entry, SCOPE) == scope && keySize(entry) == size;
    if (isCandidate && isSameText(entry + TEXT, start, size)) break;
    entry = probes == MAX_PROBES ? 0 : load<i32>(entry, NEXT);
  }
  if (entry == 0) {
    if (entriesEnd > ENTRIES_LIMIT) return REJECTED;
    const parent = scope < 0 ? scope : keyAction(scope & ~1);
    const isIndex = start == INDEX_TEXT;
    const action = resolveKey(lineFormat, parent, isIndex ? -1 : start, isIndex ? load<i32>(start) : end);
    entry = entriesEnd;
    entriesEnd += TEXT + ((size + 4) & ~3);
    store<i32>(entry, scope, SCOPE);
    store<i32>(entry, size, SIZE);
    store<i32>(entry, action, ACTION);
    store<i32>(entry, 0, SUCCESSOR);
    store<i32>(entry, load<i32>(slot), NEXT);
    memory.copy(entry + TEXT, start, size);
    store<u8>(entry + size, terminator, TEXT);
    store<i32>(slot, entry);
  }
  store<i32>(previous, entry, SUCCESSOR);
  previous = entry;
  return entry;
}

/** Entries are aligned, so an odd scope keeps the indexes of an array apart from all keys. */
@inline
export function findIndex(array: i32, index: i32): i32 {
  store<i32>(INDEX_TEXT, index);
  return findKey(array | 1, INDEX_TEXT, INDEX_TEXT + 4, 0);
}

@inline
export function hashText(start: i32, size: i32, seed: i32): u64 {
  const multiplier: u64 = 0x9e3779b97f4a7c15;
  const tail = start + (size & ~7);
  let hash = <u64>seed << 32;
  for (let address = start; address < tail; address += 8)
    hash = rotl<u64>((hash ^ load<u64>(address)) * multiplier, 29);
  const tailMask = (<u64>1 << (8 * (size & 7))) - 1;
  return (hash ^ (load<u64>(tail) & tailMask)) * multiplier;
}

@inline
export function isSameText(left: i32, right: i32, size: i32): bool {
  for (let offset = 0; offset < size; offset += 16) {
    const equal = i8x16.bitmask(i8x16.eq(v128.load(left + offset), v128.load(right + offset)));
    if (equal != 0xffff) return offset + ctz(~equal) >= size;
  }
  return true;
}

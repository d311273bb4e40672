/**
 * The level of a line from one look at its bytes, where that is beyond doubt: no string is made and nothing parsed. Most
 * lines name one level or none. What this says is what `detectLevel` says.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";

/** What a byte may be, as bits. */
const OPENS = 1;
const CLOSES = 2;
const BEFORE_VALUE = 4;
const BEGINS = 8;
const OF_WORD = 16;
const KINDS = new Uint8Array(256);
function mark(kind: number, bytes: string): void {
  for (const byte of utf8(bytes)) KINDS[byte]! |= kind;
}
mark(OPENS, ' \t\n\v\f\r[({"=');
mark(CLOSES, ' \t\n[](){}:,!"=');
mark(BEFORE_VALUE, '"=');
for (let byte = 0; byte < 128; byte++)
  if (/\w/.test(String.fromCharCode(byte))) KINDS[byte]! |= OF_WORD;
for (const [first] of LEVEL_NAMES.keys()) mark(BEGINS, first! + first!.toUpperCase());
// Some blanks are beyond ASCII.
KINDS.fill(OPENS, 128);

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const LOWER = 0x20;
const NAMES = Array.from(LEVEL_NAMES, ([name, level]) => ({
  bytes: utf8(name),
  level,
  isWord: LEVEL_WORDS.has(name),
}));
type Name = (typeof NAMES)[number];

/** By the lower five bits of their first two letters. */
const BY_START: (Name[] | undefined)[] = new Array(1024).fill(undefined);
for (const name of NAMES) (BY_START[startOf(name.bytes, 0)] ??= []).push(name);

/** Undefined when a field may say something else than the first word that is a level. */
export function plainLevel(text: Uint8Array, start: number, end: number): string | undefined {
  let ofWord: string | undefined;
  let ofValues: string | undefined;
  let before = OPENS;
  for (let at = start; at + 1 < end; at++) {
    const byte = text[at]!;
    const kind = KINDS[byte]!;
    // A name may hide behind an escape.
    if (byte === BACKSLASH && text[at + 1] === LETTER_U) return undefined;
    // One branch for both conditions: either alone holds too often to be foreseen.
    const mayBegin = (before & OPENS) * (kind & BEGINS) !== 0;
    const name = mayBegin ? nameAt(text, at, end) : undefined;
    if (name !== undefined) {
      if (at > start && text[at - 1]! >= 128) return undefined;
      const after = at + name.bytes.length;
      if (name.isWord && (after === end || KINDS[text[after]!]! & CLOSES)) ofWord ??= name.level;
      if (before & BEFORE_VALUE && (ofValues ??= name.level) !== name.level) return undefined;
    }
    before = kind;
  }
  ofWord ??= "unknown";
  return ofValues === undefined || ofValues === ofWord ? ofWord : undefined;
}

function startOf(text: Uint8Array, at: number): number {
  return ((text[at]! & 31) << 5) | (text[at + 1]! & 31);
}

/** The name that is all of the word there, in any case. */
function nameAt(text: Uint8Array, at: number, end: number): Name | undefined {
  const names = BY_START[startOf(text, at)];
  if (names === undefined) return undefined;
  for (const name of names) {
    const { bytes } = name;
    const after = at + bytes.length;
    if (after > end || (after < end && KINDS[text[after]!]! & OF_WORD)) continue;
    let same = 0;
    while (same < bytes.length && (text[at + same]! | LOWER) === bytes[same]) same++;
    if (same === bytes.length) return name;
  }
  return undefined;
}

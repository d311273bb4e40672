/** Evaluates zero-width assertions such as `^`, `$` and `\b` at a position. */
import { CONDITION } from "./program.ts";

/**
 * The kind of character before a position, or `begin` at the start of the text. The character after
 * a position is classified with the same values.
 */
export const BEFORE = { begin: 0, newline: 1, word: 2, other: 3 } as const;

/**
 * The CONDITION bits of the assertions that depend on a neighbouring character: word and line
 * boundaries.
 */
export const LOOK_AROUND =
  CONDITION.wordBoundary | CONDITION.noWordBoundary | CONDITION.beginLine | CONDITION.endLine;

const NEWLINE = 0x0a;

/** The inclusive ranges of the word characters, `[0-9A-Za-z_]`. */
const WORD_RUNES = [0x30, 0x39, 0x41, 0x5a, 0x5f, 0x5f, 0x61, 0x7a];

/** The rune sets that assertions distinguish. */
export const LOOK_AROUND_SETS: readonly number[][] = [WORD_RUNES, [NEWLINE, NEWLINE]];

/** Returns the BEFORE value for the position after this rune. */
export function classifyRune(rune: number): number {
  if (rune === NEWLINE) return BEFORE.newline;
  const isWord = WORD_RUNES.some((low, index) => {
    return index % 2 === 0 && rune >= low && rune <= WORD_RUNES[index + 1]!;
  });
  return isWord ? BEFORE.word : BEFORE.other;
}

/**
 * Returns the CONDITION bits that hold at a position, given the kinds of the characters on each
 * side.
 */
export function conditionsAt(before: number, after: number, isEnd: boolean): number {
  let conditions = 0;
  if (before === BEFORE.begin) conditions |= CONDITION.beginText | CONDITION.beginLine;
  if (before === BEFORE.newline) conditions |= CONDITION.beginLine;
  if (isEnd) conditions |= CONDITION.endText | CONDITION.endLine;
  if (after === BEFORE.newline && !isEnd) conditions |= CONDITION.endLine;
  const isBoundary = (before === BEFORE.word) !== (after === BEFORE.word && !isEnd);
  return conditions | (isBoundary ? CONDITION.wordBoundary : CONDITION.noWordBoundary);
}

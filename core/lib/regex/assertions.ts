/**
 * Decides which zero-width regex assertions, such as `^`, `$` and `\b`, hold at a position in a
 * text. That depends only on the kinds of the characters on either side, so the regex automata
 * (dfa.ts and reverse-dfa.ts) track just those. A rune is a Unicode code point.
 */
import { CONDITION } from "./program.ts";

/**
 * The kinds of characters that assertions distinguish. `begin` stands for the start of the text.
 */
export const CHAR_KIND = { begin: 0, newline: 1, word: 2, other: 3 } as const;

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

/** Returns the rune's CHAR_KIND. */
export function classifyRune(rune: number): number {
  if (rune === NEWLINE) return CHAR_KIND.newline;
  const isWord = WORD_RUNES.some((low, index) => {
    return index % 2 === 0 && rune >= low && rune <= WORD_RUNES[index + 1]!;
  });
  return isWord ? CHAR_KIND.word : CHAR_KIND.other;
}

/**
 * Returns the CONDITION bits that hold at a position, given the kinds of the characters on each
 * side.
 */
export function conditionsAt(before: number, after: number, isEnd: boolean): number {
  let conditions = 0;
  if (before === CHAR_KIND.begin) conditions |= CONDITION.beginText | CONDITION.beginLine;
  if (before === CHAR_KIND.newline) conditions |= CONDITION.beginLine;
  if (isEnd) conditions |= CONDITION.endText | CONDITION.endLine;
  if (after === CHAR_KIND.newline && !isEnd) conditions |= CONDITION.endLine;
  const isBoundary = (before === CHAR_KIND.word) !== (after === CHAR_KIND.word && !isEnd);
  return conditions | (isBoundary ? CONDITION.wordBoundary : CONDITION.noWordBoundary);
}

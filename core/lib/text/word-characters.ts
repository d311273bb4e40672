/**
 * Defines the characters of a word, because RE2's `\w` and `\b` know only ASCII. The ranges add the
 * Latin, Greek, Cyrillic, Armenian, Hebrew, Arabic, Indic, Georgian and Korean scripts. Chinese,
 * Japanese and Thai have no spaces, so a word may end at any of their characters.
 */
const RANGES = [
  [0xc0, 0xd6],
  [0xd8, 0xf6],
  [0xf8, 0x5ff],
  [0x620, 0x963],
  [0x966, 0xdff],
  [0x10a0, 0x11ff],
  [0x1e00, 0x1ffc],
  [0xac00, 0xd7a3],
];
const CLASS = `\\w${RANGES.map((range) => range.map((code) => `\\x{${code.toString(16)}}`).join("-")).join("")}`;

/** An RE2 class for a character between words. */
export const NON_WORD = `[^${CLASS}]`;

export function isWordCharacter(character: string): boolean {
  const code = character.charCodeAt(0);
  return /\w/.test(character) || RANGES.some(([low, high]) => code >= low! && code <= high!);
}

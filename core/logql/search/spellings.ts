/**
 * Builds regexes for the ways in which a line may spell a text. Views show decoded JSON, logfmt and
 * CSV values, so that is what people copy, whereas filters see the encoded line.
 */
import { escapeRegex } from "../../lib/text/escape-regex.ts";

/**
 * Matches what some encoder escapes. A word outside ASCII is one piece, because encoders treat its
 * letters alike and the index needs whole words. Go escapes `<>&`, Gson also `='`, and .NET also
 * `+` and the backtick.
 */
const ESCAPABLE = /\\+|(?:(?=[\x80-\uffff])[\p{L}\p{M}])+|["/<>&='+`]|[^ -~]/gu;
const PIECE = new RegExp(`(${ESCAPABLE.source})|.`, "gu");
/** Each level of JSON within JSON adds backslashes. */
const BACKSLASHES = String.raw`\\+`;

/** Returns a regex for the text in any spelling. It is just the literal if there is only one. */
export function anySpelling(text: string, { ignoresCase = false } = {}): string {
  return text.replace(PIECE, (piece, escapable: string | undefined) =>
    escapable === undefined ? escapeRegex(piece) : spellPiece(piece, ignoresCase),
  );
}

function spellPiece(piece: string, ignoresCase: boolean): string {
  if (piece.startsWith("\\")) return `${escapeRegex(piece)}+`;
  if (piece === "/") return String.raw`\\*/`;
  // CSV doubles its quotes.
  const spellings = [piece === '"' ? String.raw`\\*""?` : escapeRegex(piece)];
  const shortEscape = /^"\\([bfnrt])"$/.exec(JSON.stringify(piece));
  if (shortEscape !== null) spellings.push(BACKSLASHES + shortEscape[1]);
  const escapes = piece.split("").map((unit) => unicodeEscape(unit, ignoresCase));
  return `(?:${spellings.join("|")}|(?i:${escapes.join("")}))`;
}

function unicodeEscape(unit: string, ignoresCase: boolean): string {
  const variants = new Set(ignoresCase ? [unit, unit.toUpperCase()] : [unit]);
  const codes = [...variants]
    .filter(({ length }) => length === 1)
    .map((variant) => `u${variant.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return BACKSLASHES + (codes.length === 1 ? codes[0] : `(?:${codes.join("|")})`);
}

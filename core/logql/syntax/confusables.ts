/**
 * Describes invisible or look-alike Unicode characters, such as curly quotes, that get pasted into
 * queries by accident. Parse error advice uses these descriptions.
 */

const NAMES: Readonly<Record<string, string>> = {
  "\u00a0": "a no-break space",
  "\u00ad": "a soft hyphen, which is invisible",
  "\u00b4": "an acute accent",
  "\u00ab": "a left angle quotation mark",
  "\u00bb": "a right angle quotation mark",
  "\u037e": "a Greek question mark",
  "\u200b": "a zero width space, which is invisible",
  "\u200c": "a zero width non-joiner, which is invisible",
  "\u200d": "a zero width joiner, which is invisible",
  "\u200e": "a left-to-right mark, which is invisible",
  "\u200f": "a right-to-left mark, which is invisible",
  "\u2010": "a non-ASCII hyphen",
  "\u2011": "a no-break hyphen",
  "\u2013": "an en dash",
  "\u2014": "an em dash",
  "\u2018": "a left single quotation mark",
  "\u2019": "a right single quotation mark",
  "\u201a": "a low single quotation mark",
  "\u201c": "a left double quotation mark",
  "\u201d": "a right double quotation mark",
  "\u201e": "a low double quotation mark",
  "\u2026": "one character for ...",
  "\u2028": "a line separator, which is invisible",
  "\u2032": "a prime",
  "\u2033": "a double prime",
  "\u202f": "a narrow no-break space",
  "\u2060": "a word joiner, which is invisible",
  "\u2212": "a non-ASCII minus sign",
  "\u2264": "one character for <=",
  "\u2265": "one character for >=",
  "\u2260": "one character for !=",
  "\u3000": "an ideographic space",
  "\ufeff": "a byte order mark, which is invisible",
};

const QUOTES = /[\u00b4\u00ab\u00bb\u2018-\u201f\u2032\u2033\uff02\uff07]/;
const BLANK = /[\p{Zs}\p{Zl}\p{Zp}\p{Cf}\p{Cc}]/u;

/**
 * Returns a text such as `a left double quotation mark (U+201C)`, or undefined for an ordinary
 * character.
 */
export function describeConfusable(char: string): string | undefined {
  const code = char.codePointAt(0) ?? 0;
  const text = `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
  const name = NAMES[char];
  if (name !== undefined) return `${name} (${text})`;
  // Fullwidth forms of ASCII characters.
  if (code > 0xff00 && code < 0xff5f) {
    return `a wide ${String.fromCharCode(code - 0xfee0)} (${text})`;
  }
  const isInvisible = code >= 0x80 && BLANK.test(char);
  return isInvisible || code < 0x20 || code === 0x7f
    ? `an invisible character (${text})`
    : undefined;
}

export function isConfusableQuote(char: string): boolean {
  return QUOTES.test(char);
}

export function isConfusableSpace(char: string): boolean {
  return char.codePointAt(0)! >= 0x80 && BLANK.test(char);
}

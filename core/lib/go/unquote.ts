/** Decodes Go's string and character literals, including their escape sequences. */

/**
 * Matches one escape, with a group for each form: `\n`, `\xff`, `\u00e9`, `\U0001f600` and `\377`.
 */
const ESCAPE =
  /\\(?:([abfnrtv\\'"])|x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|([0-7]{3}))/y;

/** The single-letter escapes of string and character literals. */
export const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
};

const SHORT_ESCAPES: Readonly<Record<string, string>> = { ...ESCAPES, "'": "'", '"': '"' };

/**
 * Returns the value of a quoted or raw string, or undefined if it is invalid. `byteToText` supplies
 * the text for an escaped non-ASCII byte, such as `\xff`. An escaped surrogate such as `\ud800`
 * becomes `loneSurrogate`. Without that argument it is invalid, as in Go.
 */
export function unquoteString(
  literal: string,
  byteToText: (value: number) => string,
  loneSurrogate?: "\ufffd",
): string | undefined {
  if (literal.startsWith("`")) return literal.slice(1, -1).replaceAll("\r", "");
  return decodeEscapes(literal.slice(1, -1), { quote: '"', byteToText, loneSurrogate });
}

/** Returns the rune of `'…'`, or undefined if it is invalid. */
export function unquoteChar(literal: string): number | undefined {
  let escapedByte: number | undefined;
  const text = decodeEscapes(literal.slice(1, -1), {
    quote: "'",
    byteToText: (value) => {
      escapedByte = value;
      // This placeholder counts as one character in the length check below.
      return "?";
    },
    loneSurrogate: undefined,
  });
  if (text === undefined || [...text].length !== 1) return undefined;
  return escapedByte ?? text.codePointAt(0);
}

interface EscapeOptions {
  readonly quote: string;
  readonly byteToText: (value: number) => string;
  readonly loneSurrogate: string | undefined;
}

function decodeEscapes(
  text: string,
  { quote, byteToText, loneSurrogate }: EscapeOptions,
): string | undefined {
  let out = "";
  for (let offset = 0; offset < text.length;) {
    const char = text[offset]!;
    if (char === quote || char === "\n") return undefined;
    if (char !== "\\") {
      out += char;
      offset += 1;
      continue;
    }
    ESCAPE.lastIndex = offset;
    const match = ESCAPE.exec(text);
    if (match === null) return undefined;
    const [sequence, short, hex, unicode4, unicode8, octal] = match;
    // Only the literal's own quote character may be escaped.
    if ((short === "'" || short === '"') && short !== quote) return undefined;
    if (short !== undefined) out += SHORT_ESCAPES[short];
    else if (unicode4 !== undefined || unicode8 !== undefined) {
      const rune = Number.parseInt((unicode4 ?? unicode8)!, 16);
      const isSurrogate = rune >= 0xd800 && rune < 0xe000;
      if (rune > 0x10ffff || (isSurrogate && loneSurrogate === undefined)) return undefined;
      out += isSurrogate ? loneSurrogate : String.fromCodePoint(rune);
    } else {
      const value = hex === undefined ? Number.parseInt(octal!, 8) : Number.parseInt(hex, 16);
      if (value > 255) return undefined;
      out += value < 0x80 ? String.fromCharCode(value) : byteToText(value);
    }
    offset += sequence.length;
  }
  return out;
}

/** Quotes strings like Go's strconv.Quote, which Loki uses for label values and error messages. */

const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
};

/** Matches text that needs no escapes, which is the common case. */
const PLAIN = /^[ !#-[\]-~]*$/;
const PRINTABLE = /[\p{L}\p{M}\p{N}\p{P}\p{S}]/u;

/** Wraps the text in double quotes. Unprintable characters become \xNN, \uNNNN or \UNNNNNNNN. */
export function quote(text: string): string {
  if (PLAIN.test(text)) return `"${text}"`;
  let out = '"';
  for (const char of text) out += escapeChar(char);
  return `${out}"`;
}

function escapeChar(char: string): string {
  const short = SHORT_ESCAPES[char];
  if (short !== undefined) return short;
  const code = char.codePointAt(0)!;
  if (code === 0x20 || (code > 0x20 && code < 0x7f)) return char;
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, "0")}`;
  // An invalid UTF-8 byte, escaped as in bytes/raw-text.ts.
  if (code >= 0xdc80 && code <= 0xdcff) return `\\x${(code & 0xff).toString(16)}`;
  if (PRINTABLE.test(char)) return char;
  if (code < 0x10000) return `\\u${code.toString(16).padStart(4, "0")}`;
  return `\\U${code.toString(16).padStart(8, "0")}`;
}

/**
 * Splits a Go time layout into literal text and elements, for the time formatter and parser. An
 * element is a part of Go's reference time that stands for a field: `2006-01` has the elements
 * `2006` (the year) and `01` (the month).
 */

export type Token = { readonly text: string } | { readonly element: string };

/**
 * Matches a layout element. Longer elements are listed before their prefixes, and a fraction must
 * not be followed by another digit.
 */
const ELEMENT = new RegExp(
  [
    "January|Jan(?![a-z])|Monday|Mon(?![a-z])|MST",
    "002|0[1-6]|15|1|2006|2|_2(?!006)|__2|3|4|5|PM|pm",
    "-07:00:00|-070000|-07:00|-0700|-07|Z07:00:00|Z070000|Z07:00|Z0700|Z07",
    "[.,](?:0+|9+)(?!\\d)",
  ].join("|"),
  "g",
);

const CACHE = new Map<string, readonly Token[]>();
const MAX_CACHE_SIZE = 256;

export function tokenizeLayout(layout: string): readonly Token[] {
  let tokens = CACHE.get(layout);
  if (tokens === undefined) {
    tokens = tokenize(layout);
    if (CACHE.size >= MAX_CACHE_SIZE) CACHE.clear();
    CACHE.set(layout, tokens);
  }
  return tokens;
}

function tokenize(layout: string): Token[] {
  const tokens: Token[] = [];
  let offset = 0;
  for (const match of layout.matchAll(ELEMENT)) {
    if (match.index > offset) tokens.push({ text: layout.slice(offset, match.index) });
    tokens.push({ element: match[0] });
    offset = match.index + match[0].length;
  }
  if (offset < layout.length) tokens.push({ text: layout.slice(offset) });
  return tokens;
}

/** The layouts that Go's time package names. */
export const NAMED_LAYOUTS: Readonly<Record<string, string>> = {
  ANSIC: "Mon Jan _2 15:04:05 2006",
  UnixDate: "Mon Jan _2 15:04:05 MST 2006",
  RubyDate: "Mon Jan 02 15:04:05 -0700 2006",
  RFC822: "02 Jan 06 15:04 MST",
  RFC822Z: "02 Jan 06 15:04 -0700",
  RFC850: "Monday, 02-Jan-06 15:04:05 MST",
  RFC1123: "Mon, 02 Jan 2006 15:04:05 MST",
  RFC1123Z: "Mon, 02 Jan 2006 15:04:05 -0700",
  RFC3339: "2006-01-02T15:04:05Z07:00",
  RFC3339Nano: "2006-01-02T15:04:05.999999999Z07:00",
};

/**
 * Encodes strings and labels as JSON, byte for byte like Loki. There are several variants, because
 * Loki's JSON encoders escape different characters.
 */
import type { Labels } from "../../model/labels.ts";

/** Matches text that no variant escapes. */
const PLAIN = /^[\w./:@ -]*$/;
const MAX_PLAIN_LENGTH = 64;
const HTML = /[<>&\u2028\u2029]/;
const HTML_ALL = /[<>&\u2028\u2029]/g;
const SEPARATORS = /[\u2028\u2029]/g;

/** Quotes like encoding/json by default, which also escapes `<`, `>`, `&`, U+2028 and U+2029. */
export function quoteJson(text: string): string {
  // Fast path for label names and values, of which a response may have a million.
  if (isPlain(text)) return `"${text}"`;
  return toGoJson(text);
}

/** Encodes a value with the same escapes. */
export function toGoJson(value: unknown): string {
  return escapeHtmlInJson(JSON.stringify(value));
}

/** Applies the same escapes to text that is already JSON. */
export function escapeHtmlInJson(json: string): string {
  return HTML.test(json) ? json.replace(HTML_ALL, escapeUnit) : json;
}

/** Quotes like encoding/json without HTML escaping, which still escapes U+2028 and U+2029. */
export function quoteJsonWithoutHtmlEscapes(text: string): string {
  return JSON.stringify(text).replace(SEPARATORS, escapeUnit);
}

/** Quotes as in chunk metadata: a few short escapes, and `\u00XX` for other control characters. */
export function quoteChunkJson(text: string): string {
  return `"${text.replace(/["\\\u0000-\u001f]/g, (char) => SHORT_ESCAPES[char] ?? escapeUnit(char))}"`;
}

const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
};

function isPlain(text: string): boolean {
  return text.length <= MAX_PLAIN_LENGTH && PLAIN.test(text);
}

function escapeUnit(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Encodes a list of strings, such as `["a","b"]`. */
export function jsonList(items: readonly string[]): string {
  // Fast path: avoids a quoted string for each item.
  if (items.length > 0 && items.every(isPlain)) return `["${items.join('","')}"]`;
  return `[${items.map(quoteJson).join(",")}]`;
}

/** Encodes labels as an object, such as `{"app":"x"}`, keeping their order. */
export function jsonLabels(
  labels: Labels,
  quoteText: (value: string) => string = quoteJson,
): string {
  let json = "";
  for (const label of labels)
    json += `${json === "" ? "{" : ","}${quoteText(label[0])}:${quoteText(label[1])}`;
  return json === "" ? "{}" : `${json}}`;
}

/** Encodes the labels of a stream, in which Loki does not escape `<`, `>` and `&`. */
export function jsonStreamLabels(labels: Labels): string {
  return jsonLabels(labels, JSON.stringify);
}

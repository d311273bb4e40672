/** JSON strings as Go's encoders write them: they differ in what they escape. */
import type { Labels } from "../../model/labels.ts";

const PLAIN = /^[\w./:@ -]*$/;
const PLAIN_MAX = 64;
const HTML = /[<>&\u2028\u2029]/;
const HTML_ALL = /[<>&\u2028\u2029]/g;
const SEPARATORS = /[\u2028\u2029]/g;

/** As encoding/json does by itself: `<`, `>`, `&` and the line separators of Unicode are escaped too. */
export function jsonText(text: string): string {
  // Fast path: names and values of labels, of which an answer may have a million.
  if (isPlain(text)) return `"${text}"`;
  return escapeHtmlInJson(JSON.stringify(text));
}

/** The same for JSON that is written already. */
export function escapeHtmlInJson(json: string): string {
  return HTML.test(json) ? json.replace(HTML_ALL, escapeUnit) : json;
}

/** As encoding/json does when HTML is not escaped: of the above only the line separators are. */
export function jsonTextBare(text: string): string {
  return JSON.stringify(text).replace(SEPARATORS, escapeUnit);
}

/** As the metadata of a chunk has it: short escapes for a few, `\u00XX` for all other control characters. */
export function jsonTextOfChunk(text: string): string {
  return `"${text.replace(/["\\\u0000-\u001f]/g, (char) => SHORT[char] ?? escapeUnit(char))}"`;
}

const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
};

function isPlain(text: string): boolean {
  return text.length <= PLAIN_MAX && PLAIN.test(text);
}

function escapeUnit(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** `["a","b"]` */
export function jsonList(items: readonly string[]): string {
  // Fast path: no text between the items is made for each of them.
  if (items.length > 0 && items.every(isPlain)) return `["${items.join('","')}"]`;
  return `[${items.map(jsonText).join(",")}]`;
}

/** `{"app":"x"}` in the order of the names. */
export function jsonLabels(labels: Labels, text: (value: string) => string = jsonText): string {
  let json = "";
  for (const label of labels)
    json += `${json === "" ? "{" : ","}${text(label[0])}:${text(label[1])}`;
  return json === "" ? "{}" : `${json}}`;
}

/** Labels of streams keep `<`, `>` and `&` as they are. */
export function jsonStreamLabels(labels: Labels): string {
  return jsonLabels(labels, JSON.stringify);
}

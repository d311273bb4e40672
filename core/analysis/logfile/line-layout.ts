/**
 * Arranges a log line for reading: the message first, then the other fields, then multi-line values
 * such as stack traces. The time and the level are left out, because every view shows them beside
 * the line. `lokits summary`, `--output pretty` and the web UI share this layout.
 */
import { levelByName } from "../../lib/log-format/message-level.ts";
import { FILE_LEVEL_FIELDS, LEVEL_NAMES } from "../../model/levels.ts";
import { type Field, parseStructured } from "./structured-line.ts";
import { TIME_FIELDS } from "./time-fields.ts";

export interface LineLayout {
  /** The first line of the message; "" if a JSON or logfmt line has no message field. */
  readonly message: string;
  /** The fields whose value is one line, in their original order. */
  readonly fields: readonly Field[];
  /** Multi-line values, which a view may fold. The rest of the message comes first, named "". */
  readonly blocks: readonly Field[];
}

const MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
const DATE = [
  String.raw`\d{1,4}[-/.](?:\d\d?|${MONTH})(?:[-/.]\d{1,4})?`, // 2024-05-14, 14/May/2024, 05-14
  String.raw`(?:[A-Z][a-z]{2} )?${MONTH} {1,2}\d\d?`, // Tue May 14
  String.raw`[IWEF]?\d{4}(?:\d{4})?`, // 20240514, and klog's E0514
].join("|");
const TIME = String.raw`\d\d?:\d\d:\d\d(?:[.,:]\d{1,9})?(?:Z| ?[+-]\d\d:?\d\d| (?:UTC|GMT|[AP]M))?`;
const CTIME = String.raw`[A-Z][a-z]{2} ${MONTH} {1,2}\d\d? ${TIME} \d{4}`;
const TIMESTAMP = `(?:${CTIME}|(?:(?:${DATE})[T :-])?${TIME})`;
/**
 * What follows a timestamp or level: whitespace, as in `: `, ` - ` or ` | `, a bare `|`, or an
 * upcoming `[`.
 */
const SEPARATOR = String.raw`(?::?[ \t]+(?:[-|] +)?|\||(?=\[))`;
const LEADING_TIMESTAMP = new RegExp(String.raw`^(?:\[${TIMESTAMP}\]|${TIMESTAMP})${SEPARATOR}`);
const PATTERN_TIME = "<_>:<_>:<_>(?:[,:]<_>)?";
/** The timestamp at the start of a pattern, in which each number has become the wildcard `<_>`. */
const LEADING_PATTERN_TIMESTAMP = new RegExp(
  String.raw`^\[?(?:(?:[A-Z][a-z]{2} )?${MONTH} +)?(?:<_> +){0,3}${PATTERN_TIME}(?:(?: <_>)?\])?${SEPARATOR}`,
);
/** A JSON or logfmt field of a pattern whose value may be a timestamp. */
const PATTERN_FIELD = new RegExp(
  String.raw`(?<=^|[{, ])"?([\w@]+)(?:": ?"?<_>"?, ?|=(?:"<_>"|${PATTERN_TIME}) )`,
  "g",
);
/** A word that is written like a level. In `Error opening file`, the word belongs to the message. */
const LEADING_LEVEL = new RegExp(String.raw`^(?:\[ ?(\w+) ?\]|([A-Z]+))${SEPARATOR}`);
/** Tells a timestamp from a duration in a field named `time`. */
const TIMESTAMP_VALUE = /\d:\d\d|^\d{10}/;
/** pino and bunyan write levels as the numbers 10 to 60. */
const NUMERIC_LEVEL = /^[1-6]0$/;

/** `level` is the level that the view shows. If the line states a different one, that is kept. */
export function layoutLine(line: string, level = ""): LineLayout {
  const text = stripHeader(line, level);
  const parsed = parseStructured(text) ?? { message: text, fields: [] };
  const timeField = parsed.fields.find(isTimeField);
  const levelField = parsed.fields.find((field) => isLevelField(field, level));

  const [message = "", ...continuation] = parsed.message.trimEnd().split(/\r?\n/);
  const fields: Field[] = [];
  const blocks: Field[] = continuation.length > 0 ? [["", continuation.join("\n")]] : [];
  for (const field of parsed.fields) {
    if (field === timeField || field === levelField) continue;
    if (field[1].includes("\n")) blocks.push(field);
    else fields.push(field);
  }
  return { message, fields, blocks };
}

/** Removes the timestamp at the start of a line, if there is one. */
export function stripTimestamp(line: string): string {
  return line.replace(LEADING_TIMESTAMP, "");
}

/**
 * Removes the wildcards that stand for a timestamp from a pattern such as `<_> <_>:<_>:<_> ready`.
 * The result is for display: only the whole pattern matches the lines.
 */
export function stripPatternTimestamp(pattern: string): string {
  return pattern
    .replace(LEADING_PATTERN_TIMESTAMP, "")
    .replace(PATTERN_FIELD, (field, name: string) =>
      TIME_FIELDS.has(name.toLowerCase()) ? "" : field,
    );
}

/** Removes a leading timestamp and level, which may come in either order. */
function stripHeader(line: string, level: string): string {
  const text = stripTimestamp(line);
  const match = LEADING_LEVEL.exec(text);
  if (match === null || !namesLevel(match[1] ?? match[2]!, level)) return text;
  const afterLevel = text.slice(match[0].length);
  return text === line ? stripTimestamp(afterLevel) : afterLevel;
}

function isTimeField([name, value]: Field): boolean {
  return TIME_FIELDS.has(name.toLowerCase()) && TIMESTAMP_VALUE.test(value);
}

function isLevelField([name, value]: Field, level: string): boolean {
  if (!FILE_LEVEL_FIELDS.includes(name)) return false;
  return namesLevel(value, level) || (LEVEL_NAMES.has(level) && NUMERIC_LEVEL.test(value));
}

function namesLevel(word: string, level: string): boolean {
  return levelByName(word) === level;
}

const OPEN_BRACE = 0x7b;
const ERROR_FIELD =
  /^(?:err|error|exception|exc_info|stack|stacktrace|stack_trace|reason)(?:\.(?:message|stack|stack_trace))?$/i;
const JSON_SCALAR = String.raw`(?:"[^"\\\x00-\x1f]*"|-?(?:0|[1-9]\d*)(?:\.\d+)?|true|false|null)`;
/**
 * A field that is neither a message nor an error. The lookahead rejects names that start with
 * `err`, `exc`, `stac` or `rea` in any case.
 */
const PLAIN_FIELD = String.raw`"(?!msg"|message"|[Ee][RrXx][RrCc]|[Ss][Tt][Aa][Cc]|[Rr][Ee][Aa])[\w@.-]+": ?${JSON_SCALAR}`;
/** Matches a flat JSON object of plain fields and one message, and captures the message. */
const PLAIN_JSON = new RegExp(
  String.raw`^\{(?:${PLAIN_FIELD}, ?){0,24}"(?:msg|message)": ?"([^"\\\x00-\x1f]+)"(?:, ?${PLAIN_FIELD}){0,24}\}$`,
);

/**
 * The short layout, for summaries: the message and error fields of a JSON or logfmt line. Other
 * lines are returned unchanged.
 */
export function readableText(message: string): string {
  const mayBeStructured = message.charCodeAt(0) === OPEN_BRACE || message.includes("=");
  if (!mayBeStructured) return message;
  // Fast path: a flat object without escapes and error fields need not be parsed.
  const plain = PLAIN_JSON.exec(message);
  if (plain !== null) return plain[1]!.trimEnd();
  const parsed = parseStructured(message);
  if (parsed === undefined || parsed.message === "") return message;
  const errors = parsed.fields.filter(
    ([name, value]) => ERROR_FIELD.test(name) && value !== "" && value !== "null",
  );
  return errors.reduce(
    (text, [, value]) => `${text}${value.includes("\n") ? "\n" : ": "}${value}`,
    parsed.message.trimEnd(),
  );
}

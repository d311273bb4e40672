/**
 * Detects the log level of a message whose CI or container prefix has been removed. In order of
 * precedence, it uses a JSON or logfmt level field, the level code of a known format, a level word
 * in the text, or a sign of failure: an uncaught exception, a failed test, a crash or an HTTP
 * status of 5xx.
 */
import { FILE_LEVEL_FIELDS, LEVEL_NAMES, LEVEL_WORDS } from "../../model/levels.ts";
import { fieldLevel, type LevelFieldSettings } from "./field-level.ts";
import { JSON_HEADER, LEVEL_FORMATS } from "./formats.ts";

const FIELDS: LevelFieldSettings = {
  logLevelFields: FILE_LEVEL_FIELDS,
  logLevelFromJsonMaxDepth: 2,
};

/**
 * Maps level spellings to levels. Spellings that are not in `LEVEL_WORDS` are accepted only in a
 * field, in upper case or in brackets.
 */
const LEVELS_BY_WORD: ReadonlyMap<string, string> = new Map([
  ...LEVEL_NAMES,
  ["notice", "info"],
  ["severe", "error"],
  ["crit", "critical"],
  ["emerg", "fatal"],
  ["emergency", "fatal"],
  ["panic", "fatal"],
  ["ftl", "fatal"],
  ["debu", "debug"],
  ["dbug", "debug"],
  ["erro", "error"],
  ["eror", "error"],
  ["fata", "fatal"],
  ["dpanic", "critical"],
]);
/**
 * The spellings that a level field may have, and their levels. `ALERT` and `VERBOSE` count only in
 * a field, because they are too common in messages.
 */
export const LEVELS_BY_FIELD_VALUE: ReadonlyMap<string, string> = new Map([
  ...LEVELS_BY_WORD,
  ["alert", "critical"],
  ["verbose", "trace"],
]);
const WORD = new RegExp(String.raw`\b(?:${[...LEVELS_BY_WORD.keys()].join("|")})\b`, "gi");
const LEFT_DELIMITERS = ' \u00a0\t\n\r[({"=,;|';
const RIGHT_DELIMITERS = ' \u00a0\t\n\r[](){}:,!"=;|';
/** Level words are searched for in this many leading characters. */
const WORD_SEARCH_LENGTH = 512;
const OPEN_BRACE = 0x7b;
const JSON_START = /^\s*\{"/;
/** Three lower-case letters in a row show that a line's header has ended and its message has begun. */
const PROSE = /[a-z]{3}/;

/** Combines the patterns of all non-JSON formats, so that one test rules them all out. */
const ANY_TEXT_FORMAT = new RegExp(
  LEVEL_FORMATS.flatMap(({ pattern, isJson }) => (isJson ? [] : pattern.source)).join("|"),
);
/**
 * Matches a `level` field, provided that no earlier field has a nested or escaped value. The level
 * may have an offset, like `ERROR+2` from Go's slog.
 */
const LEADING_JSON =
  /^\{(?:"(?!level")[\w@.]+": ?(?:"[^"\\]*"|[\w.]+), ?){0,24}"level": ?"(\w+)(?:\+\d)?"/;
/** The logfmt equivalent of LEADING_JSON, for a `level` field after at most eight other pairs. */
const LEADING_LOGFMT = /^(?:(?!level=)\w+=(?:[!#-~]+|"[^"\\]*") ){0,8}level=(\w+)(?:\+\d)?(?: |$)/;
/** Matches a line that starts with pino's numeric level, such as `{"level":30,`. */
const LEADING_PINO = /^\{"level":[1-6]0,/;
const BEFORE_JSON = new RegExp(`^${JSON_HEADER}(?=\\{)`);

/** The first line of an exception's report in Python, Java, JavaScript, .NET, Ruby or Rust. */
const EXCEPTION =
  /^(?:(?: {0,2}\+ Exception Group )?Traceback \(most recent|Exception in thread |Unhandled [Ee]xception|thread '[^']{0,200}'[ (\d)]{0,20} panicked|(?:Uncaught )?[\w.$:]{0,200}(?:Error|Exception)(?::| \[\w+\]:|\r?\n|$)|\S{1,300}:\d+:in [`'][^']{1,200}': )/;
/** Rules out most lines faster than `EXCEPTION` does. */
const EXCEPTION_WORD = /Error|xception|Traceback|panicked|:in /;
/** Node begins the report of a crash with the location, that line of code, and carets. */
const NODE_CRASH = /^\S+:\d+\r?\n.*\r?\n\s*\^/;
/** A frame of the JVM or of Node, which shows an exception whatever its name is. */
const FRAME = /^\s{1,40}at [^\d\s].{0,400}\.\w+:\d/;
/**
 * Matches the time that PM2 or `docker logs --timestamps` has put before a frame. PM2's time ends in
 * a colon, and is also matched before the properties that Node prints below the frames.
 */
export const STAMPED_DETAIL =
  /^\d{4}-\d\d-\d\d[T ][\d:.]{8,18}(?:Z| ?[+-]\d\d:?\d\d)?(?::? (?=(?: {2,}|\t)(?:at \S+(?: |$)|\.\.\. \d))|: (?= {2,}(?:[\w'[\]()]+: (?:.*[,'{[\d]|true|false)|[}\]],?)$|\}$))/;
/** A line that begins with its level, as loggers without timestamps and compilers print it. */
export const LEVEL_FIRST =
  /^(?:\[?(?:TRACE|DEBUG|INFO|NOTICE|WARN(?:ING)?|ERROR|SEVERE|CRITICAL|FATAL)(?:[:\] \t]|$)|(?:info|warn|warning|error|fatal|fail|crit|dbug): |npm (?:ERR!|error|WARN|warn) )/;
/** JSON or logfmt, whose level field may follow a line break. */
const STRUCTURED = /^(?:\s*\{|[\w.]+=\S)/;
const ESCAPED_COLOUR = /\\u001[bB]\[[\d;]*m/g;
/** Only this many lines of a message are searched for its level. */
export const MAX_SEARCHED_LINES = 50;
const ERROR_LEVELS: ReadonlySet<string> = new Set(["error", "critical", "fatal"]);
/** A 5xx status in an access log, in Gin's log, or in a field such as `status` or `statusCode`. */
const SERVER_ERROR =
  /(?:HTTP\/\d(?:\.\d)?\\?" |\d\] "[^"]*" |:\d\d \| |(?:[Ss]tatus(?:_?[Cc]ode)?|response_?[Cc]ode)(?:": ?|=)"?)(5\d\d)\b/;
/** Rules out most lines faster than `SERVER_ERROR` does. */
const STATUS_5XX = /[ ":=]5\d\d\b/;

/** How test runners, build tools and the shell begin the report of a failure. */
export const FAILURE_REPORT =
  /^(?:\s{0,40}(?:--- FAIL: |FAIL(?:ED|URE)?(?:[\s:]|$)|not ok \d(?!.*# (?:TODO|SKIP)))|BUILD FAILED|Segmentation fault)/;
/** AWS Lambda reports a timeout without a level. */
const LAMBDA_TIMEOUT =
  /^(?:(?:\S{1,40}\s){0,4}Task timed out after \d|(?:INIT_|RESTORE_)?REPORT .*\sStatus: timeout)/;
/** The words of such a line are the name of a test that has not failed. */
const TEST_TITLE =
  /^\s{0,40}(?:[✓✔√]|ok \d+ |\(pass\) |# Subtest: |--- (?:PASS|SKIP): )|^[^\s:]+::.* (?:PASSED|SKIPPED|XFAIL)\b|^test .* \.\.\. ok$/;

/** Returns the message's level, or "" if it has none. */
export function messageLevel(message: string): string {
  const leading = leadingLevel(message);
  if (leading !== undefined) return leading;
  const isSingleLine = !message.includes("\n") || STRUCTURED.test(message);
  return isSingleLine ? singleLineLevel(message) : multilineLevel(message);
}

function singleLineLevel(message: string): string {
  const guess = guessLevelFromWords(message);
  // A level word in an exception's message is not its level.
  const isException = guess !== "" && !isErrorLevel(guess) && EXCEPTION.test(message);
  return (
    parsedLevel(message, isException ? "error" : guess) || (reportsFailure(message) ? "error" : "")
  );
}

/** A message of several lines has the level of its first, because frames and data have any words. */
function multilineLevel(message: string): string {
  if (NODE_CRASH.test(message)) return "error";
  const [first, ...rest] = message.split(/\r?\n/, MAX_SEARCHED_LINES);
  let level = knownFormatLevel(message) ?? messageLevel(first!);
  for (const line of rest) level ||= continuationLevel(line);
  return level;
}

/** Returns the level that a later line gives to a message whose first line has none, or "". */
export function continuationLevel(line: string): string {
  if (FRAME.test(line.replace(STAMPED_DETAIL, ""))) return "error";
  const level = messageLevel(line);
  return isErrorLevel(level) || LEVEL_FIRST.test(line) ? level : "";
}

export function isErrorLevel(level: string): boolean {
  return ERROR_LEVELS.has(level);
}

/** For a message in which no word names a level above info. False means that it is no error. */
export function mayBeErrorWithoutWord(message: string): boolean {
  return (
    message.includes("{") ||
    message.includes("\\") ||
    ANY_TEXT_FORMAT.test(message) ||
    reportsFailure(message)
  );
}

/** Returns the message's HTTP status if it is one of 5xx. */
export function findServerError(message: string): string | undefined {
  return STATUS_5XX.test(message) ? SERVER_ERROR.exec(message)?.[1] : undefined;
}

function reportsFailure(message: string): boolean {
  return (
    findServerError(message) !== undefined ||
    (EXCEPTION_WORD.test(message) && EXCEPTION.test(message)) ||
    FAILURE_REPORT.test(message) ||
    (message.includes(" time") && LAMBDA_TIMEOUT.test(message))
  );
}

/** Like `messageLevel`, but does not take a sign of failure for an error. */
export function statedLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, guessLevelFromWords(message));
}

/** Like `statedLevel`, but does not guess the level from words in the text. */
export function declaredLevel(message: string): string {
  return leadingLevel(message) ?? parsedLevel(message, "");
}

/** Fast path: the first `level` field outranks everything after it, so the rest need not be read. */
export function leadingLevel(message: string): string | undefined {
  const isObject = message.charCodeAt(0) === OPEN_BRACE;
  if (!isObject && !message.includes("level=")) return undefined;
  if (LEADING_PINO.test(message)) return knownFormatLevel(message);
  const name = (isObject ? LEADING_JSON : LEADING_LOGFMT).exec(message)?.[1];
  return name === undefined ? undefined : levelByName(name);
}

function parsedLevel(message: string, fallback: string): string {
  const mayHaveFields = message.includes("=") || message.includes("{");
  if (!mayHaveFields) return knownFormatLevel(message) ?? fallback;
  // Strip the trailing comma of a JSON array that is printed one element per line.
  const element = message.endsWith("},") ? message.slice(0, -1) : message;
  const line = element.includes("\\u001") ? element.replace(ESCAPED_COLOUR, "") : element;
  const text = line.endsWith("}") ? line.replace(BEFORE_JSON, "") : line;
  return fieldLevel(text.trim(), FIELDS, knownFormatLevel(text) ?? fallback, LEVELS_BY_FIELD_VALUE);
}

/** The level that a name such as `WRN` stands for. */
export function levelByName(name: string): string | undefined {
  return LEVELS_BY_FIELD_VALUE.get(name) ?? LEVELS_BY_FIELD_VALUE.get(name.toLowerCase());
}

function knownFormatLevel(message: string): string | undefined {
  const isObject = message.charCodeAt(0) === OPEN_BRACE;
  if (!isObject && !ANY_TEXT_FORMAT.test(message)) return undefined;
  for (const { pattern, level, hint = "", isJson = false } of LEVEL_FORMATS) {
    const match = isJson === isObject && message.includes(hint) ? pattern.exec(message) : null;
    if (match !== null) return level(match[1]!);
  }
  return undefined;
}

/**
 * Guesses the level from words. Prefers the first one that is formatted as a level (upper case,
 * bracketed or in the line's header), and falls back to the first level word anywhere.
 */
function guessLevelFromWords(message: string): string {
  const text = message.length > WORD_SEARCH_LENGTH ? message.slice(0, WORD_SEARCH_LENGTH) : message;
  let firstLevel = "";
  WORD.lastIndex = 0;
  for (let match = WORD.exec(text); match !== null; match = WORD.exec(text)) {
    const word = match[0];
    const before = message.slice(0, match.index);
    const after = message.slice(WORD.lastIndex);
    if (!isDelimited(before, word, after)) continue;
    if (TEST_TITLE.test(text)) return "";
    const level = LEVELS_BY_WORD.get(word.toLowerCase())!;
    const isCapitals = word === word.toUpperCase();
    if (JSON_START.test(message)) {
      if (isJsonLevel(before, isCapitals, after)) return level;
      // A field such as `"error":"timeout"` implies an error, unless a later word states the level.
      if (level === "error" && isKeyWithContent(before, after)) firstLevel = level;
      continue;
    }
    // The word is the value of a query parameter, as in `?mode=debug`.
    const isInUrl = before.endsWith("=") && /[?&][\w.[\]-]+=$/.test(before);
    // A summary such as `0 error` or `0 warning` reports no problem.
    const isZeroCount = !isCapitals && /^[ew]/.test(level) && /(?:^|\s)0 $/.test(before);
    const isStackTrace = level === "trace" && /stack $/i.test(before);
    // Runtimes quote the line of code that failed, besides the exception.
    const isCode = before.endsWith("throw ") || (before.endsWith("new ") && after[0] === "(");
    if (isInUrl || isZeroCount || isStackTrace || isCode) continue;
    const isTag = before.endsWith("[") && /^ *\]/.test(after);
    if (isTag || (isCapitals && after[0] !== "=")) return level;
    // In `[Debug Thread]` and `trace=1`, the word is a name and probably not the level.
    const isName = after[0] === "=" || before.lastIndexOf("[") > before.lastIndexOf("]");
    // The word is in the header if a separator follows it, as in `error:`, or no prose precedes it.
    const isHeader = /^(?:[:\t>[]| *\|)/.test(after) || !PROSE.test(before);
    if (after[0] === "]" || (isHeader && !isName && firstLevel === "")) return level;
    firstLevel ||= level;
  }
  return firstLevel;
}

/** Whether a word is a JSON key whose value is a non-empty string or object. */
function isKeyWithContent(before: string, after: string): boolean {
  return before.endsWith('"') && /^": ?(?:"[^"]|\{")/.test(after);
}

/**
 * Whether a level word in JSON counts: it must be a whole value, or be in the header of a log line
 * embedded in a string.
 */
function isJsonLevel(before: string, isCapitals: boolean, after: string): boolean {
  // The word ends a key.
  if (/^" ?:/.test(after)) return false;
  // The word is a whole string, or starts one such as `"error: timeout"`.
  if (before.endsWith('"') && /^[":]/.test(after)) return true;
  // This is the string's text before the word, without tags such as `[main]`.
  const header = before.slice(before.lastIndexOf('"') + 1).replace(/\[[^\]]*\]/g, "");
  return (isCapitals || after[0] === "]") && !PROSE.test(header);
}

function isDelimited(textBefore: string, word: string, textAfter: string): boolean {
  const before = textBefore.at(-1) ?? " ";
  const after = textAfter[0] ?? " ";
  // Accept `<warn>` and Celery's `ERROR/MainProcess`.
  if (before === "<" && textAfter.startsWith("> ")) return true;
  if (after === "/") return word === word.toUpperCase() && textBefore.endsWith(": ");
  if (!RIGHT_DELIMITERS.includes(after)) return false;
  const isAlone = LEFT_DELIMITERS.includes(before);
  if (isAlone && LEVEL_WORDS.has(word.toLowerCase())) return true;
  // Accept `[Server thread/WARN]`.
  if (before === "/") return after === "]" && word === word.toUpperCase();
  // Accept `[crit]`, `[proxy:error]`, `SEVERE`, `:ERROR:` and `production.ERROR:`.
  if (after === "]" && "[:".includes(before)) return true;
  return (isAlone || (after === ":" && ":.".includes(before))) && word === word.toUpperCase();
}

/**
 * Recovers a program's original output from a log line by removing colour codes and "wrappers": the
 * prefixes that CI systems and container runtimes add. Timestamps and labels in the wrappers are
 * returned separately.
 */
import type { Label } from "../../model/labels.ts";
import { LEVEL_WORDS } from "../../model/levels.ts";
import { JSON_HEADER, RFC3339_GROUP, WRAPPERS } from "./formats.ts";

export interface Unwrapped {
  /** What the program printed. */
  readonly message: string;
  /** The timestamp of the outermost wrapper that has one. */
  readonly time: string | undefined;
  readonly labels: readonly Label[];
}

/**
 * The strings that start a colour code. `gh run view --log` and `cat -v` print the escape byte as
 * `^[`.
 */
export const COLOUR_STARTS = ["\x1b", "^[["];
/**
 * An escape sequence in caret notation. The pattern is strict, so that a logged regex such as
 * `^[[:alpha:]]` is not stripped.
 */
const CARET_SEQUENCE = String.raw`\^\[\[(?:[0-9;]*[mK]|\??[0-9;]+[A-Jhl])`;
const CARET_ESCAPES = new RegExp(CARET_SEQUENCE, "g");
const CONTROL_SEQUENCE = String.raw`\x1b\[[0-9;:?]*[a-zA-Z]`;
/** Matches a colour or cursor sequence. Valid in both RegExp and RE2. */
export const ESCAPE_SEQUENCE = `(?:${CONTROL_SEQUENCE}|${CARET_SEQUENCE})`;
/**
 * Matches a control sequence, an operating system command such as a hyperlink, or a character set
 * reset.
 */
const ESCAPES = new RegExp(
  String.raw`${CONTROL_SEQUENCE}|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|\x1b\(B`,
  "g",
);
/** Jenkins stores links in its raw logs as concealed text. */
const JENKINS_NOTE = /\x1b\[8mha:[^\x1b]*/g;

/** Matches any single wrapper. Valid in both RegExp and RE2. */
const WRAPPER_PREFIX = `(?:${WRAPPERS.map(({ prefix }) => prefix).join("|")})`;
/** Matches all prefixes that may precede the JSON in a line. Valid in both RegExp and RE2. */
export const JSON_PREFIX = `^(?:${WRAPPER_PREFIX}|${JSON_HEADER})+`;
const PREFIXES = WRAPPERS.map(({ prefix, groups, hint }) => ({
  groups,
  hint,
  pattern: new RegExp(`^${prefix}`),
}));
/** One combined precheck for the wrappers that have no `hint` substring to test for. */
const UNHINTED = new RegExp(
  PREFIXES.flatMap(({ pattern, hint }) => (hint === undefined ? pattern.source : [])).join("|"),
);
const TIME_FIRST = /^\d{4}-\d\d-\d\dT\d\d:/;
/** The wrappers that can match after `TIME_FIRST`. The others without a hint allow no such colon. */
const TIME_PREFIXES = PREFIXES.filter(
  ({ hint, pattern }) => hint !== undefined || pattern.source.startsWith(`^${RFC3339_GROUP}`),
);
const HINTED_PREFIXES = PREFIXES.filter(({ hint }) => hint !== undefined);
/** How a line of Docker's json-file driver begins. */
export const DOCKER_START = '{"log":"';
const BYTE_ORDER_MARK = 0xfeff;
const MAX_NESTED_WRAPPERS = 4;
const NO_LABELS: readonly Label[] = [];

export function stripColours(line: string): string {
  const text = line.includes("\x1b") ? line.replace(JENKINS_NOTE, "").replace(ESCAPES, "") : line;
  return text.includes("^") ? text.replace(CARET_ESCAPES, "") : text;
}

/**
 * Splits a line into its message and the data of its wrappers. For example, `web-1  | ready` gives
 * the message `ready` and the label container="web-1".
 */
export function unwrap(line: string): Unwrapped {
  let message = stripColours(dockerMessage(line) ?? line);
  if (message.charCodeAt(0) === BYTE_ORDER_MARK) message = message.slice(1);
  let time: string | undefined;
  let labels = NO_LABELS;
  for (let depth = 0; depth < MAX_NESTED_WRAPPERS; depth++) {
    const wrapper = findWrapper(message);
    if (wrapper === undefined) break;
    const { match, groups } = wrapper;
    // In `error  | text`, the first column is a level and not a container name.
    const startsWithName = groups[0] === "container" || groups[0] === "job";
    if (startsWithName && LEVEL_WORDS.has(match[1]!.toLowerCase())) break;
    for (let index = 0; index < groups.length; index++) {
      const name = groups[index]!;
      const value = match[index + 1]!;
      if (name === "time") time ??= value;
      // The GitHub CLI prints this placeholder for an unknown step. Ignore it, so that the step
      // markers in the log supply the label.
      else if (value !== "UNKNOWN STEP" && !labels.some((label) => label[0] === name))
        labels = [...labels, [name, value]];
    }
    message = message.slice(match[0].length);
  }
  return { message, time, labels };
}

function findWrapper(
  line: string,
): { match: RegExpExecArray; groups: readonly string[] } | undefined {
  if (line.startsWith('{"')) return undefined;
  let candidates = TIME_PREFIXES;
  if (!TIME_FIRST.test(line)) candidates = UNHINTED.test(line) ? PREFIXES : HINTED_PREFIXES;
  for (let index = 0; index < candidates.length; index++) {
    const { hint, pattern, groups } = candidates[index]!;
    const match = hint === undefined || line.includes(hint) ? pattern.exec(line) : null;
    if (match !== null) return { match, groups };
  }
  return undefined;
}

/**
 * Extracts the message from a line of Docker's json-file driver. Its time is an ordinary JSON
 * field.
 */
export function dockerMessage(line: string): string | undefined {
  if (!line.startsWith(DOCKER_START)) return undefined;
  try {
    const { log, stream } = JSON.parse(line) as Record<string, unknown>;
    return typeof log === "string" && typeof stream === "string" ? log.trimEnd() : undefined;
  } catch {
    return undefined;
  }
}

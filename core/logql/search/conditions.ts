/**
 * Converts a parsed search, such as `timeout -debug status>=500`, into conditions on a line's text
 * and labels. This step defines what each term means. Its input comes from parse.ts, and
 * translate.ts prints its result as LogQL. LogQL cannot negate a group, so negations are moved down
 * to the single conditions.
 */

import { parseGoDuration } from "../../lib/go/duration.ts";
import { quote } from "../../lib/go/quote.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import { isWordCharacter, NON_WORD } from "../../lib/text/word-characters.ts";
import { DETECTED_LEVEL, LEVEL_NAMES, LEVELS } from "../../model/levels.ts";
import { ANY_METADATA } from "../../model/matcher.ts";
import { extractedName } from "../stages/name-table.ts";
import { sanitizeName } from "../stages/sanitize.ts";
import { isNonAsciiName, POSTGRES_DURATION_MS } from "./field-stages.ts";
import { isValidLogql } from "./input.ts";
import {
  type Comparison,
  invalidSearch,
  type OrderOperator,
  type Search,
  type TextTerm,
} from "./parse.ts";
import { anySpelling } from "./spellings.ts";

export type Condition = Group | TextCondition | LabelCondition;

interface Group {
  readonly kind: "and" | "or";
  readonly operands: readonly Condition[];
}

export interface TextCondition {
  readonly kind: "text";
  readonly isNegated: boolean;
  readonly regex: string;
  /** Set if a search for this substring is equivalent to the regex. */
  readonly literal?: string;
  /**
   * A regex for the unescaped spelling alone, if there are others. The index can confirm its
   * matches without reading the lines.
   */
  readonly plainRegex?: string;
}

export interface LabelCondition {
  /** Where the label comes from. A field may be a stream label, metadata, JSON or logfmt. */
  readonly kind: "stream" | "metadata" | "level" | "field";
  readonly isNegated: boolean;
  readonly name: string;
  readonly operator: Comparison["operator"];
  /** A LogQL string, number, duration or size. */
  readonly operand: string;
  /** For an order operator, a regex for the values that can be compared with the operand. */
  readonly validValues?: string;
  /** For an order operator, what also satisfies the condition if the field is missing. */
  readonly fallback?: Condition;
  /** For a level, the levels that the operand matches. */
  readonly levels?: readonly string[];
}

/** What is known about the logs that are searched. */
export interface Schema {
  /** The labels that every selected stream has. */
  readonly streamLabels: ReadonlySet<string>;
  readonly hasMetadata: boolean;
  /** Whether every line whose text has a level has it as a label, which spares a second look. */
  readonly hasDetectedLevels?: boolean;
  /** The stream labels that hide a field of the same name, which is the one that the search means. */
  readonly hiddenFields?: ReadonlySet<string>;
}

/**
 * A word that may be an ID: six or more letters, digits, underscores or hyphens, including a digit.
 */
const ID = /^(?=.*\d)[\w-]{6,}$/;
const HEXADECIMAL_ID = /^(?=.*\d)[\da-f-]{8,}$/;

const DURATION = "0|[-+]?((\\d*\\.)?\\d+(ns|us|µs|ms|s|m|h))+";
/** Regexes for a number, a duration and a size, which are valid in both JavaScript and RE2. */
const QUANTITIES = [
  String.raw`[-+]?(\d+\.?|\d*\.\d+)([eE][-+]?\d+)?`,
  DURATION,
  String.raw`(\d*\.)?\d+ ?([kKmMgGtT]i?)?[bB]?`,
];

/** A word also starts after a colour code or an escaped newline, although those end in a letter. */
const WORD_START = String.raw`(?:\b|\x1b\[[\d;]*m|\\[nt])`;
/** Matches a class of HTTP statuses, such as `5xx`. */
const STATUS_CLASS = /^[1-5][\dx]x$/i;
/** In text, `name=value` ends at a space, at punctuation, or at the end of a sentence. */
const VALUE_DELIMITER = String.raw`[\s,;&|)\]}>"'\\\x1b]`;
const VALUE_END = `[.:]?(?:$|${VALUE_DELIMITER})`;
/** Skips to a place that is neither in a quoted string nor in the value of a pair. */
const OUTSIDE_FIELDS = String.raw`^(?:(?:[^"]|"(?:[^"\\]|\\.)*")*[\s,;])?[^\s="]*`;

/** A level includes the rarer ones that the web UI's histogram counts with it. */
const LEVEL_GROUPS: Readonly<Record<string, readonly string[]>> = {
  error: ["error", "critical", "fatal"],
  debug: ["trace", "debug"],
};

/**
 * Converts a search to a condition. Set `isExcluded` if the caller will negate the result: it is then
 * arranged so that the index can evaluate its negation, and `name=value` does not match text within
 * another field. Throws BadRequest for a comparison with a value that has no order.
 */
export function toCondition(search: Search, schema: Schema, isExcluded = false): Condition {
  switch (search.kind) {
    case "not":
      return negate(toCondition(search.operand, schema, !isExcluded));
    case "text":
      return fromText(search, schema);
    case "comparison":
      return fromTypedComparison(search, schema, isExcluded);
    default:
      return {
        kind: search.kind,
        operands: search.operands.map((operand) => toCondition(operand, schema, isExcluded)),
      };
  }
}

export function negate(condition: Condition): Condition {
  if (!("operands" in condition)) return { ...condition, isNegated: !condition.isNegated };
  return {
    kind: condition.kind === "and" ? "or" : "and",
    operands: condition.operands.map(negate),
  };
}

function fromText(term: TextTerm, { hasMetadata }: Schema): Condition {
  const inText = term.isWhole ? toWholeValue(term.value) : toTextCondition(term);
  if (!hasMetadata || !(term.isWhole || (!term.isQuoted && ID.test(term.value)))) return inText;
  // An unquoted ID also matches a metadata value of any name, such as a trace ID.
  const inMetadata = labelCondition("metadata", ANY_METADATA, "=", quote(term.value));
  return or(inText, inMetadata);
}

/**
 * A letter or digit continues a value, and so does a dot between digits. A hyphen continues only a
 * value that has one, so that a trace ID is found in a `traceparent` header.
 */
function toWholeValue(value: string): TextCondition {
  const listJoiners = (edge: string) =>
    (/\d/.test(edge) ? "." : "") + (value.includes("-") ? "-" : "");
  const [first = "", last = ""] = [value[0], value.at(-1)];
  const boundary = (edge: string, order: (sign: string, neighbour: string) => string) => [
    NON_WORD.replace(/\]$/, `${listJoiners(edge)}]`),
    ...Array.from(listJoiners(edge), (sign) =>
      order(escapeRegex(sign), sign === "." ? "\\D" : "\\W"),
    ),
  ];
  const starts = boundary(first, (sign, neighbour) => `(?:^|${neighbour})${sign}`);
  const ends = boundary(last, (sign, neighbour) => `${sign}(?:$|${neighbour})`);
  const escapes = String.raw`\x1b\[[\d;]*m|\\[nt]|\\u00[0-7][\da-fA-F]`;
  const start = isWordCharacter(first) ? `(?:^|${starts.join("|")}|${escapes})` : "";
  const end = isWordCharacter(last) ? `(?:$|${ends.join("|")})` : "";
  return textCondition(start + anySpelling(value) + end);
}

function toTextCondition(term: Pick<TextTerm, "value" | "isQuoted">): TextCondition {
  const { value } = term;
  // A lower-case term matches in any case. Hexadecimal IDs are matched exactly, which is the
  // fastest lookup in the index.
  const isLowerCase = value === value.toLowerCase() && value !== value.toUpperCase();
  const flags = isLowerCase && !HEXADECIMAL_ID.test(value) ? "(?i)" : "";
  const parts = splitAtWildcards(term).map((part) =>
    anySpelling(part, { ignoresCase: flags !== "" }),
  );
  if (parts.length === 1) {
    const condition = textCondition(flags + parts[0]);
    const plainRegex = flags + escapeRegex(value);
    if (condition.regex !== plainRegex) return { ...condition, plainRegex };
    return flags === "" ? { ...condition, literal: value } : condition;
  }
  // A wildcard stays within a word, and the term's other ends must lie on word boundaries.
  const wordStart = isWordCharacter(value[0]!) ? WORD_START.replace("\\b", `^|${NON_WORD}`) : "";
  const wordEnd = isWordCharacter(value.at(-1)!) ? `(?:$|${NON_WORD})` : "";
  return textCondition(flags + wordStart + parts.filter(Boolean).join("\\S*") + wordEnd);
}

/** Returns the literal text between the wildcards. A run such as `***` is literal. */
function splitAtWildcards({ value, isQuoted }: Pick<TextTerm, "value" | "isQuoted">): string[] {
  return isQuoted ? [value] : value.split(/(?<!\*)\*(?!\*)/);
}

/** Returns regexes for the parts of a compared value, between its wildcards. */
function toValueRegexes(comparison: Comparison, spell: (text: string) => string): string[] {
  const { value, isQuoted } = comparison;
  if (!isQuoted && STATUS_CLASS.test(value)) return [value.replace(/x/gi, "[\\d$&]")];
  return splitAtWildcards(comparison).map((part) => spell(part));
}

/** A comparison may be pasted text, such as `db:5432` or `code = Unavailable`, and matches that too. */
function fromTypedComparison(
  comparison: Comparison,
  schema: Schema,
  isExcluded: boolean,
): Condition {
  const { name, operator, sign, typed, value } = comparison;
  // Datadog writes `@` before the name of every field.
  const names = /^@\p{L}/u.test(name) ? [name, name.slice(1)] : [name];
  const [first, second] = names.map((name) => {
    const named = { ...comparison, name };
    return fromLevel(named) ?? fromComparison(named, schema, isExcluded);
  });
  let condition = second === undefined ? first! : or(first!, second);
  // The index has no column for such a name, but finds the lines that contain it.
  if (isNonAsciiName(name) && operator !== "=~" && value !== "")
    condition = and(
      toTextCondition({ value: names.at(-1)!.split(".").at(-1)!, isQuoted: true }),
      condition,
    );
  if (sign.startsWith(":"))
    return or(toTextCondition({ value: typed, isQuoted: comparison.isQuoted }), condition);
  const isUnusualEquality = operator === "=" && sign !== "=" && !sign.includes("!");
  if (!isUnusualEquality || condition.kind === "stream" || condition.kind === "level")
    return condition;
  return or(condition, asTypedText(comparison));
}

function asTypedText({ name, typed }: Comparison): TextCondition {
  return textCondition(nameStart(name) + anySpelling(typed) + VALUE_END);
}

/** `\b` does not match between a space and `@` or a letter outside ASCII. */
function nameStart(name: string): string {
  return /^\w/.test(name) ? WORD_START : "";
}

/** Returns undefined unless the comparison is between `level` and the name of a level. */
function fromLevel({ name, operator, value }: Comparison): Condition | undefined {
  if (name !== "level" || operator === "=~") return undefined;
  if (operator === "=" && value === "unknown") return negate(levelCondition(LEVELS));
  const level = LEVEL_NAMES.get(value.toLowerCase());
  if (level === undefined) return undefined;
  const levels = operator === "=" ? (LEVEL_GROUPS[level] ?? [level]) : levelRange(operator, level);
  return levelCondition(levels);
}

function levelCondition(levels: readonly string[]): Condition {
  return { ...labelCondition("level", DETECTED_LEVEL, "=~", quote(levels.join("|"))), levels };
}

function levelRange(operator: OrderOperator, level: string): string[] {
  const index = LEVELS.indexOf(level);
  const beyond = operator.startsWith("<") ? LEVELS.slice(0, index) : LEVELS.slice(index + 1);
  return operator.endsWith("=") ? [level, ...beyond] : beyond;
}

function fromComparison(
  comparison: Comparison,
  { streamLabels, hiddenFields }: Schema,
  isExcluded: boolean,
): Condition {
  const { operator, value } = comparison;
  const name = isNonAsciiName(comparison.name) ? comparison.name : sanitizeName(comparison.name);
  if (operator !== "=" && operator !== "=~") return fromOrderComparison(name, comparison);

  const kind = streamLabels.has(name) && !hiddenFields?.has(name) ? "stream" : "field";
  // `name=*` means that the label is present.
  if (operator === "=" && value === "*" && !comparison.isQuoted)
    return negate(labelCondition(kind, name, "=", '""'));

  const parts = toValueRegexes(comparison, escapeRegex);
  const hasWildcard = operator === "=" && parts[0] !== escapeRegex(value);
  const inLabel = hasWildcard
    ? labelCondition(kind, name, "=~", quote(`(?s)${parts.join(".*")}`))
    : // An empty regex would match every value of a field, but not of a stream label.
      labelCondition(kind, name, value === "" ? "=" : operator, quote(value));
  if (kind === "stream" || value === "") return inLabel;
  if (hiddenFields?.has(name)) return or(inLabel, { ...inLabel, name: extractedName(name) });
  const condition = operator === "=" ? orAssignment(inLabel, comparison, isExcluded) : inLabel;
  if (name !== "level") return condition;
  // A comparison such as `level=~warn|info` also tests the detected level.
  return or(condition, { ...inLabel, kind: "level", name: DETECTED_LEVEL });
}

/**
 * Lets `name=value` also match that text, where parsers miss the field or add punctuation to its
 * value, as logfmt does in `created id=7, total=12`. It also matches a member of a JSON array.
 */
function orAssignment(inField: LabelCondition, comparison: Comparison, isExcluded: boolean) {
  const { name } = comparison;
  const parts = toValueRegexes(comparison, escapeRegex);
  const spelt = toValueRegexes(comparison, anySpelling);
  const value = spelt.join("\\S*");
  const assignment = String.raw`${anySpelling(name)}=(?:\\*["']${value}\\*["']|${value}${VALUE_END})`;
  const array = String.raw`${anySpelling(name.split(".").at(-1)!)}":\s*\[`;
  const member = String.raw`(?:[^\]]*,)?[\s\\"]*${spelt.join('[^"]*')}[\s\\"]*[,\]]`;
  const start = (isExcluded ? OUTSIDE_FIELDS : "") + nameStart(name);
  const inText = textCondition(`${start}${assignment}|[".]${array}${member}`);
  // The text counts only if the field is missing or has the value as a whole word. With `id=70`,
  // the field decides that the line has no `id=7`, and the index then needs no text.
  const missingOrSimilar = quote(
    String.raw`(?s)((.*\W)?${parts.join(".*")}[.:]?(${VALUE_DELIMITER}.*)?)?`,
  );
  const mayMatch = labelCondition("field", inField.name, "=~", missingOrSimilar);
  // The two forms are equivalent, apart from `start`. Each ends up with a test of the field alone that every line must
  // pass, which index segments can evaluate.
  return isExcluded ? or(inField, and(mayMatch, inText)) : and(mayMatch, or(inField, inText));
}

function fromOrderComparison(name: string, comparison: Comparison): Condition {
  const { operator, value } = comparison;
  const validValues = QUANTITIES.find((regex) => new RegExp(`^(?:${regex})$`).test(value));
  // The dummy query checks that LogQL accepts the value in a label filter.
  if (validValues === undefined || !isValidLogql(`{a="b"} | c>${value}`))
    throw invalidSearch(`${name}${operator} needs a value like 500, 1.5s or 2MB, not ${value}`);
  return {
    ...labelCondition("field", name, operator, value),
    validValues,
    fallback:
      name === "duration" && validValues === DURATION
        ? or(asTypedText(comparison), comparePostgresDuration(comparison))
        : asTypedText(comparison),
  };
}

function comparePostgresDuration({ operator, value }: Comparison): Condition {
  const limitMs = Number(parseGoDuration(value)) / 1e6;
  return and(
    labelCondition("field", POSTGRES_DURATION_MS, operator, `${limitMs}`),
    negate(labelCondition("field", POSTGRES_DURATION_MS, "=", '""')),
  );
}

function and(...operands: Condition[]): Condition {
  return { kind: "and", operands };
}

function or(...operands: Condition[]): Condition {
  return { kind: "or", operands };
}

function textCondition(regex: string): TextCondition {
  return { kind: "text", isNegated: false, regex };
}

function labelCondition(
  kind: LabelCondition["kind"],
  name: string,
  operator: LabelCondition["operator"],
  operand: string,
): LabelCondition {
  return { kind, isNegated: false, name, operator, operand };
}

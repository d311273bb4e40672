/**
 * Builds the regex that selects the lines of a pattern. LogQL's `|>` cannot do that, because its
 * wildcard matches any text: `order <_>` would also match `order 7 failed`.
 */
import { escapeRegex } from "../../lib/text/escape-regex.ts";

export const COLOUR_CODE = String.raw`\x1b\[[\d;]*[mK]`;
export const COLOUR_CODES = new RegExp(COLOUR_CODE, "g");
const TOKEN = String.raw`[^\s"'(),:;=[\]{|}]`;
const WHOLE_TOKEN = new RegExp(`^${TOKEN}+$`);

interface WildcardKind {
  readonly regex: string;
  readonly matches: (value: string) => boolean;
}

const hasDigit = (value: string) => /\d/.test(value);
const DIGITS: WildcardKind = { regex: String.raw`\d+`, matches: (value) => /^\d+$/.test(value) };
/** In fewer lines, a hexadecimal ID or a measurement may have only digits by chance. */
const MIN_LINES_FOR_DIGITS = 10;
const QUOTED: WildcardKind = {
  regex: String.raw`[^"\n]*`,
  matches: (value) => !/["\n]/.test(value),
};
/**
 * From the narrowest to the widest. As in the detection, a number is never a word. The narrow kinds
 * are also short, because the user sees the regex in the query.
 */
const KINDS: readonly WildcardKind[] = [
  { regex: "", matches: (value) => value === "" },
  DIGITS,
  { regex: String.raw`[\d.-]+`, matches: (value) => /^[\d.-]+$/.test(value) },
  {
    regex: String.raw`[\w.+-]*\d[\w.+-]*`,
    matches: (value) => /^[\w.+-]+$/.test(value) && hasDigit(value),
  },
  { regex: `${TOKEN}+`, matches: (value) => WHOLE_TOKEN.test(value) },
  QUOTED,
  { regex: ".*", matches: (value) => !value.includes("\n") },
  { regex: String.raw`[\s\S]*`, matches: () => true },
];
/** Matches the text before the quoted value of a field, which is one token unless it is the message. */
const OPENS_VALUE = /(?<!\b(?:msg|message|err|error|log)"?)[=:] ?"$/;

/** The regex matches `lines`, which have the pattern, and as far as possible none of `others`. */
export function toPatternRegex(
  pattern: string,
  lines: readonly string[],
  others: readonly string[],
): string {
  const literals = pattern.split("<_>");
  const examples = lines.flatMap((line) => splitLine(line, literals) ?? []);
  const valueSets = literals
    .slice(1)
    .map((_, index) => new Set(examples.map(({ values }) => values[index]!)));
  const kinds = valueSets.map((values, index) => {
    const isQuoted = OPENS_VALUE.test(literals[index]!) && literals[index + 1]!.startsWith('"');
    return KINDS.slice(isQuoted ? KINDS.indexOf(QUOTED) : 0).find(
      (kind) =>
        (kind !== DIGITS || examples.length >= MIN_LINES_FOR_DIGITS) &&
        [...values].every(kind.matches),
    )!;
  });
  const hasMoreLines = examples.some(({ hasMoreLines }) => hasMoreLines);

  // Another pattern may have a fixed word where this one varies. RE2 cannot leave out a word, so the
  // wildcard then lists its values.
  const listed = new Set<number>();
  for (const other of others.flatMap((line) => splitLine(line, literals) ?? [])) {
    const fits = (value: string, index: number) =>
      listed.has(index) ? valueSets[index]!.has(value) : kinds[index]!.matches(value);
    if (!other.values.every(fits) || (other.hasMoreLines && !hasMoreLines)) continue;
    const differing = other.values
      .flatMap((value, index) => (valueSets[index]!.has(value) ? [] : index))
      .filter((index) => KINDS.indexOf(kinds[index]!) <= KINDS.indexOf(QUOTED))
      .sort((a, b) => valueSets[a]!.size - valueSets[b]!.size);
    if (differing.length > 0) listed.add(differing[0]!);
  }

  const colours = new Set(examples.flatMap(({ colours }) => colours));
  const anyColours = `(?:${COLOUR_CODE})*`;
  const pieces = literals.map((literal, index) => {
    const colourAt = (offset: number) => (colours.has(`${index} ${offset}`) ? anyColours : "");
    const text = literal.replace(/./gs, (unit, offset) => colourAt(offset) + escapeRegex(unit));
    let wildcard = kinds[index]?.regex ?? "";
    if (listed.has(index)) wildcard = `(?:${[...valueSets[index]!].map(escapeRegex).join("|")})`;
    if (colours.has(`${index}`)) wildcard = `(?:${TOKEN}|${COLOUR_CODE})+|${wildcard}`;
    return (
      text + colourAt(literal.length) + (colours.has(`${index}`) ? `(?:${wildcard})` : wildcard)
    );
  });
  return `^${pieces.join("")}${hasMoreLines ? String.raw`(?:$|\n)` : "$"}`;
}

interface SplitLine {
  /** The text of each wildcard. That of a final wildcard ends with its line. */
  readonly values: readonly string[];
  readonly hasMoreLines: boolean;
  /** Where there are colour codes: the index of a literal and an offset in it, or the index of a wildcard. */
  readonly colours: readonly string[];
}

/** Returns undefined if the line lacks the literals. */
function splitLine(line: string, literals: readonly string[]): SplitLine | undefined {
  const text = line.replace(COLOUR_CODES, "");
  const starts: number[] = [];
  const values: string[] = [];
  let offset = 0;
  for (const [index, literal] of literals.entries()) {
    const isLast = index === literals.length - 1;
    const start = isLast ? text.length - literal.length : text.indexOf(literal, offset);
    if (start < offset || (index === 0 && start > 0) || !text.startsWith(literal, start))
      return undefined;
    if (index > 0) values.push(text.slice(offset, start));
    starts.push(start);
    offset = start + literal.length;
  }
  const lineEnd = literals.at(-1) === "" ? (values.at(-1)?.indexOf("\n") ?? -1) : -1;
  if (lineEnd >= 0) values.push(values.pop()!.slice(0, lineEnd));
  const end =
    lineEnd < 0 ? text.length : text.indexOf("\n", starts.at(-2)! + literals.at(-2)!.length);

  let removed = 0;
  const colours = [...line.matchAll(COLOUR_CODES)].flatMap(({ 0: code, index: rawOffset }) => {
    const position = rawOffset - removed;
    removed += code.length;
    if (position >= end)
      return position === end ? `${literals.length - 1} ${literals.at(-1)!.length}` : [];
    const index = starts.findLastIndex((start) => start <= position);
    const inLiteral = position - starts[index]!;
    return inLiteral <= literals[index]!.length ? `${index} ${inLiteral}` : `${index}`;
  });
  return { values, hasMoreLines: lineEnd >= 0, colours };
}

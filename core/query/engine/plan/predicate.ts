/**
 * Derives predicates from a pipeline's filters, so that a scan can skip rows without reading their
 * text. A predicate is a boolean tree of substring and metadata searches that the index can
 * evaluate. A filter that has no exact translation becomes a weaker condition: for example, a regex
 * requires its literal parts. This module also extracts the literals that a matching line must
 * contain, for prefiltering blocks and files.
 */

import { utf8 } from "../../../lib/bytes/text.ts";
import type { Node } from "../../../lib/regex/ast.ts";
import { getGroupNames, parseRegex } from "../../../lib/regex/parse.ts";
import { type Simplified, simplifyRegex } from "../../../lib/regex/simplify.ts";
import { findSelectedLabel } from "../../../lib/template/template.ts";
import { getAlternatives } from "../../../logql/stages/line-filter.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LabelFilter, LineFilterStage, Stage } from "../../../logql/syntax/ast-stages.ts";
import { captureName, splitPattern } from "../../../logql/syntax/pattern-text.ts";
import { unlessInvalid } from "../../../model/errors.ts";
import { ANY_METADATA } from "../../../model/matcher.ts";
import { sourceNames } from "./label-usage.ts";
import { splitLineFilters } from "./rewrite.ts";

export type Predicate =
  | { readonly kind: "and" | "or"; readonly operands: readonly Predicate[] }
  | { readonly kind: "not"; readonly operand: Predicate }
  /**
   * A condition that the index cannot evaluate. `and(UNDECIDED, p)` means that `p` is necessary but
   * not sufficient.
   */
  | { readonly kind: "undecided" }
  /** With `ignoreCase` the text is lower-case ASCII. */
  | { readonly kind: "contains"; readonly text: string; readonly ignoreCase: boolean }
  /** The name may be ANY_METADATA. */
  | { readonly kind: "metadata"; readonly name: string; readonly value: string }
  | { readonly kind: "has-metadata"; readonly name: string }
  /** The regex matches the whole value, which is empty if the row lacks the name. */
  | { readonly kind: "metadata-regex"; readonly name: string; readonly pattern: string }
  /**
   * The line encodes an ordinary character as a `\u` escape, so a substring search could miss a
   * parsed value. In a string that `isNested` in another, the backslash may be such an escape too.
   */
  | { readonly kind: "escaped"; readonly isNested?: boolean };

/**
 * A necessary condition for passing a label filter. It does not apply to a stream that has one of
 * `names` as a stream label.
 */
export interface LabelPredicate {
  readonly names: readonly string[];
  readonly predicate: Predicate;
}

/** Case-sensitive literals of which a line must contain at least one. */
export type LiteralSet = readonly string[];

/** A search that finds every line that passes the line filters, and possibly others. */
export type LineSearch =
  | { readonly kind: "literals"; readonly literals: LiteralSet }
  | { readonly kind: "regex"; readonly pattern: string };

export const TRUE: Predicate = { kind: "and", operands: [] };
const UNDECIDED: Predicate = { kind: "undecided" };

/**
 * The maximum number of operands of one `and` or `or`. Each literal costs an index lookup per row
 * group, or a pass over each block.
 */
const MAX_OPERANDS = 64;
/**
 * The maximum number of searches in a whole predicate tree, since nesting would multiply the
 * operand limit.
 */
const MAX_SEARCHES = 256;
const MAX_LITERAL_SETS = 3;
/** Shorter fragments of a pattern are in too many lines to be worth a search. */
const MIN_FRAGMENT_BYTES = 3;

/** Builds a flattened conjunction. Operands beyond the size limits are replaced by UNDECIDED. */
export function and(all: readonly Predicate[]): Predicate {
  const operands = all.flatMap((operand) =>
    operand.kind === "and" ? operand.operands : [operand],
  );
  if (operands.length <= 1) return operands[0] ?? TRUE;
  const excess = findFirstOverLimit(operands);
  if (excess >= 0) operands.splice(excess, Infinity, UNDECIDED);
  return { kind: "and", operands };
}

/** Builds a flattened disjunction, or returns UNDECIDED if it would exceed the size limits. */
export function or(all: readonly Predicate[]): Predicate {
  const operands = all.flatMap((operand) => (operand.kind === "or" ? operand.operands : [operand]));
  if (operands.includes(TRUE)) return TRUE;
  if (findFirstOverLimit(operands) >= 0) return UNDECIDED;
  return operands.length === 1 ? operands[0]! : { kind: "or", operands };
}

/** Returns the index of the first operand that exceeds the operand or search limit, or -1. */
function findFirstOverLimit(operands: readonly Predicate[]): number {
  let searches = 0;
  for (const [index, operand] of operands.entries()) {
    searches += countSearches(operand);
    if (index >= MAX_OPERANDS || searches > MAX_SEARCHES) return index;
  }
  return -1;
}

/** How many index searches the predicate takes per row group. */
export function countSearches(predicate: Predicate): number {
  if ("operands" in predicate)
    return predicate.operands.reduce((sum, operand) => sum + countSearches(operand), 0);
  if (predicate.kind === "not") return countSearches(predicate.operand);
  return predicate.kind === "undecided" ? 0 : 1;
}

/** Returns the predicate for the line filters that see the original, unmodified line. */
export function linePredicate(stages: readonly Stage[]): Predicate {
  // The pipeline compiler reports an invalid regex later.
  return unlessInvalid(() => and(splitLineFilters(stages).filters.map(fromLineFilter)), UNDECIDED);
}

/** Combines the label predicates that apply to a stream. */
export function combineForStream(
  conditions: readonly LabelPredicate[],
  isStreamLabel: (name: string) => boolean,
): Predicate {
  const applicable = conditions.filter(({ names }) => !names.some(isStreamLabel));
  return and(applicable.map(({ predicate }) => predicate));
}

/** The stages before a label filter that can set labels. */
interface LabelSources {
  readonly parsers: Stage[];
  /** The labels that `label_format` sets. Their values need not occur in the row. */
  readonly formatted: Set<string>;
  /** Whether there are only filters, so that the labels are still those that were stored. */
  isUnchanged: boolean;
}

/** Necessary conditions from label filters whose value must be in the metadata or in the line. */
export function labelPredicates(stages: readonly Stage[]): LabelPredicate[] {
  const predicates: LabelPredicate[] = [];
  const sources: LabelSources = { parsers: [], formatted: new Set(), isUnchanged: true };
  /** Set once a field has replaced the line: the labels from which `line_format` took it. */
  let lineLabels: string[] | undefined;
  const add = (derive: () => LabelPredicate[]) => {
    for (const found of unlessInvalid(derive, [])) {
      if (lineLabels === undefined) predicates.push(found);
      else if (keepUnescaped(found.predicate) !== TRUE)
        predicates.push(toOuterLine(found, lineLabels));
    }
  };
  for (const stage of stages) {
    // Only parsers have `values`. Any other stage that is not neutral may change the line or add
    // labels, so the analysis stops there, unless the new line is a part of the old one.
    const { values, isNeutral, isFilter } = TRAITS[stage.kind];
    sources.isUnchanged &&= isFilter === true;
    if (stage.kind === "label-filter") add(() => fromLabelFilter(stage.filter, sources));
    else if (stage.kind === "line-filter" && lineLabels !== undefined)
      add(() => [{ names: [], predicate: fromLineFilter(stage) }]);
    else if (stage.kind === "label-format")
      for (const { name } of stage.formats) sources.formatted.add(name);
    else if (stage.kind === "line-format") {
      const { label, hasFallback } =
        unlessInvalid(() => findSelectedLabel(stage.template), undefined) ?? {};
      if (
        label === undefined ||
        hasFallback ||
        label.startsWith("__") ||
        sources.formatted.has(label)
      )
        break;
      lineLabels = [...(lineLabels ?? []), ...sourceNames(label)];
    } else if (stage.kind === "unpack") {
      sources.parsers.push(stage);
      lineLabels ??= [];
    } else if (values !== undefined) sources.parsers.push(stage);
    else if (!isNeutral) break;
    if (predicates.length >= MAX_OPERANDS) break;
  }
  return predicates.slice(0, MAX_OPERANDS);
}

/**
 * Turns a condition on a line that was taken from a field into one on the stored line. It does not
 * hold if the stream or the metadata supplied that line.
 */
function toOuterLine(
  { names, predicate }: LabelPredicate,
  lineLabels: readonly string[],
): LabelPredicate {
  const fromMetadata = lineLabels.map((name): Predicate => ({ kind: "has-metadata", name }));
  return {
    names: [...names, ...lineLabels],
    predicate: or([keepUnescaped(predicate), { kind: "escaped", isNested: true }, ...fromMetadata]),
  };
}

/** Weakens a predicate to the text that looks the same within a quoted string. */
function keepUnescaped(predicate: Predicate): Predicate {
  switch (predicate.kind) {
    case "and":
      return and(predicate.operands.map(keepUnescaped));
    case "or":
      return or(predicate.operands.map(keepUnescaped));
    case "contains": {
      const { text, ignoreCase } = predicate;
      return containsFragments(
        text,
        ignoreCase ? MAYBE_ESCAPED_OR_FOLDED_CHAR : MAYBE_ESCAPED_CHAR,
        ignoreCase,
      );
    }
    case "not":
    case "undecided":
      return TRUE;
    default:
      return predicate;
  }
}

/**
 * Returns sets of literals such that a matching line contains at least one literal from each set.
 * The most selective sets come first.
 */
export function requiredLiterals(predicate: Predicate): LiteralSet[] {
  switch (predicate.kind) {
    case "contains": {
      const { text, ignoreCase } = predicate;
      // Skip a literal that contains invalid bytes or U+FFFD. Literals are sent as UTF-8, in which
      // the two cannot be told apart.
      const isPortable = !text.toWellFormed().includes("\ufffd");
      return isPortable && !(ignoreCase && /[a-z]/.test(text)) ? [[text]] : [];
    }
    case "and":
      return predicate.operands
        .flatMap(requiredLiterals)
        .sort((a, b) => shortestLength(b) - shortestLength(a) || a.length - b.length)
        .slice(0, MAX_LITERAL_SETS);
    case "or": {
      const sets = predicate.operands.map((operand) => requiredLiterals(operand)[0]);
      return sets.every((set) => set !== undefined) ? [[...new Set(sets.flat())]] : [];
    }
    default:
      return [];
  }
}

/**
 * Returns the searches that can find candidate lines in raw text, best first. `predicate` is the
 * line predicate of `stages`. Literals extracted from a regex come last, because they are less
 * selective than the regex itself.
 */
export function lineSearches(stages: readonly Stage[], predicate: Predicate): LineSearch[] {
  const { filters } = splitLineFilters(stages);
  const isRegex = ({ op, ip, or }: LineFilterStage) => op === "|~" && !ip && or.length === 0;
  if (!filters.some(isRegex)) return literalSearches(predicate);
  return [
    ...literalSearches(linePredicate(filters.filter((filter) => !isRegex(filter)))),
    ...filters.filter(isRegex).map(({ match }): LineSearch => ({ kind: "regex", pattern: match })),
    ...literalSearches(predicate),
  ];
}

/** Small sets come first, because each literal takes a pass over the text. */
function literalSearches(predicate: Predicate): LineSearch[] {
  return requiredLiterals(predicate)
    .sort((a, b) => a.length - b.length)
    .map((literals) => ({ kind: "literals", literals }));
}

function shortestLength(literals: LiteralSet): number {
  return Math.min(...literals.map(({ length }) => length));
}

function fromLineFilter(filter: LineFilterStage): Predicate {
  const { op } = filter;
  const alternatives = getAlternatives(filter).map(({ match, ip }) => {
    if (ip) return UNDECIDED;
    if (op.endsWith("=")) return contains(match);
    if (op.endsWith("~")) return or(simplifyRegex(match, "line").map(fromRegex));
    // The remaining operators are the pattern filters `|>` and `!>`.
    const literals = splitPattern(match).filter((part) => captureName(part) === undefined);
    return and([
      UNDECIDED,
      ...literals.map((literal) => containsFragments(literal, UNSEARCHABLE_CHAR)),
    ]);
  });
  return op.startsWith("!") ? { kind: "not", operand: or(alternatives) } : or(alternatives);
}

function contains(text: string, ignoreCase = false): Predicate {
  if (text === "") return TRUE;
  return { kind: "contains", text: ignoreCase ? text.toLowerCase() : text, ignoreCase };
}

const NOT_ASCII = /[^\x00-\x7f]/;
/** Characters that can match invalid UTF-8, and so cannot be searched for literally. */
const UNSEARCHABLE_CHAR = /[\ufffd\p{Surrogate}]/u;
/** Characters that a parser may have unescaped or cleaned. */
const MAYBE_ESCAPED_CHAR = /[^A-Za-z0-9_.:-]/;
/** If case is ignored, "k" and "s" also match characters outside ASCII. */
const MAYBE_ESCAPED_OR_FOLDED_CHAR = /[^a-jl-rt-z0-9_.:-]/;

/** Splits `text` at `separator`, and requires the line to contain each part that is long enough. */
function containsFragments(text: string, separator: RegExp, ignoreCase = false): Predicate {
  const parts = text.split(separator).filter((part) => utf8(part).length >= MIN_FRAGMENT_BYTES);
  return and(parts.map((part) => contains(part, ignoreCase)));
}

function fromRegex(filter: Simplified<"line">): Predicate {
  if (filter.kind === "contains") return contains(filter.literal, filter.fold);
  return and([UNDECIDED, deriveRegexCondition(parseRegex(filter.regex.source))]);
}

/** Returns a condition that every match of the regex satisfies. */
export function deriveRegexCondition(node: Node): Predicate {
  switch (node.kind) {
    case "literal": {
      const text = node.runes.map((rune) => String.fromCodePoint(rune)).join("");
      return containsFragments(text, node.fold ? NOT_ASCII : UNSEARCHABLE_CHAR, node.fold);
    }
    case "capture":
    case "plus":
      return deriveRegexCondition(node.sub);
    case "repeat":
      return node.min > 0 ? deriveRegexCondition(node.sub) : TRUE;
    case "concat":
      return and(node.subs.map(deriveRegexCondition));
    case "alternate":
      return or(node.subs.map(deriveRegexCondition));
    default:
      return TRUE;
  }
}

function fromLabelFilter(filter: LabelFilter, sources: LabelSources): LabelPredicate[] {
  if ("left" in filter) {
    const sides = [filter.left, filter.right].map((side) => fromLabelFilter(side, sources));
    if (filter.kind === "and") return sides.flat();
    const predicate = or(sides.map((side) => and(side.map((item) => item.predicate))));
    return [{ names: sides.flat().flatMap(({ names }) => names), predicate }];
  }
  if (filter.kind !== "string") return [];
  const { name, op, value } = filter.matcher;
  if (name === ANY_METADATA && op === "=")
    return [{ names: [], predicate: hasValue(name, value, false) }];
  // Labels with two underscores are set by the stages themselves.
  if (name.startsWith("__") || sources.formatted.has(name)) return [];
  // An equality requires the label too, but its name is in most lines and costly to search for.
  const predicates = op === "!=" && value === "" ? hasLabel(name, sources.parsers) : [];
  if (!op.startsWith("!")) {
    const isParsed = sources.parsers.length > 0;
    const values = op === "=" ? [value] : simplifyRegex(value, "label").map(exactValue);
    const exact = or(values.map((item) => hasValue(name, item, isParsed)));
    // A search by level has such a regex, because it also keeps the lines without a stored level.
    const testsColumn =
      exact === TRUE && op === "=~" && sources.isUnchanged && sourceNames(name).length === 1;
    predicates.push(testsColumn ? { kind: "metadata-regex", name, pattern: value } : exact);
  }
  return predicates.map((predicate) => ({ names: [name], predicate }));
}

/**
 * Returns necessary conditions for a row to have a label: it is in the metadata, or one of the
 * parsers extracts it. They are worth their lookups only after a `regexp` stage, where columns
 * cannot evaluate the filter. Searches use that stage to combine text with fields.
 */
function hasLabel(name: string, parsers: readonly Stage[]): Predicate[] {
  const isWorthwhile = parsers.at(-1)?.kind === "regexp" && parsers.length <= MAX_OPERANDS;
  // A name that ends in `_extracted` has several possible sources, and gets no condition.
  if (!isWorthwhile || sourceNames(name).length > 1) return [];
  const origins = parsers.flatMap((parser) => extractionConditions(parser, name));
  return [or([{ kind: "has-metadata", name }, ...origins])];
}

/** Returns conditions of which a line must meet one for the parser to extract the label. */
function extractionConditions(parser: Stage, name: string): Predicate[] {
  if (parser.kind === "regexp") {
    const capturesName = getGroupNames(parseRegex(parser.pattern)).includes(name);
    return capturesName ? [deriveRegexCondition(parseRegex(parser.pattern))] : [];
  }
  // Only `json` and `logfmt` without extractions are analyzed. Other parsers may set the label on
  // any line.
  if (!("extractions" in parser) || parser.extractions.length > 0) return [TRUE];
  // The line spells the name, except for underscores and array indexes, which a parser may insert.
  return [containsFragments(name, /_\d*/), { kind: "escaped" }];
}

function exactValue(filter: Simplified<"label">): string | undefined {
  return filter.kind === "equals" ? filter.literal : undefined;
}

/**
 * Returns a necessary condition for a label to have a value: the value is in the row's metadata or,
 * if a parser has run (`isParsed`), in the line.
 */
function hasValue(label: string, value: string | undefined, isParsed: boolean): Predicate {
  // A missing label equals "".
  if (value === undefined || value === "" || UNSEARCHABLE_CHAR.test(value)) return TRUE;
  const origins = sourceNames(label).map((name): Predicate => ({ kind: "metadata", name, value }));
  if (isParsed) origins.push(containsFragments(value, MAYBE_ESCAPED_CHAR), { kind: "escaped" });
  return or(origins);
}

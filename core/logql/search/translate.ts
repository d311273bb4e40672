/**
 * Translates a search into LogQL. Each condition that every line must meet becomes the cheapest
 * construct that can express it: a stream matcher, a line filter or a label filter.
 *
 * LogQL has no `or` between a line filter and a label filter. Such a text condition becomes a
 * `regexp` stage that sets a temporary label, which the label filter then tests.
 */

import { quote } from "../../lib/go/quote.ts";
import { DETECTED_LEVEL, LEVEL_NAMES } from "../../model/levels.ts";
import { DETECT_LEVEL_STAGE, LEVEL_LABELS } from "../../model/line-level.ts";
import { ALL_STREAMS } from "../../model/matcher.ts";
import { extractedName } from "../stages/name-table.ts";
import { sanitizeName } from "../stages/sanitize.ts";
import { lex } from "../syntax/lexer.ts";
import { IDENTIFIER, RESERVED } from "../syntax/tokens.ts";
import {
  type Condition,
  type LabelCondition,
  negate,
  type Schema,
  type TextCondition,
  toCondition,
} from "./conditions.ts";
import {
  ACCESS_LOG_PATTERNS,
  isNonAsciiName,
  LOGFMT_STAGE,
  POSTGRES_DURATION_MS,
  printNamedField,
  quoteRegex,
} from "./field-stages.ts";
import type { SearchInput } from "./input.ts";
import { type Comparison, listTerms, parseSearch, type Search } from "./parse.ts";
import { TEXT_MATCH_PREFIX } from "./text-conditions.ts";

/** Describes the logs that are searched. */
export interface SearchSource {
  /** Whether every selected stream has this label. A comparison with it then selects streams. */
  readonly isStreamLabel?: (name: string) => Promise<boolean>;
  /** With these two, a search finds a field that a stream label of the same name hides. */
  readonly hasStreams?: (selector: string) => Promise<boolean>;
  /** It is also true if lines cannot be read, so that the search reaches them and reports that. */
  readonly hasLines?: (query: string) => Promise<boolean>;
}

const DEFAULT_SCHEMA: Schema = { streamLabels: new Set(), hasMetadata: true };
const ERROR_LABELS = ["__error__", "__error_details__"];
const RESULT_STAGE = /^\|\s*(?:sort|distinct|first|last)\s+\w/i;
const NEGATED_OPERATORS = { "=": "!=", "=~": "!~", "<": ">=", "<=": ">", ">": "<=", ">=": "<" };

/** Asks the source about the fields that the search compares, and then compiles the search. */
export async function translateSearch(
  input: SearchInput,
  source: SearchSource = {},
): Promise<string> {
  const search = parseSearch(input.words);
  const streamLabels = await findStreamLabels(search, source);
  const hiddenFields = new Set<string>();
  for (const term of listTerms(search)) {
    if (term.kind !== "comparison" || !streamLabels.has(sanitizeName(term.name))) continue;
    if (await meansHiddenField(term, input.logql, source))
      hiddenFields.add(sanitizeName(term.name));
  }
  return compileSearch(input, {
    streamLabels,
    hiddenFields,
    hasMetadata: true,
  });
}

/** Returns the input's LogQL with the search added to it. Throws BadRequest for an invalid search. */
export function compileSearch({ logql, words }: SearchInput, schema = DEFAULT_SCHEMA): string {
  const condition = toCondition(parseSearch(words), schema);
  let query = logql;
  const lineFilters: string[] = [];
  const labelStages = new LabelStages(schema.hasDetectedLevels === true);
  for (const required of flatten(condition, "and")) {
    const alternatives = flatten(required, "or");
    if (required.kind === "stream") query = addMatcher(query, required);
    else if (required.kind === "text") lineFilters.push(...printLineFilter([required]));
    else if (alternatives.every(isPositiveText)) lineFilters.push(...printLineFilter(alternatives));
    else labelStages.add(required);
  }
  return appendStages(query, [...lineFilters, ...labelStages.print()]);
}

async function findStreamLabels(search: Search, source: SearchSource): Promise<Set<string>> {
  const names = listTerms(search).flatMap((term) =>
    term.kind === "comparison" && term.operator.startsWith("=") ? [sanitizeName(term.name)] : [],
  );
  const streamLabels = new Set<string>();
  for (const name of new Set(names)) {
    if (name === "level" || isKeyword(name)) continue;
    if (await source.isStreamLabel?.(name)) streamLabels.add(name);
  }
  return streamLabels;
}

/** Whether no stream has the value in its label, but a line has it in a field of the same name. */
async function meansHiddenField(
  term: Comparison,
  logql: string,
  { hasStreams, hasLines }: SearchSource,
): Promise<boolean> {
  const name = sanitizeName(term.name);
  const schema = { streamLabels: new Set([name]), hasMetadata: false };
  const condition = toCondition(term, schema);
  if (condition.kind !== "stream" || term.value === "" || !hasStreams || !hasLines) return false;
  const selector = logql.slice(0, findSelectorEnd(logql) + 1);
  if (await hasStreams(addMatcher(selector, condition))) return false;
  const filter = printComparison(condition, extractedName(name));
  return await hasLines(`${selector} | json ${LOGFMT_STAGE} | ${filter}`);
}

function isKeyword(name: string): boolean {
  return RESERVED.has(name.toLowerCase());
}

function flatten(condition: Condition, kind: "and" | "or"): Condition[] {
  if (condition.kind !== kind) return [condition];
  return condition.operands.flatMap((operand) => flatten(operand, kind));
}

function isPositiveText(condition: Condition): condition is TextCondition {
  return condition.kind === "text" && !condition.isNegated;
}

/** Returns the line filter for any of the alternatives, or no filter if every line would pass. */
function printLineFilter(alternatives: readonly TextCondition[]): string[] {
  const { isNegated } = alternatives[0]!;
  if (!isNegated && alternatives.some(({ regex }) => regex === "")) return [];
  const sign = isNegated ? "!" : "|";
  const literals = alternatives.map(({ literal }) => literal);
  if (literals.every((literal) => literal !== undefined))
    return [`${sign}= ${literals.map((literal) => quote(literal)).join(" or ")}`];
  const regexes = alternatives.flatMap(({ plainRegex, regex }) =>
    plainRegex === undefined ? [regex] : [plainRegex, regex],
  );
  return [`${sign}~ ${regexes.map(quoteRegex).join(" or ")}`];
}

function printComparison(condition: LabelCondition, label = condition.name): string {
  const { operator, operand, isNegated } = condition;
  return label + (isNegated ? NEGATED_OPERATORS[operator] : operator) + operand;
}

function addMatcher(query: string, condition: LabelCondition): string {
  const matcher = printComparison(condition);
  // A selector needs at least one matcher that rejects the empty value.
  const isSufficient = matcher.startsWith(`${condition.name}="`) && condition.operand !== '""';
  // The matcher can replace the default selector. Otherwise it is inserted before the closing
  // brace.
  if (isSufficient && query.startsWith(ALL_STREAMS))
    return `{${matcher}}${query.slice(ALL_STREAMS.length)}`;
  const offset = findSelectorEnd(query);
  return `${query.slice(0, offset)}, ${matcher}${query.slice(offset)}`;
}

function findSelectorEnd(query: string): number {
  return lex(query).tokens.find((token) => query[token.offset] === "}")!.offset;
}

function appendStages(query: string, stages: readonly string[]): string {
  if (stages.length === 0) return query;
  const { tokens } = lex(query);
  // Filters must precede the stages that select or order the whole result.
  const resultStage = tokens.find(({ offset }) => RESULT_STAGE.test(query.slice(offset)));
  if (resultStage !== undefined) {
    const pipeline = query.slice(0, resultStage.offset).trimEnd();
    return `${appendStages(pipeline, stages)} ${query.slice(resultStage.offset)}`;
  }
  // If an appended word adds no token, it has become part of a `#` comment.
  const endsInComment = lex(`${query} x`).tokens.length === tokens.length;
  // After `| drop name`, `!= "x"` would be read as a condition on that name. The last token only
  // marks the end of the input, so the one before it is checked.
  const isAmbiguous = stages[0]!.startsWith("!") && tokens.at(-2)?.kind === IDENTIFIER;
  return query + (endsInComment ? "\n" : " ") + (isAmbiguous ? '|= "" ' : "") + stages.join(" ");
}

/**
 * Collects label filters and the stages that they depend on. A `regexp` stage is slow and may need
 * the line's text, so filters that need no such stage come first.
 */
class LabelStages {
  readonly #storedLevelFilters: string[] = [];
  /** The temporary label of each field whose name is not ASCII, and the stages that set them. */
  readonly #namedFields = new Map<string, string>();
  readonly #namedFieldStages: string[] = [];
  readonly #accessLogStages = new Set<string>();
  readonly #renames = new Set<string>();
  /** Comparisons with a number, duration or size that every line must pass. */
  readonly #quantityFilters: string[] = [];
  readonly #filters: string[] = [];
  /** The `regexp` stages of text conditions, and the filters that read their labels. */
  readonly #textStages: string[] = [];
  readonly #temporaryLabels = new Set<string>();
  #needsLevel = false;
  #needsParsers = false;
  /** The number of text conditions so far, used to name their temporary labels. */
  #matchCount = 0;
  readonly #hasDetectedLevels: boolean;

  constructor(hasDetectedLevels: boolean) {
    this.#hasDetectedLevels = hasDetectedLevels;
  }

  /** Adds a condition that every line must meet. */
  add(condition: Condition): void {
    if (condition.kind === "level") this.#addStoredLevelFilter(condition);
    // Only order comparisons, such as `status>=500`, have `validValues`.
    if (condition.kind === "field" && condition.validValues && !condition.isNegated) {
      const label = this.#useLabel(condition);
      const comparison = printComparison(condition, label);
      this.#quantityFilters.push(`| ${label}="" or ${comparison}`);
      const inText = this.#printFilter(condition.fallback!);
      this.#textStages.push(`| (${comparison} and ${label}!="") or ${inText}`);
      for (const name of ERROR_LABELS) this.#temporaryLabels.add(name);
      return;
    }
    const earlierMatches = this.#matchCount;
    const filter = this.#printFilter(condition);
    // If the count grew, the filter contains a text condition and must follow its `regexp` stage.
    const needsRegexp = this.#matchCount > earlierMatches || readsAccessLog(condition);
    (needsRegexp ? this.#textStages : this.#filters).push(`| ${filter}`);
    // Lines in which the parsers found the field can be decided before that stage.
    if (needsRegexp && condition.kind === "field" && condition.validValues === undefined)
      this.#filters.push(`| ${condition.name}="" or ${filter}`);
  }

  print(): string[] {
    const stages = [...this.#storedLevelFilters];
    if (this.#needsLevel) stages.push(DETECT_LEVEL_STAGE);
    if (this.#needsParsers)
      stages.push("| json", LOGFMT_STAGE, ...this.#namedFieldStages, printDrop(ERROR_LABELS));
    stages.push(...this.#renames);
    // A value that is not a number passes a numeric filter, but with an error.
    if (this.#quantityFilters.length > 0) stages.push(...this.#quantityFilters, '| __error__=""');
    stages.push(...this.#filters, ...this.#accessLogStages, ...this.#textStages);
    if (this.#temporaryLabels.size > 0) stages.push(printDrop([...this.#temporaryLabels]));
    return stages;
  }

  /** Drops the lines that were stored with another level, which spares reading their text. */
  #addStoredLevelFilter({ levels, isNegated }: LabelCondition): void {
    if (!levels?.length) return;
    const spellings = [...LEVEL_NAMES].filter(([, level]) => levels.includes(level));
    const regex = `(?i)(${spellings.map(([name]) => name).join("|")})`;
    // The `?` keeps lines without a stored level, whose level is detected later.
    const test = isNegated ? `!~"${regex}"` : `=~"${regex}?"`;
    this.#storedLevelFilters.push(`| ${DETECTED_LEVEL}${test}`);
    if (this.#hasDetectedLevels && !isNegated)
      this.#storedLevelFilters.push(`| ${LEVEL_LABELS.map((name) => `${name}!=""`).join(" or ")}`);
  }

  #printFilter(condition: Condition): string {
    if (condition.kind === "text") return this.#printTextFilter(condition);
    if (!("operands" in condition)) return this.#printLabelFilter(condition);
    const operands = flatten(condition, condition.kind).map((operand) =>
      this.#printOperand(operand),
    );
    return operands.join(` ${condition.kind} `);
  }

  #printOperand(condition: Condition): string {
    const filter = this.#printFilter(condition);
    return "operands" in condition ? `(${filter})` : filter;
  }

  #printTextFilter({ regex, isNegated }: TextCondition): string {
    const label = `${TEXT_MATCH_PREFIX}${++this.#matchCount}`;
    // Every line contains the empty text, which a capture could not report.
    if (regex === "") return `${label}${isNegated ? "!=" : "="}""`;
    this.#temporaryLabels.add(label);
    this.#textStages.push(`| regexp ${quoteRegex(`(?P<${label}>${regex})`)}`);
    return `${label}${isNegated ? "=" : "!="}""`;
  }

  #printLabelFilter(condition: LabelCondition): string {
    const label = this.#useLabel(condition);
    const comparison = printComparison(condition, label);
    if (condition.validValues === undefined) return comparison;
    // An error would not tell which comparison failed, so the form of the value is tested instead.
    for (const name of ERROR_LABELS) this.#temporaryLabels.add(name);
    const validValues = quoteRegex(condition.validValues);
    const { isNegated, fallback } = condition;
    const inText = this.#printOperand(isNegated ? negate(fallback!) : fallback!);
    return isNegated
      ? `((${label}!~${validValues} or ${comparison}) and (${label}!="" or ${inText}))`
      : `((${label}=~${validValues} and ${comparison}) or (${label}="" and ${inText}))`;
  }

  /** Requests the stages that produce the condition's label, and returns the label's name. */
  #useLabel({ kind, name }: LabelCondition): string {
    this.#needsLevel ||= kind === "level";
    this.#needsParsers ||= kind === "field";
    if (isNonAsciiName(name)) return this.#namedFields.get(name) ?? this.#addNamedField(name);
    for (const pattern of (kind === "field" && ACCESS_LOG_PATTERNS.get(name)) || [])
      this.#accessLogStages.add(`| regexp ${quoteRegex(pattern)}`);
    if (name === POSTGRES_DURATION_MS) this.#temporaryLabels.add(name);
    if (!isKeyword(name)) return name;
    // A filter cannot name a keyword such as `offset`, but a template can copy it.
    const copy = `${name}_`;
    this.#renames.add(`| label_format ${copy}="{{.${name}}}"`);
    this.#temporaryLabels.add(copy);
    return copy;
  }

  #addNamedField(name: string): string {
    const label = `_field${this.#namedFields.size + 1}`;
    const { stages, labels } = printNamedField(name, label);
    this.#namedFields.set(name, label);
    this.#namedFieldStages.push(...stages);
    for (const temporary of labels) this.#temporaryLabels.add(temporary);
    return label;
  }
}

function readsAccessLog(condition: Condition): boolean {
  if ("operands" in condition) return condition.operands.some(readsAccessLog);
  return condition.kind === "field" && ACCESS_LOG_PATTERNS.has(condition.name);
}

function printDrop(labels: readonly string[]): string {
  return `| drop ${labels.join(", ")}`;
}

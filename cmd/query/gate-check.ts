/**
 * Guards against false passes when `lokits query --fail-on-match` is used as a CI gate.
 *
 * The gate passes when nothing matches, so `| json | stauts >= 500`, with its misspelt field, would
 * always pass. After an empty result, this file therefore checks whether the query could have
 * matched. It sends follow-up queries ("probes") to the same source instead of inspecting a sample,
 * so even a label on a single line is found.
 */

import { labelValue } from "../../core/lib/labels/labels.ts";
import { compileMatcher, printMatchers } from "../../core/lib/labels/matcher.ts";
import { levelByName } from "../../core/lib/log-format/message-level.ts";
import { nearest } from "../../core/lib/text/nearest.ts";
import {
  describeTextConditions,
  TEXT_MATCH_PREFIX,
} from "../../core/logql/search/text-conditions.ts";
import { getLabelName } from "../../core/logql/stages/parser-hints.ts";
import { isExtensionStage } from "../../core/logql/stages/reorder.ts";
import type { LogRange } from "../../core/logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../core/logql/syntax/ast-stages.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { printStage } from "../../core/logql/syntax/print.ts";
import { collectRanges } from "../../core/logql/syntax/visit.ts";
import { DETECTED_LEVEL, LEVEL_NAMES, LEVELS } from "../../core/model/levels.ts";
import { LEVEL_LABELS } from "../../core/model/line-level.ts";
import type { Matcher } from "../../core/model/matcher.ts";
import type { OutputEntry } from "../terminal/output.ts";
import { fetchNewestLines, getScannedRange } from "./empty-result.ts";
import {
  defaultStep,
  type QuerySource,
  type RemoteSource,
  tryParseQuery,
  type UserQuery,
} from "./user-query.ts";

/** A reason why an empty result proves nothing. */
export interface BlindSpot {
  /**
   * - `selector`: the selector matches nothing in the files.
   * - `empty`: the selector has no lines in the time range.
   * - `filter`: a label filter or level matcher can never match.
   * - `input`: part of the input was skipped, is encoded or lies between two points.
   */
  readonly kind: "selector" | "empty" | "filter" | "input";
  readonly message: string;
}

/** Returns up to `limit` of the selected lines that pass the stages. */
type Probe = (stages: readonly Stage[], limit?: number) => Promise<OutputEntry[]>;

const SAMPLE_LINES = 100;
const MAX_LISTED_VALUES = 5;
/** On files these labels select a part of the log, so a value that never occurs is a mistake. */
const SECTION_LABELS = ["job", "step", "pod", "container", "filename"];

/**
 * Places the points of a metric query so that every line of the time range counts towards one. By
 * default they may be further apart than the query's `[range]`, and stop short of the end.
 */
export async function withGaplessSteps(
  userQuery: UserQuery,
  source: RemoteSource,
): Promise<UserQuery> {
  const expr = tryParseQuery(userQuery.text);
  if (expr === undefined || expr.kind === "log" || userQuery.instantTime !== undefined)
    return userQuery;
  const { start, end } = await source.resolveWindow(userQuery);
  const step =
    userQuery.step ||
    collectRanges(expr).reduce(
      (shortest, { range }) => (range > 0n && range < shortest ? range : shortest),
      defaultStep(start, end),
    );
  return { ...userQuery, start: start + ((end - start) % step), end, step };
}

/** Returns a reason why the query could not have matched, or undefined if none is found. */
export async function findBlindSpot(
  userQuery: UserQuery,
  querySource: QuerySource,
): Promise<BlindSpot | undefined> {
  const expr = parseQuery(userQuery.text);
  const scans: readonly LogRange[] =
    expr.kind === "log" ? [{ log: expr, range: 0n, offset: 0n }] : collectRanges(expr);
  const { step } = userQuery;
  if (expr.kind !== "log" && step !== undefined && scans.some(({ range }) => range < step))
    return {
      kind: "input",
      message:
        "--step is longer than the query's [range], so lines between points were not counted",
    };
  const empty: BlindSpot[] = [];
  for (const scan of scans) {
    const blindSpot = await checkScan(scan, userQuery, querySource);
    if (blindSpot?.kind === "filter")
      return { kind: "filter", message: inTypedWords(blindSpot.message, userQuery) };
    if (blindSpot !== undefined) empty.push(blindSpot);
  }
  // Report only if every selector is empty. In a ratio of errors to requests, for example, it is
  // normal for the error selector to be empty.
  return empty.length === scans.length ? empty[0] : undefined;
}

/** The stages of a search were generated, so the message names the search in their place. */
function inTypedWords(message: string, { text, search }: UserQuery): string {
  if (search === undefined) return describeTextConditions(message, text);
  return message.replace(/\| .*?(?= cannot match: )/s, () =>
    search.logql.includes("|") ? "the query" : search.words,
  );
}

/**
 * Checks one selector and its pipeline: first that the selector has lines, then that the label
 * filters can match.
 */
async function checkScan(
  scan: LogRange,
  userQuery: UserQuery,
  querySource: QuerySource,
): Promise<BlindSpot | undefined> {
  const { log, range, offset } = scan;
  const isFileSearch = querySource.kind === "files";
  const allTime = { start: undefined, end: undefined };
  // Without --now, an instant query on files runs at their last timestamp, so all of their lines
  // are considered.
  const { start, end } =
    isFileSearch && userQuery.instantTime !== undefined && userQuery.isInstantTimeImplicit
      ? allTime
      : getScannedRange(log, userQuery, querySource);
  const scanned = {
    start: start === undefined ? undefined : start - range - offset,
    end: end === undefined ? undefined : end - offset,
  };
  const createProbe =
    (selector: string, window = scanned): Probe =>
    (stages, limit = 1) => {
      const probeQuery = [selector, ...stages.map(printStage)].join(" ");
      return fetchNewestLines(
        { selector: probeQuery, window, userQuery, source: querySource },
        window,
        limit,
      );
    };
  const hasLines = async (selector: string, window = scanned) => {
    const probe = createProbe(selector, window);
    return (await probe([])).length > 0;
  };
  const levelProblem = log.matchers
    .map((matcher) => checkLevel(matcher, isFileSearch))
    .find(Boolean);
  const selector = printMatchers(log.matchers);
  if (levelProblem) return { kind: "filter", message: `${selector} cannot match: ${levelProblem}` };
  const widened = printMatchers(widenLevelMatchers(log.matchers, isFileSearch));
  if (await hasLines(selector)) {
    const message = await checkFilters(scan, createProbe(selector), isFileSearch);
    return message === undefined ? undefined : { kind: "filter", message };
  }
  // The streams exist and only lack lines of the selected level, which is a real pass.
  if (widened !== selector && (await hasLines(widened))) return undefined;
  if (isFileSearch && !(await hasLines(widened, allTime)))
    return { kind: "selector", message: `${selector} has no lines, so nothing was checked` };
  // These are the implicit selectors for files and standard input, which would mean nothing to the
  // user.
  const subject =
    /^\{(?:filename=~"\.\+"|source="logcli")\}$/.test(selector) && isFileSearch
      ? "the input"
      : selector;
  return {
    kind: "empty",
    message: `${subject} has no lines in the time range, so nothing was checked`,
  };
}

/**
 * Relaxes matchers on the level (and, for files, on stdout/stderr) to accept any value. A healthy
 * service has no `{app="shop", level="error"}` stream, so only the rest of the selector must match.
 */
function widenLevelMatchers(matchers: readonly Matcher[], isFileSearch: boolean): Matcher[] {
  return matchers.flatMap<Matcher>((matcher) => {
    const { name } = matcher;
    // The lines of a file need not have a level.
    if (isFileSearch && name === DETECTED_LEVEL) return [];
    return LEVEL_LABELS.includes(name) || (isFileSearch && name === "stream")
      ? { name, op: "=~", value: ".+" }
      : matcher;
  });
}

/** Returns a message about the first label filter or `unwrap` that cannot match, if any. */
async function checkFilters(
  { log, unwrap }: LogRange,
  probe: Probe,
  isFileSearch: boolean,
): Promise<string | undefined> {
  const stages: Stage[] = log.stages.filter((stage) => !isExtensionStage(stage));
  // Check the unwrapped label by treating it as a numeric filter. The comparison itself is
  // irrelevant.
  if (unwrap !== undefined)
    stages.push({
      kind: "label-filter",
      filter: { kind: "number", name: unwrap.name, op: ">", value: 0 },
    });
  for (const [index, stage] of stages.entries()) {
    if (stage.kind !== "label-filter") continue;
    const earlierStages = stages.slice(0, index);
    const reason = await checkFilter(stage.filter, earlierStages, probe, isFileSearch);
    if (reason === undefined) {
      const typo = await findMisspeltAlternative(stage.filter, earlierStages, probe, isFileSearch);
      if (typo !== undefined) return `part of ${printStage(stage)} cannot match: ${typo}`;
      continue;
    }
    const isUnwrap = unwrap !== undefined && index === stages.length - 1;
    return `${isUnwrap ? `| unwrap ${unwrap.name}` : printStage(stage)} cannot match: ${reason}`;
  }
  return undefined;
}

/**
 * An `or` may name the fields of several log formats, so an operand whose label is missing is reported
 * only if the log has a similar label that the filter does not use.
 */
async function findMisspeltAlternative(
  filter: LabelFilter,
  earlierStages: readonly Stage[],
  probe: Probe,
  isFileSearch: boolean,
): Promise<string | undefined> {
  const operands = listOperands(filter);
  if (operands.length === 1) return undefined;
  const usedNames = operands.map((operand) => getLabelName(operand)!);
  const sample = await probe(earlierStages, SAMPLE_LINES);
  const sampledLabels = sample.flatMap(({ labels, metadata = [] }) => [...labels, ...metadata]);
  const sampledNames = new Set(sampledLabels.map(([name]) => name));
  const unusedNames = [...sampledNames].filter((name) => !usedNames.includes(name));
  for (const operand of operands) {
    const name = getLabelName(operand)!;
    if (sampledNames.has(name) || name.startsWith(TEXT_MATCH_PREFIX)) continue;
    const similarName = nearest(name, unusedNames);
    if (similarName === undefined) continue;
    const reason = await checkFilter(operand, earlierStages, probe, isFileSearch);
    if (reason !== undefined) return `${reason}; did you mean ${similarName}?`;
  }
  return undefined;
}

function listOperands(filter: LabelFilter): LabelFilter[] {
  return "left" in filter ? [filter.left, filter.right].flatMap(listOperands) : [filter];
}

/**
 * Returns why the filter cannot match: no line has its label, or the log spells the value
 * differently. Returns undefined if the filter is plausible.
 */
async function checkFilter(
  filter: LabelFilter,
  earlierStages: readonly Stage[],
  probe: Probe,
  isFileSearch: boolean,
): Promise<string | undefined> {
  if ("left" in filter) {
    const left = await checkFilter(filter.left, earlierStages, probe, isFileSearch);
    if (filter.kind === "and") {
      const withLeft: Stage[] = [...earlierStages, { kind: "label-filter", filter: filter.left }];
      return left ?? (await checkFilter(filter.right, withLeft, probe, isFileSearch));
    }
    // A search for `name=value` also looks in the text, which must not excuse a misspelt name.
    if (getLabelName(filter.right)?.startsWith(TEXT_MATCH_PREFIX))
      return left !== undefined && (await hasArray(getLabelName(filter.left), probe))
        ? undefined
        : left;
    // An `or` is reported only if neither side can match.
    return left && (await checkFilter(filter.right, earlierStages, probe, isFileSearch));
  }
  return await checkComparison(filter, earlierStages, probe, isFileSearch);
}

/** A search matches the members of a JSON array, which has no label. */
async function hasArray(name: string | undefined, probe: Probe): Promise<boolean> {
  if (name === undefined) return false;
  const match = String.raw`"${name.replaceAll("_", ".+")}":\s*\[`;
  return (await probe([{ kind: "line-filter", op: "|~", match, ip: false, or: [] }])).length > 0;
}

/** Like `checkFilter`, for a filter without `and` and `or`. */
async function checkComparison(
  filter: LabelFilter,
  earlierStages: readonly Stage[],
  probe: Probe,
  isFileSearch: boolean,
): Promise<string | undefined> {
  const name = getLabelName(filter)!;
  const matcher = filter.kind === "string" ? compileMatcher(filter.matcher) : undefined;
  // A missing label is normal if the filter accepts an empty value or tests for parse errors.
  if (matcher?.matchesEmpty || name.startsWith("__error")) return undefined;
  const parsers = earlierStages.filter(
    ({ kind }) => kind !== "label-filter" && kind !== "line-filter",
  );
  if (matcher && name === DETECTED_LEVEL && !parsers.some(({ kind }) => kind === "label-format")) {
    const reason = checkLevel(matcher, isFileSearch);
    if (reason !== undefined || isFileSearch) return reason;
  }
  // Fetch lines that have the label. A string matcher or a number needs a sample of values; for other
  // filters, one line suffices.
  const lines = await probe(
    [...parsers, toStage({ name, op: "!=", value: "" })],
    matcher || filter.kind === "number" ? SAMPLE_LINES : 1,
  );
  if (lines.length === 0) {
    // A filter such as `| json | error != ""` tests for the label's presence, so a missing label is
    // fine as long as some lines parse.
    const isPresenceTest = matcher?.value === "" || matcher?.value === ".+";
    if (
      isPresenceTest &&
      parsers.length > 0 &&
      (await probe([...parsers, NO_PARSE_ERROR_STAGE])).length > 0
    )
      return undefined;
    // Report the missing label only if some lines reach this filter. Otherwise it may exist only on
    // error lines, which a clean log does not have.
    const reached = await probe(
      earlierStages.filter(
        (stage) => stage.kind !== "label-filter" || getLabelName(stage.filter) !== "__error__",
      ),
    );
    const hint = parsers.length === 0 ? "; a field needs a parser, such as | json or | logfmt" : "";
    return reached.length > 0 ? `no line has a label ${name}${hint}` : undefined;
  }
  const values = [
    ...new Set(
      lines.map(
        ({ labels, metadata = [] }) => labelValue(labels, name) || labelValue(metadata, name),
      ),
    ),
  ];
  // Spreadsheets write `2,5` or `1,234.5`. A search drops such a value, because it is no number.
  const withComma = values.find((value) => /^-?[\d.]+,[\d.,]+$/.test(value));
  if (filter.kind === "number" && withComma !== undefined)
    return `${name} has values such as "${withComma}", and a number cannot have a comma`;
  // The label exists. Only positive string matchers are also checked for a misspelt value.
  if (matcher === undefined || matcher.op.startsWith("!")) return undefined;
  const isSection = isFileSearch && parsers.length === 0 && SECTION_LABELS.includes(name);
  if (!isSection && !isSpeltDifferently(matcher, values)) return undefined;
  if ((await probe([...parsers, toStage(matcher)])).length > 0) return undefined;
  const examples = values.slice(0, MAX_LISTED_VALUES).map((value) => JSON.stringify(value));
  return `${name} has values such as ${examples.join(", ")}`;
}

/**
 * Returns why a matcher on detected_level cannot match. A server stores unknown level names
 * unchanged, so for a server only alternative spellings of known levels are reported.
 */
function checkLevel(matcher: Matcher, isFileSearch: boolean): string | undefined {
  const { name, test } = compileMatcher(matcher);
  if (name !== DETECTED_LEVEL || ["", ...LEVELS].some(test)) return undefined;
  const isAlias = [...LEVEL_NAMES.keys()].flatMap(caseVariants).some(test);
  return isFileSearch || isAlias ? `${name} is one of ${LEVELS.join(", ")}` : undefined;
}

/**
 * Whether the log spells the filter's value differently. For example, the filter has `error`, but
 * the log writes its levels as `ERROR`, `err` or a number.
 */
function isSpeltDifferently(matcher: Matcher, values: readonly string[]): boolean {
  const { name, test } = compileMatcher(matcher);
  if (values.flatMap(caseVariants).some(test)) return true;
  const matchedLevelNames = [...LEVEL_NAMES.keys()].flatMap(caseVariants).filter(test);
  if (matchedLevelNames.length === 0) return false;
  // This returns 0 for lowercase, 1 for uppercase and 2 for a capitalized word.
  const getCase = (word: string) => caseVariants(word).indexOf(word);
  const isSynonym = (value: string) =>
    matchedLevelNames.some((word) => levelByName(word) === levelByName(value));
  const usesOtherNotation = (value: string) => {
    if (levelByName(value) !== undefined)
      return matchedLevelNames.every((word) => getCase(word) !== getCase(value));
    const isNumericLevel = LEVEL_LABELS.includes(name) && /^\d+$/.test(value);
    return isNumericLevel && !/\d/.test(matcher.value);
  };
  return values.some(isSynonym) || values.every(usesOtherNotation);
}

function caseVariants(word: string): string[] {
  const lower = word.toLowerCase();
  return [lower, word.toUpperCase(), lower.charAt(0).toUpperCase() + lower.slice(1)];
}

const NO_PARSE_ERROR_STAGE = toStage({ name: "__error__", op: "=", value: "" });

function toStage(matcher: Matcher): Stage {
  return { kind: "label-filter", filter: { kind: "string", matcher } };
}

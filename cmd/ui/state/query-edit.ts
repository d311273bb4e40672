/**
 * Edits the text of a LogQL query, for example to add a filter, and leaves the rest as the user
 * typed it. The lexer locates the first stream selector and its pipeline stages, and new text is
 * spliced in at their offsets.
 *
 * A field's `origin` decides how it is filtered. A stream label becomes a matcher in the selector.
 * Any other field becomes a label filter, after the parser stages that extract it.
 */

import { quote } from "../../../core/lib/go/quote.ts";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { LOGFMT_STAGE } from "../../../core/logql/search/field-stages.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import {
  END,
  IDENTIFIER,
  RANGE,
  RESERVED,
  TOKEN_NAMES,
  type Token,
} from "../../../core/logql/syntax/tokens.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import { ALL_LABEL } from "../../../core/model/matcher.ts";
import type { Field } from "./line-fields.ts";

interface Pipeline {
  readonly tokens: readonly Token[];
  /** Token indexes: the braces of the first selector, and the first token after its filters. */
  readonly openBrace: number;
  readonly closeBrace: number;
  readonly end: number;
}

/** Global stages select or order lines by looking at the whole result. */
const GLOBAL_STAGES = ["distinct", "sort", "first", "last"];
/** Filters and parsers must come before these stages. */
const FINAL_STAGES = [...GLOBAL_STAGES, "unwrap"];

const tokenName = (token: Token | undefined) => TOKEN_NAMES[token?.kind ?? END]!;

/** Adds a filter for the field's value, negated with `exclude`. */
export function withFilter(
  query: string,
  { name, value, origin }: Field,
  { exclude = false } = {},
): string {
  const pipeline = findPipeline(query);
  if (pipeline === undefined) return query;
  const operator = exclude ? "!=" : "=";
  const filter = `${name}${operator}${quote(value)}`;
  if (origin === "stream") return withMatcher(query, pipeline, { name, filter, exclude });
  const parsed = withParser(query, { name, origin });
  return withStage(parsed.query, `| ${parsed.label}${operator}${quote(value)}`);
}

/** Adds a filter for any of the values. */
export function withAnyValue(
  query: string,
  field: Omit<Field, "value">,
  values: readonly string[],
): string {
  const { name, origin } = field;
  const pipeline = findPipeline(query);
  if (pipeline && origin === "stream") {
    const filter = `${name}=~${quote(values.map(escapeRegex).join("|"))}`;
    return withMatcher(query, pipeline, { name, filter, exclude: false });
  }
  const parsed = withParser(query, field);
  return withStage(
    parsed.query,
    `| ${values.map((value) => `${parsed.label}=${quote(value)}`).join(" or ")}`,
  );
}

/**
 * Adds the stages that extract the field. Returns the new query and the label that holds the value.
 * A field named like a LogQL keyword is copied to another label: `offset` to `offset_`.
 */
export function withParser(
  query: string,
  { name, origin }: Omit<Field, "value">,
): { query: string; label: string } {
  const pipeline = findPipeline(query);
  if (!pipeline || origin === "stream" || name === DETECTED_LEVEL) return { query, label: name };
  const isReserved = RESERVED.has(name.toLowerCase());
  const label = isReserved ? `${name}_` : name;
  // Add both parsers: other lines may have the field in the other format.
  const stages = printStagesOnFinalLine(pipeline);
  if (!/\| json(?! \w)/.test(stages)) query = withStage(query, "| json");
  const isReadAlready = origin === "parsed" && /\| logfmt(?! \w)/.test(stages);
  if (!isReadAlready && !stages.includes(LOGFMT_STAGE)) query = withStage(query, LOGFMT_STAGE);
  return {
    query: isReserved ? withStage(query, `| label_format ${label}="{{.${name}}}"`) : query,
    label,
  };
}

/** Builds a metric query that counts lines by the values of a field. */
export function buildCountQuery(
  logQuery: string,
  field: Omit<Field, "value">,
  range: string,
): string {
  const { query, label } = withParser(extractLogQuery(logQuery)!, field);
  return `sum by (${label}) (count_over_time(${withoutErrors(query)} [${range}]))`;
}

/** Drops the errors of the stages, because a single unparsable line would fail a metric query. */
export function withoutErrors(logQuery: string): string {
  // Line filters cannot fail; only stages that begin with a bare "|" can.
  const mayFail = lex(logQuery).tokens.some((token) => tokenName(token) === "|");
  return mayFail ? withStage(logQuery, "| drop __error__, __error_details__") : logQuery;
}

/** Appends a stage, such as `|= "timeout"`, to the pipeline. */
export function withStage(query: string, stage: string): string {
  const pipeline = findPipeline(query);
  if (pipeline === undefined) return query;
  // After `| drop name`, `!= "x"` would be read as a condition on that name.
  const isAmbiguous =
    stage.startsWith("!") && pipeline.tokens[pipeline.end - 1]!.kind === IDENTIFIER;
  return appendToPipeline(query, pipeline, `${isAmbiguous ? ' |= ""' : ""} ${stage}`);
}

/** Returns the query's first stream selector exactly as typed, such as `{app="shop"}`. */
export function extractSelector(query: string): string | undefined {
  const pipeline = findPipeline(query);
  if (pipeline === undefined) return undefined;
  const { tokens, openBrace, closeBrace } = pipeline;
  return query.slice(tokens[openBrace]!.offset, tokens[closeBrace]!.offset + 1);
}

/** Names the query's "global" stages: those that need the whole result, such as `sort`. */
export function listGlobalStages(query: string): string[] {
  return lex(query)
    .tokens.map(tokenName)
    .filter((name) => GLOBAL_STAGES.includes(name));
}

/** Returns the selector and pipeline of a log or metric query, without the global stages. */
export function extractLogQuery(query: string): string | undefined {
  const pipeline = findPipeline(query);
  if (pipeline === undefined) return undefined;
  const { tokens, openBrace, end } = pipeline;
  return textBefore(query, tokens[end]!.offset).slice(tokens[openBrace]!.offset);
}

/** Formats a selector that matches all of these labels. */
export function formatSelector(labels: Readonly<Record<string, string>>): string {
  const matchers = Object.entries(labels).map(([name, value]) => `${name}=${quote(value)}`);
  return `{${matchers.join(", ")}}`;
}

function findPipeline(query: string): Pipeline | undefined {
  const { tokens } = lex(query);
  const openBrace = tokens.findIndex((token) => tokenName(token) === "{");
  const closeBrace = tokens.findIndex(
    (token, index) => index > openBrace && tokenName(token) === "}",
  );
  if (openBrace < 0 || closeBrace < 0) return undefined;
  let depth = 0;
  let end = closeBrace + 1;
  for (; end < tokens.length; end++) {
    const token = tokens[end]!;
    const name = tokenName(token);
    if (token.kind === END || token.kind === RANGE || name === "offset") break;
    if (name === "|" && FINAL_STAGES.includes(tokenName(tokens[end + 1]))) break;
    if (name === "(") depth++;
    // An unmatched ")" closes the expression around the pipeline.
    if (name === ")" && --depth < 0) break;
  }
  return end < tokens.length ? { tokens, openBrace, closeBrace, end } : undefined;
}

function withMatcher(
  query: string,
  { tokens, openBrace, closeBrace }: Pipeline,
  { name, filter, exclude }: { name: string; filter: string; exclude: boolean },
): string {
  for (let index = openBrace + 1; index < closeBrace && !exclude; index++) {
    // A matcher has three tokens: name, operator and value. `next` is the token after it.
    const [token, operator, , next] = tokens.slice(index, index + 4);
    // Replace an existing positive matcher on this label, or the match-all matcher.
    if (
      !token ||
      ![name, ALL_LABEL].includes(token.text) ||
      !["=", "=~"].includes(tokenName(operator))
    )
      continue;
    const matcherEnd =
      tokenName(next) === "," || tokenName(next) === "}" ? next!.offset : undefined;
    if (matcherEnd !== undefined)
      return query.slice(0, token.offset) + filter + query.slice(matcherEnd);
  }
  const endOffset = tokens[closeBrace]!.offset;
  const before = textBefore(query, endOffset);
  const comma = closeBrace === openBrace + 1 || before.endsWith(",") ? "" : ", ";
  // Do not add a matcher that the selector already has.
  if (tokens.slice(openBrace, closeBrace).some(({ offset }) => query.startsWith(filter, offset)))
    return query;
  return before + comma + filter + query.slice(endOffset);
}

/** Prints the stages, without their strings, after the last one that changes the line or removes fields. */
function printStagesOnFinalLine({ tokens, closeBrace, end }: Pipeline): string {
  return tokens
    .slice(closeBrace, end)
    .map((token) => (token.kind === IDENTIFIER ? token.text : tokenName(token)))
    .join(" ")
    .split(/\| (?:line_format|unpack|keep|drop(?! _))/)
    .at(-1)!;
}

function appendToPipeline(query: string, { tokens, end }: Pipeline, text: string): string {
  const before = textBefore(query, tokens[end]!.offset);
  // Do not repeat the last stage.
  if (before.endsWith(text.trim())) return query;
  const after = query.slice(tokens[end]!.offset);
  // Add a space if a stage, a range or a word follows.
  return before + text + (/^[|[\w]/.test(after) ? " " : "") + after;
}

/**
 * Returns the text before an offset, with a newline if a trailing comment would swallow appended
 * text.
 */
function textBefore(query: string, endOffset: number): string {
  const before = query.slice(0, endOffset).trimEnd();
  // If an appended word does not become a token, the text ends in a comment.
  return lex(`${before} x`).tokens.length > lex(before).tokens.length ? before : `${before}\n`;
}

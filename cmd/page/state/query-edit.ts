/** Changes the text of a query as a person would: a filter more, the rest as it was. */

import { quote } from "../../../core/golang/quote.ts";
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
  /** Places of tokens: the braces of the first selector, and what stands behind its stages. */
  readonly open: number;
  readonly close: number;
  readonly end: number;
}

const nameOf = (token: Token | undefined) => TOKEN_NAMES[token?.kind ?? END]!;

/** Only lines whose field has the value, or with `without` all others. */
export function withFilter(
  query: string,
  { name, value, origin }: Field,
  { without = false } = {},
): string {
  const pipeline = pipelineOf(query);
  if (pipeline === undefined) return query;
  const operator = without ? "!=" : "=";
  const filter = `${name}${operator}${quote(value)}`;
  if (origin === "stream") return withMatcher(query, pipeline, { name, filter, without });
  const parsed = withParser(query, { name, origin });
  return withStage(parsed.query, `| ${parsed.label}${operator}${quote(value)}`);
}

/** Only lines whose field has one of the values. */
export function withAnyValue(
  query: string,
  field: Omit<Field, "value">,
  values: readonly string[],
): string {
  const { name, origin } = field;
  const pipeline = pipelineOf(query);
  if (pipeline && origin === "stream") {
    const filter = `${name}=~${quote(values.map(escapeRegex).join("|"))}`;
    return withMatcher(query, pipeline, { name, filter, without: false });
  }
  const parsed = withParser(query, field);
  return withStage(
    parsed.query,
    `| ${values.map((value) => `${parsed.label}=${quote(value)}`).join(" or ")}`,
  );
}

export function escapeRegex(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

export const DROP_ERRORS = "| drop __error__, __error_details__";

/** The query with what makes a label of the field, and that label: a word of LogQL such as `offset` cannot be one. */
export function withParser(
  query: string,
  { name, origin }: Omit<Field, "value">,
): { query: string; label: string } {
  const pipeline = pipelineOf(query);
  if (!pipeline || origin === "stream" || name === DETECTED_LEVEL) return { query, label: name };
  const isReserved = RESERVED.has(name.toLowerCase());
  const label = isReserved ? `${name}_` : name;
  // Both parsers, wherever this line had the field: other lines may have it in the other format.
  for (const parser of ["json", "logfmt"]) {
    if (!hasStage(pipeline, parser)) query = withStage(query, `| ${parser}`);
  }
  return {
    query: isReserved ? withStage(query, `| label_format ${label}="{{.${name}}}"`) : query,
    label,
  };
}

/** Numbers instead of lines: how many have each value of a field. */
export function countedBy(lines: string, field: Omit<Field, "value">, range: string): string {
  const { query, label } = withParser(lines, field);
  // Lines that a parser cannot read would end a count with an error.
  const sound = query === selectorOf(query) ? query : withStage(query, DROP_ERRORS);
  return `sum by (${label}) (count_over_time(${sound} [${range}]))`;
}

/** With the stages if it lacks them, else without. */
export function toggledStage(query: string, stage: string): string {
  return query.includes(` ${stage}`) ? query.replace(` ${stage}`, "") : withStage(query, stage);
}

/** More text behind the last stage: ` |= "timeout"`. */
export function withStage(query: string, stage: string): string {
  const pipeline = pipelineOf(query);
  if (pipeline === undefined) return query;
  // After `| drop name`, `!= "x"` would be read as a condition on that name.
  const isAmbiguous =
    stage.startsWith("!") && pipeline.tokens[pipeline.end - 1]!.kind === IDENTIFIER;
  return insert(query, pipeline, `${isAmbiguous ? ' |= ""' : ""} ${stage}`);
}

/** Every line that the selector has. */
export function withoutStages(query: string): string {
  return selectorOf(query) ?? query;
}

/** `{app="shop"}`: the first selector, as it is written. */
export function selectorOf(query: string): string | undefined {
  const pipeline = pipelineOf(query);
  if (pipeline === undefined) return undefined;
  const { tokens, open, close } = pipeline;
  return query.slice(tokens[open]!.offset, tokens[close]!.offset + 1);
}

/** The selector and its stages, of a query for numbers too. */
export function linesOf(query: string): string | undefined {
  const pipeline = pipelineOf(query);
  if (pipeline === undefined) return undefined;
  const { tokens, open, end } = pipeline;
  return upTo(query, tokens[end]!.offset).slice(tokens[open]!.offset);
}

/** Streams that have all of these labels. */
export function selectorFor(labels: Readonly<Record<string, string>>): string {
  const matchers = Object.entries(labels).map(([name, value]) => `${name}=${quote(value)}`);
  return `{${matchers.join(", ")}}`;
}

function pipelineOf(query: string): Pipeline | undefined {
  const { tokens } = lex(query);
  const open = tokens.findIndex((token) => nameOf(token) === "{");
  const close = tokens.findIndex((token, index) => index > open && nameOf(token) === "}");
  if (open < 0 || close < 0) return undefined;
  let depth = 0;
  let end = close + 1;
  for (; end < tokens.length; end++) {
    const token = tokens[end]!;
    const name = nameOf(token);
    if (token.kind === END || token.kind === RANGE || name === "offset") break;
    if (name === "|" && nameOf(tokens[end + 1]) === "unwrap") break;
    if (name === "(") depth++;
    if (name === ")" && --depth < 0) break;
  }
  return end < tokens.length ? { tokens, open, close, end } : undefined;
}

function withMatcher(
  query: string,
  { tokens, open, close }: Pipeline,
  { name, filter, without }: { name: string; filter: string; without: boolean },
): string {
  for (let index = open + 1; index < close && !without; index++) {
    const [token, operator, , next] = tokens.slice(index, index + 4);
    // What was asked for before under this name gives way.
    if (
      !token ||
      ![name, ALL_LABEL].includes(token.text) ||
      !["=", "=~"].includes(nameOf(operator))
    )
      continue;
    const until = nameOf(next) === "," || nameOf(next) === "}" ? next!.offset : undefined;
    if (until !== undefined) return query.slice(0, token.offset) + filter + query.slice(until);
  }
  const at = tokens[close]!.offset;
  const before = upTo(query, at);
  const comma = close === open + 1 || before.endsWith(",") ? "" : ", ";
  if (tokens.slice(open, close).some(({ offset }) => query.startsWith(filter, offset)))
    return query;
  return before + comma + filter + query.slice(at);
}

function hasStage({ tokens, close, end }: Pipeline, stage: string): boolean {
  // A parser that names its fields finds no others.
  return tokens
    .slice(close, end)
    .some((token, at, all) => nameOf(token) === stage && all[at + 1]?.kind !== IDENTIFIER);
}

function insert(query: string, { tokens, end }: Pipeline, text: string): string {
  const before = upTo(query, tokens[end]!.offset);
  if (before.endsWith(text.trim())) return query;
  const after = query.slice(tokens[end]!.offset);
  return before + text + (/^[|[\w]/.test(after) ? " " : "") + after;
}

/** The text before a place, ready for more: a comment at its end would swallow that. */
function upTo(query: string, at: number): string {
  const before = query.slice(0, at).trimEnd();
  return lex(`${before} x`).tokens.length > lex(before).tokens.length ? before : `${before}\n`;
}

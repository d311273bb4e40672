/**
 * Prints an AST as Loki does, such that parsing the text gives the same AST. Loki 2.9.1 rounds
 * sizes and drops `by ()`; like Loki 3.x, this printer preserves both.
 */
import { printByteSize } from "../../lib/go/byte-size.ts";
import { printGoDuration, printPromDuration } from "../../lib/go/duration.ts";
import { formatFixed, formatFloat, formatV } from "../../lib/go/float.ts";
import { quote } from "../../lib/go/quote.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { lokiRewrite } from "../../lib/regex/loki-rewrite.ts";
import type { Matcher } from "../../model/matcher.ts";
import type {
  BinaryExpr,
  Expr,
  Grouping,
  LogExpr,
  LogRange,
  RangeAggregation,
  Unwrap,
  VectorAggregation,
} from "./ast.ts";
import {
  type Extraction,
  type LabelFilter,
  type LabelFormat,
  type LineFilterStage,
  NOISE_LABEL,
  type Stage,
} from "./ast-stages.ts";
import { readBytes } from "./literals.ts";

export function printExpr(expr: Expr): string {
  switch (expr.kind) {
    case "log":
      return printLog(expr);
    case "range":
      return printRangeAggregation(expr);
    case "vector-aggregation":
      return printVectorAggregation(expr);
    case "binary":
      return `(${printExpr(expr.left)} ${printOperator(expr, ",")} ${printExpr(expr.right)})`;
    case "literal":
      return printNumber(expr.value);
    case "vector":
      return `vector(${printVectorValue(expr.value)})`;
    case "label-replace": {
      const texts = [expr.target, expr.replacement, expr.source, expr.pattern].map(quote);
      return `label_replace(${[printExpr(expr.inner), ...texts].join(",")})`;
    }
    case "variants": {
      const variants = expr.variants.map(printExpr).join(", ");
      return `variants(${variants}) of (${printRange(expr.of)})`;
    }
  }
}

// ---- Log queries ----

function printLog({ matchers, stages }: LogExpr): string {
  return [printMatchers(matchers), ...stages.map(printStage)].join(" ");
}

/** Prints a stage with its operator (`| json`, `|= "a"`), as errors quote it. */
export function printStage(stage: Stage): string {
  switch (stage.kind) {
    case "line-filter":
      return printLineFilter(stage);
    case "json":
      return `| json${stage.arrays === true ? " --arrays" : ""}${printExtractions(stage.extractions)}`;
    case "logfmt": {
      if (stage.dropsNoise) return `| logfmt | drop ${NOISE_LABEL}`;
      const flags = `${stage.strict ? " --strict" : ""}${stage.keepEmpty ? " --keep-empty" : ""}`;
      return `| logfmt${flags}${printExtractions(stage.extractions)}`;
    }
    case "regexp":
    case "pattern":
      return `| ${stage.kind} ${quote(stage.pattern)}`;
    case "unpack":
    case "decolorize":
      return `| ${stage.kind}`;
    case "label-filter":
      return `| ${printFilter(stage.filter)}`;
    case "line-format":
      return `| line_format ${quote(stage.template)}`;
    case "label-format":
      return `| label_format ${stage.formats.map(printFormat).join(",")}`;
    case "drop":
    case "keep": {
      const names = stage.names.map(({ name, matcher }) =>
        matcher ? printMatcher(matcher) : name,
      );
      return `| ${stage.kind} ${names.join(",")}`;
    }
    case "distinct":
      return `| distinct ${stage.names.join(",")}`;
    case "sort": {
      const keys = stage.by.map(({ name, descending }) => (descending ? `${name} desc` : name));
      return `| sort by ${keys.join(",")}`;
    }
    case "first":
    case "last":
      return `| ${stage.kind} ${stage.count}`;
  }
}

function printLineFilter({ op, match, ip, or }: LineFilterStage): string {
  const texts = [{ match, ip }, ...or].map((part) =>
    part.ip ? `ip(${quote(part.match)})` : quote(part.match),
  );
  return `${op} ${texts.join(" or ")}`;
}

function printExtractions(extractions: readonly Extraction[]): string {
  if (extractions.length === 0) return "";
  return ` ${extractions.map(({ name, path }) => `${name}=${quote(path)}`).join(",")}`;
}

function printFormat(format: LabelFormat): string {
  return `${format.name}=${format.kind === "rename" ? format.source : quote(format.template)}`;
}

// ---- Label filters ----

function printFilter(filter: LabelFilter): string {
  switch (filter.kind) {
    case "and":
      return `( ${printFilter(filter.left)} , ${printFilter(filter.right)} )`;
    case "or":
      return `( ${printFilter(filter.left)} or ${printFilter(filter.right)} )`;
    case "string":
      return printFilterMatcher({
        ...filter.matcher,
        value: filter.emptyRegex ?? filter.matcher.value,
      });
    case "number":
      return `${filter.name}${filter.op}${formatFloat(filter.value)}`;
    case "duration":
      return `${filter.name}${filter.op}${printGoDuration(filter.value)}`;
    case "bytes":
      return `${filter.name}${filter.op}${printBytes(filter.value)}`;
    case "ip":
      return `${filter.name}${filter.op}ip(${quote(filter.pattern)})`;
  }
}

/**
 * Like Loki, prints a `=~` regex in backticks. It uses double quotes instead if Loki would rewrite
 * the regex to a string test, or if backticks cannot hold one of its characters.
 */
function printFilterMatcher(matcher: Matcher): string {
  const { name, op, value } = matcher;
  if (op !== "=~" || /[`\0\r\p{Cs}]/u.test(value) || lokiRewrite(value, "label") !== undefined) {
    return printMatcher(matcher);
  }
  return `${name}${op}\`${value}\``;
}

function printMatcher({ name, op, value }: Matcher): string {
  return `${name}${op}${quote(value)}`;
}

/**
 * Prints a short form such as `1.5kB` if it is exact, and plain bytes otherwise. It avoids `0B` and
 * `1EB`, because the lexer reads `0B` as a binary prefix and `1E` as an exponent.
 */
function printBytes(bytes: bigint): string {
  if (bytes === 0n) return "0kB";
  const short = printByteSize(Number(bytes));
  return readBytes(short) === bytes && !short.endsWith("EB") ? short : `${bytes}B`;
}

// ---- Metric queries ----

function printRange({ log, unwrap, range, offset }: LogRange): string {
  const parts = [printLog(log), ...(unwrap === undefined ? [] : printUnwrap(unwrap))];
  return `${parts.join(" ")}[${printPromDuration(range)}]${printOffset(offset)}`;
}

function printOffset(offset: bigint): string {
  return offset === 0n ? "" : ` offset ${printGoDuration(offset)}`;
}

/** Prints the `unwrap` stage and each filter after it as separate strings. */
export function printUnwrap({ name, conversion, filters }: Unwrap): string[] {
  const label = conversion === undefined ? name : `${conversion}(${name})`;
  return [`| unwrap ${label}`, ...filters.map((filter) => `| ${printFilter(filter)}`)];
}

function printRangeAggregation({ op, parameter, range, grouping }: RangeAggregation): string {
  const prefix = parameter === undefined ? "" : `${formatFloat(parameter)},`;
  return `${op}(${prefix}${printRange(range)})${printGrouping(grouping, ",")}`;
}

function printVectorAggregation({ op, parameter, inner, grouping }: VectorAggregation): string {
  const prefix = parameter === undefined ? "" : `${parameter},`;
  return `${op}${printGrouping(grouping, ",")}(${prefix}${printExpr(inner)})`;
}

/** Prints a clause such as ` by (a,b)` with a leading space, or "" if there is no grouping. */
export function printGrouping(grouping: Grouping | undefined, comma: string): string {
  if (grouping === undefined) return "";
  return ` ${grouping.without ? "without" : "by"} (${grouping.names.join(comma)})`;
}

/**
 * Prints an operator with its modifiers, such as `/ on (a) group_left (b)`. As in Loki, `on (a)`
 * has a trailing space even if nothing follows.
 */
export function printOperator({ op, bool, matching, right }: BinaryExpr, comma: string): string {
  const prefix = bool ? `${op} bool` : op;
  if (matching === undefined) return prefix;
  const { on, names, card, include } = matching;
  const clause = `${prefix} ${on ? "on" : "ignoring"} (${names.join(comma)}) `;
  if (card === "one-to-one") return clause;
  const side = card === "many-to-one" ? "group_left" : "group_right";
  // Print an explicit `()` if the right operand starts with a parenthesis, which would otherwise
  // parse as the label list.
  const isBare = include.length === 0 && !printExpr(right).startsWith("(");
  return `${clause}${side}${isBare ? "" : ` (${include.join(comma)})`}`;
}

/** Non-finite values are printed as expressions, since `NaN` would not parse. */
export function printNumber(value: number): string {
  if (Number.isNaN(value)) return "(0 / 0)";
  if (value === Number.POSITIVE_INFINITY) return "(2 ^ 1024)";
  // The sign belongs to the literal, so the exponent must be odd to give a negative result.
  if (value === Number.NEGATIVE_INFINITY) return "(-2 ^ 1025)";
  return formatV(value);
}

/** Prints six decimal places, or the full value if that would lose precision. */
function printVectorValue(value: number): string {
  const short = formatFixed(value, 6);
  return Number(short) === value ? short : formatFloat(value);
}

/**
 * Formats an AST over several lines, for `format_query`. An expression of up to 100 bytes stays on
 * one line; a longer one is split into parts, each indented one level.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { printGoDuration, printPromDuration } from "../../lib/go/duration.ts";
import { formatFloat } from "../../lib/go/float.ts";
import { quote } from "../../lib/go/quote.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import type { BinaryExpr, Expr, LogExpr, LogRange } from "./ast.ts";
import type { Stage } from "./ast-stages.ts";
import { readDuration } from "./literals.ts";
import { bindsFirst } from "./precedence.ts";
import { printExpr, printGrouping, printOperator, printStage, printUnwrap } from "./print.ts";

const MAX_LINE_BYTES = 100;

export function prettyExpr(expr: Expr): string {
  return formatLines(expr, 0).join("\n");
}

function formatLines(expr: Expr, level: number): string[] {
  const line = printExpr(expr);
  if (fitsOnLine(line)) return [indent(line, level)];
  switch (expr.kind) {
    case "log":
      return formatLog(expr, level);
    case "range":
      return formatCall(expr.op, level, [
        ...parameterLine(expr.parameter, level),
        ...formatRange(expr.range, level + 1),
      ]).concat([`${indent(")", level)}${printGrouping(expr.grouping, ", ")}`]);
    case "vector-aggregation":
      return formatCall(`${expr.op}${printGrouping(expr.grouping, ", ")}`, level, [
        ...parameterLine(expr.parameter, level),
        ...formatLines(expr.inner, level + 1),
      ]).concat([indent(")", level)]);
    case "binary":
      return [
        ...formatOperand(expr, "left", level + 1),
        indent(printOperator(expr, ", "), level),
        ...formatOperand(expr, "right", level + 1),
      ];
    case "label-replace": {
      const texts = [expr.target, expr.replacement, expr.source, expr.pattern].map((text) => [
        indent(quote(text), level + 1),
      ]);
      const inner = formatLines(expr.inner, level + 1);
      return [
        ...formatCall("label_replace", level, joinWithCommas([inner, ...texts])),
        indent(")", level),
      ];
    }
    case "variants": {
      const variants = expr.variants.map((variant) => formatLines(variant, level + 1));
      return [
        ...formatCall("variants", level, joinWithCommas(variants)),
        indent(") of (", level),
        ...formatRange(expr.of, level + 1),
        indent(")", level),
      ];
    }
    case "literal":
    case "vector":
      return [indent(line, level)];
  }
}

/**
 * Formats one operand of a binary expression. Unlike Loki, it parenthesizes a multiline operand
 * where precedence requires it.
 */
function formatOperand(expr: BinaryExpr, side: "left" | "right", level: number): string[] {
  const operand = expr[side];
  const isMultiline = operand.kind === "binary" && !fitsOnLine(printExpr(operand));
  const isGrouped =
    isMultiline &&
    (side === "left" ? !bindsFirst(operand.op, expr.op) : bindsFirst(expr.op, operand.op));
  if (!isGrouped) return formatLines(operand, level);
  return [indent("(", level), ...formatLines(operand, level + 1), indent(")", level)];
}

/** Returns the opening line and the body of a call. The caller adds the closing parenthesis. */
function formatCall(head: string, level: number, body: readonly string[]): string[] {
  return [indent(`${head}(`, level), ...body];
}

function parameterLine(parameter: number | undefined, level: number): string[] {
  return parameter === undefined ? [] : [indent(`${formatFloat(parameter)},`, level + 1)];
}

/** Concatenates multiline parts, with a comma at the end of every part except the last. */
function joinWithCommas(parts: readonly (readonly string[])[]): string[] {
  return parts.flatMap((part, index) =>
    index < parts.length - 1 ? [...part.slice(0, -1), `${part.at(-1)},`] : part,
  );
}

function formatLog(log: LogExpr, level: number): string[] {
  return [
    indent(printMatchers(log.matchers), level),
    ...groupLineFilters(log.stages).flatMap((chain) => formatStageGroup(chain, level + 1)),
  ];
}

/** Groups consecutive line filters. Every other stage forms its own group. */
function groupLineFilters(stages: readonly Stage[]): Stage[][] {
  const groups: Stage[][] = [];
  for (const stage of stages) {
    const last = groups.at(-1);
    const continuesChain = stage.kind === "line-filter" && last?.[0]?.kind === "line-filter";
    if (continuesChain) last!.push(stage);
    else groups.push([stage]);
  }
  return groups;
}

function formatStageGroup(chain: readonly Stage[], level: number): string[] {
  // Loki does not indent `decolorize`.
  if (chain[0]!.kind === "decolorize") return [printStage(chain[0]!)];
  const texts = chain.map(printStage);
  const line = texts.join(" ");
  return fitsOnLine(line) ? [indent(line, level)] : texts.map((text) => indent(text, level));
}

/**
 * Formats a log query and its `unwrap` stages, and appends the range and offset to the last line.
 */
function formatRange({ log, unwrap, range, offset }: LogRange, level: number): string[] {
  const body = formatLines(log, level);
  if (unwrap !== undefined) {
    body.push(...printUnwrap(unwrap).map((text) => indent(text, level + 1)));
  }
  const offsetText = offset === 0n ? "" : ` offset ${formatOffset(offset)}`;
  return [...body.slice(0, -1), `${body.at(-1)} [${printPromDuration(range)}]${offsetText}`];
}

/**
 * Uses the Prometheus duration format if it parses back to the same value, and Go's format
 * otherwise.
 */
function formatOffset(offset: bigint): string {
  const text = printPromDuration(offset);
  return readDuration(text) === offset ? text : printGoDuration(offset);
}

function fitsOnLine(line: string): boolean {
  return utf8(line).length <= MAX_LINE_BYTES;
}

function indent(text: string, level: number): string {
  return "  ".repeat(level) + text;
}

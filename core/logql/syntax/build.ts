/**
 * Builds the AST of metric queries, and of the query as a whole, from the Ohm parse tree. A node's
 * children are the terms of its rule in grammar.ohm, in order and including punctuation, so the
 * arguments of `f(a, b)` are children 2 and 4. A rule with alternatives has the matched alternative
 * as its only child, with a name such as `operand_group`.
 */
import { parsePromDuration } from "../../lib/go/duration.ts";
import { assert } from "../../model/errors.ts";
import type {
  BinaryOp,
  Expr,
  Grouping,
  LogExpr,
  LogRange,
  MetricExpr,
  RangeOp,
  Unwrap,
  VariantsExpr,
  VectorMatching,
  VectorOp,
} from "./ast.ts";
import { buildFilter, buildNumber, buildSelector } from "./build-filter.ts";
import { buildLog, buildStages } from "./build-log.ts";
import { ParseError } from "./errors.ts";
import { readDuration, readNumber } from "./literals.ts";
import {
  getChild,
  getChildren,
  getItems,
  getOptionalChild,
  getRule,
  getText,
  type ParseNode,
} from "./parse-tree.ts";
import { foldOperators, type Operator } from "./precedence.ts";
import { parseRangeParameter, parseVectorParameter } from "./validate.ts";

export function buildQuery(query: ParseNode): Expr {
  const alternative = getChild(query, 0);
  return getRule(alternative) === "variants" ? buildVariants(alternative) : buildExpr(alternative);
}

function buildExpr(expr: ParseNode): Expr {
  const [first, operators, others] = getChildren(expr) as [ParseNode, ParseNode, ParseNode];
  return foldOperators(
    [first, ...getChildren(others)].map(buildOperand),
    getChildren(operators).map(buildOperator),
  );
}

function buildMetric(metric: ParseNode): MetricExpr {
  const built = buildExpr(getChild(metric, 0));
  assert(built.kind !== "log", "the grammar accepted a log query as a metric query");
  return built;
}

function buildOperand(operand: ParseNode): Expr {
  const alternative = getChild(operand, 0);
  switch (getRule(alternative)) {
    case "operand_group":
      return buildExpr(getChild(alternative, 1));
    case "log":
      return buildLog(alternative);
    case "rangeAggregation":
      return buildRangeAggregation(alternative);
    case "vectorAggregation":
      return buildVectorAggregation(getChild(alternative, 0));
    case "distinctCount":
      return buildDistinctCount(alternative);
    case "labelReplace":
      return buildLabelReplace(alternative);
    case "vector":
      return {
        kind: "vector",
        value: readNumber(getText(getChild(alternative, 2)), "vectorExpr as a float"),
      };
    default:
      return { kind: "literal", value: buildNumber(alternative, "literal as a float") };
  }
}

function buildLabelReplace(call: ParseNode): MetricExpr {
  const text = (index: number) => getText(getChild(call, index));
  return {
    kind: "label-replace",
    inner: buildMetric(getChild(call, 2)),
    target: text(4),
    replacement: text(6),
    source: text(8),
    pattern: text(10),
  };
}

function buildVariants(call: ParseNode): VariantsExpr {
  return {
    kind: "variants",
    variants: getItems(getChild(call, 2)).map(buildMetric),
    of: buildRange(getChild(call, 6)),
  };
}

function buildRangeAggregation(call: ParseNode): MetricExpr {
  const [name, , parameter, range, , grouping] = getChildren(call) as ParseNode[];
  const op = getText(name!).toLowerCase() as RangeOp;
  return {
    kind: "range",
    op,
    range: buildRange(range!),
    ...parseRangeParameter(op, parameterText(parameter!)),
    ...buildGrouping(getOptionalChild(grouping!)),
  };
}

/**
 * Handles both `sum by (a) (…)` and `sum(…) by (a)`, which are separate alternatives in the
 * grammar.
 */
function buildVectorAggregation(call: ParseNode): MetricExpr {
  const children = getChildren(call);
  // Removing a leading grouping puts the other children at the same positions in both forms.
  const grouping =
    getRule(call) === "vectorAggregation_before"
      ? children.splice(1, 1)[0]
      : getOptionalChild(children.at(-1)!);
  const [name, , parameter, inner] = children;
  const op = getText(name!).toLowerCase() as VectorOp;
  return {
    kind: "vector-aggregation",
    op,
    inner: buildMetric(inner!),
    ...parseVectorParameter(op, parameterText(parameter!)),
    ...dropEmptyGrouping(buildGrouping(grouping)),
  };
}

/**
 * Expands `approx_count_distinct(user, … [1h]) by (zone)` to `count by (zone) (sum by (zone, user)
 * (count_over_time(…)))`.
 */
function buildDistinctCount(call: ParseNode): MetricExpr {
  const name = getText(getChild(call, 2));
  const range = buildRange(getChild(call, 4));
  const { grouping } = buildGrouping(getOptionalChild(getChild(call, 6)));
  if (range.unwrap)
    throw new ParseError("approx_count_distinct counts the values of a label and takes no unwrap");
  if (grouping?.without)
    throw new ParseError("approx_count_distinct of a label takes by, not without");
  const hasValue = {
    kind: "label-filter",
    filter: { kind: "string", matcher: { name, op: "!=", value: "" } },
  } as const;
  const log = { ...range.log, stages: [...range.log.stages, hasValue] };
  const lines: MetricExpr = { kind: "range", op: "count_over_time", range: { ...range, log } };
  const count = { kind: "vector-aggregation", op: "count" } as const;
  if (grouping === undefined)
    return { ...count, inner: lines, grouping: { without: true, names: [name] } };
  const perValue = { without: false, names: [...new Set([...grouping.names, name])] };
  const inner: MetricExpr = {
    kind: "vector-aggregation",
    op: "sum",
    inner: lines,
    grouping: perValue,
  };
  return { ...count, inner, ...dropEmptyGrouping({ grouping }) };
}

function parameterText(parameter: ParseNode): string | undefined {
  const node = getOptionalChild(parameter);
  return node && getText(node);
}

function buildGrouping(grouping: ParseNode | undefined): { grouping?: Grouping } {
  if (grouping === undefined) return {};
  const [word, names] = getChildren(grouping) as [ParseNode, ParseNode];
  const without = getText(word).toLowerCase() === "without";
  return { grouping: { without, names: buildNames(names) } };
}

/** Normalizes `sum by ()` to `sum`. */
function dropEmptyGrouping(fields: { grouping?: Grouping }): { grouping?: Grouping } {
  const { grouping } = fields;
  return grouping?.without === false && grouping.names.length === 0 ? {} : fields;
}

function buildNames(names: ParseNode): string[] {
  return getItems(getChild(names, 1)).map(getText);
}

/**
 * Builds the argument of a range aggregation. The alternatives differ in their parentheses, and in
 * whether the range (`[5m]`) comes before or after the stages.
 */
function buildRange(range: ParseNode): LogRange {
  const alternative = getChild(range, 0);
  const children = getChildren(alternative);
  switch (getRule(alternative)) {
    case "range_group":
      return buildRange(children[1]!);
    case "range_bareGroup": {
      const [, selector, , window, unwrap] = children;
      return createLogRange(buildSelectorOnlyLog(selector!), window!, unwrap!);
    }
    case "range_logGroup": {
      const [, log, unwrap, , window] = children;
      return createLogRange(buildLog(log!), window!, unwrap!);
    }
    case "range_early": {
      const [selector, window, stageNodes, unwrap] = children;
      const stages = buildStages(stageNodes!);
      return createLogRange({ ...buildSelectorOnlyLog(selector!), stages }, window!, unwrap!);
    }
    default: {
      const [log, unwrap, window] = children;
      return createLogRange(buildLog(log!), window!, unwrap!);
    }
  }
}

function buildSelectorOnlyLog(selector: ParseNode): LogExpr {
  return { kind: "log", matchers: buildSelector(selector), stages: [] };
}

function createLogRange(log: LogExpr, window: ParseNode, unwrap: ParseNode): LogRange {
  const [range, offset] = getChildren(window) as [ParseNode, ParseNode];
  const offsetNode = getOptionalChild(offset);
  const node = getOptionalChild(unwrap);
  return {
    log,
    ...(node && { unwrap: buildUnwrap(node) }),
    range: parsePromDuration(getText(range)),
    offset: offsetNode === undefined ? 0n : readDuration(getText(getChild(offsetNode, 1)))!,
  };
}

function buildUnwrap(unwrap: ParseNode): Unwrap {
  // Child 2 is the operand after `| unwrap`, and child 4 holds the label filters that follow.
  const alternative = getChild(getChild(unwrap, 2), 0);
  const filters = getChildren(getChild(unwrap, 4)).map(buildFilter);
  if (getRule(alternative) === "unwrapped_plain") return { name: getText(alternative), filters };
  return {
    name: getText(getChild(alternative, 2)),
    conversion: getText(alternative).toLowerCase() as "bytes" | "duration" | "duration_seconds",
    filters,
  };
}

function buildOperator(operator: ParseNode): Operator {
  const [op, bool, matching] = getChildren(operator) as [ParseNode, ParseNode, ParseNode];
  const node = getOptionalChild(matching);
  return {
    op: getText(op).toLowerCase() as BinaryOp,
    bool: getOptionalChild(bool) !== undefined,
    ...(node && { matching: buildMatching(node) }),
  };
}

function buildMatching(matching: ParseNode): VectorMatching {
  const [word, names, group] = getChildren(matching) as [ParseNode, ParseNode, ParseNode];
  const base = { on: getText(word).toLowerCase() === "on", names: buildNames(names) };
  const node = getOptionalChild(group);
  if (node === undefined) return { ...base, card: "one-to-one", include: [] };
  const isLeft = getText(node).toLowerCase() === "group_left";
  const included = getChild(getChild(node, 1), 0);
  return {
    ...base,
    card: isLeft ? "many-to-one" : "one-to-many",
    include: getRule(included) === "groupNames_some" ? buildNames(getChild(included, 0)) : [],
  };
}

/**
 * Builds the AST of log queries and their stages from the Ohm parse tree. A node's children are the
 * terms of its rule in grammar.ohm, in order and including punctuation. A rule with alternatives
 * has the matched alternative as its only child, with a name such as `pipe_json`.
 */
import type { LogExpr } from "./ast.ts";
import {
  type Extraction,
  type LabelFormat,
  type LineFilterOp,
  type LineFilterStage,
  type NamesStage,
  NOISE_LABEL,
  type Stage,
} from "./ast-stages.ts";
import { buildFilter, buildMatcher, buildSelector } from "./build-filter.ts";
import {
  getChild,
  getChildren,
  getItems,
  getOptionalChild,
  getRawText,
  getRule,
  getText,
  type ParseNode,
} from "./parse-tree.ts";
import { checkPatternParser, checkRegexpParser, parseLimitCount } from "./validate-patterns.ts";

export function buildLog(log: ParseNode): LogExpr {
  const [selector, stages] = getChildren(log) as [ParseNode, ParseNode];
  return { kind: "log", matchers: buildSelector(selector), stages: buildStages(stages) };
}

export function buildStages(stages: ParseNode): Stage[] {
  const built = getChildren(stages).flatMap((stage): Stage[] => {
    const alternative = getChild(stage, 0);
    return getRule(alternative) === "stage_pipe"
      ? [buildPipe(getChild(getChild(alternative, 1), 0))]
      : buildLineFilters(alternative);
  });
  return built.flatMap((stage, index): Stage[] => {
    if (isNoiseDrop(built[index - 1], stage)) return [];
    const dropsNoise = stage.kind === "logfmt" && isNoiseDrop(stage, built[index + 1]);
    return [dropsNoise ? { ...stage, dropsNoise } : stage];
  });
}

function isNoiseDrop(parser: Stage | undefined, next: Stage | undefined): boolean {
  if (parser?.kind !== "logfmt" || next?.kind !== "drop" || next.names.length !== 1) return false;
  const isPlain = parser.extractions.length === 0 && !parser.strict && !parser.keepEmpty;
  return isPlain && next.names[0]!.name === NOISE_LABEL && next.names[0]!.matcher === undefined;
}

/** As in Loki, `!= "a" or "b"` becomes two filters: neither string may occur. */
function buildLineFilters(filter: ParseNode): LineFilterStage[] {
  const [name, first, , others] = getChildren(filter) as [
    ParseNode,
    ParseNode,
    ParseNode,
    ParseNode,
  ];
  const base = { kind: "line-filter", op: getText(name) as LineFilterOp } as const;
  const texts = [first, ...getChildren(others)].map((text) => buildFilterText(text, base.op));
  if (base.op.startsWith("!")) return texts.map((text) => ({ ...base, ...text, or: [] }));
  return [{ ...base, ...texts[0]!, or: texts.slice(1) }];
}

function buildFilterText(text: ParseNode, op: LineFilterOp): { match: string; ip: boolean } {
  const alternative = getChild(text, 0);
  if (getRule(alternative) === "filterText_ip")
    return { match: getText(getChild(alternative, 2)), ip: true };
  // `|=` and `!=` compare bytes, so their strings keep invalid UTF-8.
  return { match: op.endsWith("=") ? getRawText(alternative) : getText(alternative), ip: false };
}

/** Builds a stage that starts with `|`, from one alternative of the grammar's `pipe` rule. */
function buildPipe(pipe: ParseNode): Stage {
  // The term after the keyword. A stage with only one term never reads it, so `pipe` is a
  // placeholder.
  const firstArgument = pipe.node.numChildren > 1 ? getChild(pipe, 1) : pipe;
  switch (getRule(pipe)) {
    case "pipe_json": {
      const extractions = getItems(getChild(pipe, 2)).map(buildExtraction);
      // The only flag of `json` is `--arrays`.
      const hasFlag = getOptionalChild(firstArgument) !== undefined;
      return hasFlag ? { kind: "json", extractions, arrays: true } : { kind: "json", extractions };
    }
    case "pipe_logfmt": {
      const flags = getChildren(firstArgument).map(getText);
      return {
        kind: "logfmt",
        strict: flags.includes("--strict"),
        keepEmpty: flags.includes("--keep-empty"),
        extractions: getItems(getChild(pipe, 2)).map(buildExtraction),
      };
    }
    case "pipe_regexp":
      return { kind: "regexp", pattern: checkRegexpParser(getText(firstArgument)) };
    case "pipe_pattern":
      return { kind: "pattern", pattern: checkPatternParser(getText(firstArgument)) };
    case "pipe_unpack":
      return { kind: "unpack" };
    case "pipe_lineFormat":
      return { kind: "line-format", template: getText(firstArgument) };
    case "pipe_labelFormat":
      return { kind: "label-format", formats: getItems(firstArgument).map(buildFormat) };
    case "pipe_decolorize":
      return { kind: "decolorize" };
    case "pipe_names":
      return {
        kind: getText(pipe).toLowerCase() as "drop" | "keep",
        names: getItems(firstArgument).map(buildDropOrKeepItem),
      };
    case "pipe_distinct":
      return { kind: "distinct", names: getItems(firstArgument).map(getText) };
    case "pipe_sort":
      return { kind: "sort", by: getItems(getChild(pipe, 2)).map(buildSortKey) };
    case "pipe_limit":
      return {
        kind: getText(pipe).toLowerCase() as "first" | "last",
        count: parseLimitCount(getText(pipe).toLowerCase(), getText(firstArgument)),
      };
    default:
      return { kind: "label-filter", filter: buildFilter(getChild(pipe, 0)) };
  }
}

function buildExtraction(extraction: ParseNode): Extraction {
  const [name, , path] = getChildren(extraction) as [ParseNode, ParseNode, ParseNode];
  const pathNode = getOptionalChild(path);
  return { name: getText(name), path: getText(pathNode ?? name) };
}

function buildFormat(format: ParseNode): LabelFormat {
  const [name, , source] = getChildren(format) as [ParseNode, ParseNode, ParseNode];
  return getRule(source) === "name"
    ? { kind: "rename", name: getText(name), source: getText(source) }
    : { kind: "template", name: getText(name), template: getText(source) };
}

function buildDropOrKeepItem(selected: ParseNode): NamesStage["names"][number] {
  const alternative = getChild(selected, 0);
  if (getRule(alternative) === "name") return { name: getText(alternative) };
  const matcher = buildMatcher(alternative);
  return { name: matcher.name, matcher };
}

function buildSortKey(key: ParseNode): { name: string; descending: boolean } {
  const [name, order] = getChildren(key) as [ParseNode, ParseNode];
  const orderNode = getOptionalChild(order);
  return {
    name: getText(name),
    descending: orderNode !== undefined && getText(orderNode).toLowerCase() === "desc",
  };
}

/**
 * Determines which labels a query needs, so that parsers extract only those. The optimization is
 * visible to users: a field that is not read can neither fail nor overwrite a label.
 */
import type { Grouping, Unwrap } from "../syntax/ast.ts";
import type { LabelFilter, Stage } from "../syntax/ast-stages.ts";
import { ERROR } from "./error-labels.ts";
import { bareName, extractedName } from "./name-table.ts";

export interface ParserHints {
  /** No label is needed, so parsers do not run. */
  readonly skipsParsers: boolean;
  /** The only names that parsers extract; undefined when all. */
  readonly neededNames: ReadonlySet<string> | undefined;
  /** Parsers stop once they have all wanted names, and so miss errors in the rest of the line. */
  readonly stopsEarly: boolean;
  /** `json` skips nested objects without a wanted name, and so misses the errors in them. */
  readonly skipsObjects: boolean;
  /** Rows with parser errors are kept on purpose: the query asks for `__error__`. */
  readonly preserveErrors: boolean;
  /**
   * Returns a parser's early filters by label name. The parser applies such a filter as soon as it
   * extracts the label, so that it can abandon a rejected row.
   */
  readonly getEarlyFilters: (parser: Stage) => ReadonlyMap<string, LabelFilter>;
  /** Whether an early filter may set its error at the parser, where later stages see it. */
  readonly allowsEarlyErrors: boolean;
}

/** The only fields that can affect a result, as found by the planner. */
export interface UsedFields {
  readonly names: ReadonlySet<string>;
  /** Whether a parser may stop as soon as it has found all of `names`. */
  readonly stopsEarly: boolean;
}

/**
 * Returns the hints for a log query. Parsers extract every field, or only the `used` fields if
 * those are given. Unlike `metricHints`, these hints never change a result.
 */
export function logHints(stages: readonly Stage[], used?: UsedFields): ParserHints {
  return {
    skipsParsers: false,
    neededNames: used?.names,
    stopsEarly: used?.stopsEarly ?? false,
    skipsObjects: false,
    preserveErrors: false,
    getEarlyFilters: (parser) => findEarlyFilters(stages, parser),
    allowsEarlyErrors: true,
  };
}

export interface MetricHintInput {
  readonly stages: readonly Stage[];
  readonly unwrap?: Unwrap | undefined;
  /** The labels that samples keep. Undefined keeps all of them. */
  readonly grouping: Grouping | undefined;
  /** Returns the labels that a stage's templates reference. */
  readonly getTemplateFields: (stage: Stage) => readonly string[];
}

/**
 * Returns the hints for a metric query. With a `by` grouping, parsers extract only the labels that
 * the grouping, filters, templates and `unwrap` refer to.
 */
export function metricHints(input: MetricHintInput): ParserHints {
  const { grouping, stages } = input;
  const early = (parser: Stage) => findEarlyFilters(stages, parser);
  // Without a `by` grouping, any label may matter.
  if (grouping === undefined || grouping.without) return logHints(stages);
  const neededNames = withBareNames(collectRequiredNames(input));
  return {
    skipsParsers: neededNames.size === 0,
    neededNames,
    stopsEarly: true,
    skipsObjects: true,
    preserveErrors: neededNames.has(ERROR),
    // Loki applies no early filters in this case, so they must not affect the result. That rules
    // out `unpack`, which keeps the last duplicate key, and `ip()`, whose result depends on later
    // errors.
    getEarlyFilters: (parser) =>
      new Map(
        [...early(parser)].filter(([, { kind }]) => parser.kind !== "unpack" && kind !== "ip"),
      ),
    allowsEarlyErrors: false,
  };
}

function collectRequiredNames({
  stages,
  unwrap,
  grouping,
  getTemplateFields,
}: MetricHintInput): Set<string> {
  const names = new Set<string>(grouping?.names);
  for (const stage of stages) {
    for (const name of getTemplateFields(stage)) names.add(name);
    if (stage.kind === "label-filter") addFilterNames(stage.filter, names);
    if (stage.kind !== "label-format") continue;
    for (const format of stage.formats) if (format.kind === "rename") names.add(format.source);
  }
  if (unwrap !== undefined) {
    names.add(unwrap.name);
    for (const filter of unwrap.filters) addFilterNames(filter, names);
  }
  return names;
}

/** Adds `x` for each name `x_extracted`, because that label comes from a field named `x`. */
function withBareNames(names: ReadonlySet<string>): Set<string> {
  return new Set([...names].flatMap((name) => [name, bareName(name)]));
}

/**
 * Returns the first filter on each label after the parser, unless a stage in between can change
 * that label. Loki ignores such stages, so its `| logfmt | label_format a="x" | a="x"` loses lines
 * that had another `a`.
 */
function findEarlyFilters(stages: readonly Stage[], parser: Stage): Map<string, LabelFilter> {
  const early = new Map<string, LabelFilter>();
  const changed = new Set<string>();
  /** The labels that survive the `keep` stages so far, or undefined if there was none. */
  let kept: Set<string> | undefined;
  for (const stage of stages.slice(stages.indexOf(parser) + 1)) {
    if (stage.kind === "label-filter") {
      const name = getLabelName(stage.filter) ?? getOptionalQuantity(stage.filter, parser);
      if (name === undefined || changed.has(name)) continue;
      // Loki applies no `or` early, so one gives way to the filter that Loki would choose.
      if (early.has(name) && early.get(name)!.kind !== "or") continue;
      if (kept === undefined || kept.has(name)) early.set(name, stage.filter);
    } else if (stage.kind === "keep") {
      const names = stage.names.filter(({ matcher }) => matcher === undefined);
      kept = new Set(names.map(({ name }) => name).filter((name) => kept?.has(name) ?? true));
    } else if (stage.kind === "unpack") {
      // Unlike other parsers, unpack overwrites parsed labels.
      break;
    } else {
      for (const name of changedNames(stage)) changed.add(name);
    }
  }
  return early;
}

/**
 * Returns the label of a filter such as `status="" or status>=500`, which searches generate, if the
 * parser keeps the first value of each label.
 */
function getOptionalQuantity(filter: LabelFilter, parser: Stage): string | undefined {
  if (filter.kind !== "or" || !("extractions" in parser) || parser.extractions.length > 0)
    return undefined;
  const { left, right } = filter;
  const name = getLabelName(right);
  const isQuantity = right.kind !== "string" && right.kind !== "ip" && !name?.startsWith("__");
  return isQuantity && left.kind === "string" && left.matcher.name === name ? name : undefined;
}

/** Returns the labels that a stage may overwrite or remove after a parser has set them. */
function changedNames(stage: Stage): string[] {
  switch (stage.kind) {
    case "label-format":
      return stage.formats.flatMap((format) =>
        format.kind === "rename" ? [format.name, format.source] : [format.name],
      );
    case "drop":
      return stage.names.map(({ name }) => name);
    case "json":
    case "logfmt":
      return stage.extractions.flatMap(({ name }) => [name, extractedName(name)]);
    default:
      return [];
  }
}

/** Returns the label that a filter tests, or undefined for `and` and `or`. */
export function getLabelName(filter: LabelFilter): string | undefined {
  switch (filter.kind) {
    case "and":
    case "or":
      return undefined;
    case "string":
      return filter.matcher.name;
    default:
      return filter.name;
  }
}

function addFilterNames(filter: LabelFilter, names: Set<string>): void {
  if (filter.kind === "and" || filter.kind === "or") {
    addFilterNames(filter.left, names);
    addFilterNames(filter.right, names);
  } else names.add(getLabelName(filter)!);
}

/** Whether the object with the flattened name `prefix` may contain a needed label. */
export function wantsNestedFields(hints: ParserHints, prefix: string): boolean {
  if (hints.neededNames === undefined || !hints.skipsObjects) return true;
  for (const name of hints.neededNames) if (name.startsWith(prefix)) return true;
  return false;
}

export function wantsName(hints: ParserHints, name: string): boolean {
  return hints.neededNames === undefined || hints.neededNames.has(name);
}

/**
 * Finds which labels the later stages of a query need, so that parsers extract no others. It is an
 * optimisation that users see: what a parser does not read can neither fail nor overwrite.
 */
import type { Grouping, Unwrap } from "../syntax/ast.ts";
import type { LabelFilter, Stage } from "../syntax/ast-stages.ts";
import { ERROR } from "./error-labels.ts";
import { bareName, extractedName } from "./names.ts";

export interface Hints {
  /** No label is asked for, so parsers do not run. */
  readonly skip: boolean;
  /** The only names that parsers extract; undefined when all. */
  readonly wanted: ReadonlySet<string> | undefined;
  /** Parsers stop once they have all wanted names, and so miss errors in the rest of the line. */
  readonly stopsEarly: boolean;
  /** `json` skips nested objects without a wanted name, and so misses the errors in them. */
  readonly skipsObjects: boolean;
  /** Rows with parser errors are kept on purpose: the query asks for `__error__`. */
  readonly preserveErrors: boolean;
  /** Filters of one name alone that a parser applies to what it sets: rows that fail are read no further. */
  readonly early: (parser: Stage) => ReadonlyMap<string, LabelFilter>;
  /** Whether a filter that is applied early may leave its error there, where other stages see it. */
  readonly earlyErrors: boolean;
}

/** The only fields that can affect a result, as found by the planner. */
export interface UsedFields {
  readonly names: ReadonlySet<string>;
  /** Nothing depends on the rest of a line once all of them are found. */
  readonly stopsEarly: boolean;
}

/** Log queries extract everything. Unlike `metricHints`, `used` saves work without changing a result. */
export function logHints(stages: readonly Stage[], used?: UsedFields): Hints {
  return {
    skip: false,
    wanted: used?.names,
    stopsEarly: used?.stopsEarly ?? false,
    skipsObjects: false,
    preserveErrors: false,
    early: (parser) => earlyFilters(stages, parser),
    earlyErrors: true,
  };
}

export interface MetricNeeds {
  readonly stages: readonly Stage[];
  readonly unwrap?: Unwrap | undefined;
  /** Undefined for samples with all labels; `by ()` for samples with none. */
  readonly grouping: Grouping | undefined;
  /** The fields of the templates of a stage. */
  readonly fieldsOf: (stage: Stage) => readonly string[];
}

export function metricHints(needs: MetricNeeds): Hints {
  const { grouping, stages } = needs;
  const early = (parser: Stage) => earlyFilters(stages, parser);
  // Without a list of names that stay, every label may matter.
  if (grouping === undefined || grouping.without) return logHints(stages);
  const wanted = withoutSuffixes(requiredNames(needs));
  return {
    skip: wanted.size === 0,
    wanted,
    stopsEarly: true,
    skipsObjects: true,
    preserveErrors: wanted.has(ERROR),
    // Loki applies none early here, and nobody sees that we do: of equal keys unpack takes the last, and
    // what ip() says depends on errors that are still to come.
    early: (parser) =>
      new Map(
        [...early(parser)].filter(([, { kind }]) => parser.kind !== "unpack" && kind !== "ip"),
      ),
    earlyErrors: false,
  };
}

function requiredNames({ stages, unwrap, grouping, fieldsOf }: MetricNeeds): Set<string> {
  const names = new Set<string>(grouping?.names);
  for (const stage of stages) {
    for (const name of fieldsOf(stage)) names.add(name);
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

/** A label `x_extracted` comes from a field `x`. */
function withoutSuffixes(names: ReadonlySet<string>): Set<string> {
  return new Set([...names].flatMap((name) => [name, bareName(name)]));
}

/**
 * The first filter of each name behind the parser, as long as no stage between them can change the label.
 * Loki takes any filter of the name, wherever it stands: `| logfmt | label_format a="x" | a="x"` then
 * loses the lines that had another `a`.
 */
function earlyFilters(stages: readonly Stage[], parser: Stage): Map<string, LabelFilter> {
  const early = new Map<string, LabelFilter>();
  const changed = new Set<string>();
  /** What `keep` lets through; undefined when all. */
  let kept: Set<string> | undefined;
  for (const stage of stages.slice(stages.indexOf(parser) + 1)) {
    if (stage.kind === "label-filter") {
      const name = singleName(stage.filter);
      if (name === undefined || early.has(name) || changed.has(name)) continue;
      if (kept === undefined || kept.has(name)) early.set(name, stage.filter);
    } else if (stage.kind === "keep") {
      const names = stage.names.filter(({ matcher }) => matcher === undefined);
      kept = new Set(names.map(({ name }) => name).filter((name) => kept?.has(name) ?? true));
    } else if (stage.kind === "unpack") {
      // Other than the parsers that read a line in place, it sets again what is there.
      break;
    } else {
      for (const name of changedNames(stage)) changed.add(name);
    }
  }
  return early;
}

/** The labels that a stage may change though a parser has set them. */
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

function singleName(filter: LabelFilter): string | undefined {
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
  } else names.add(singleName(filter)!);
}

/** Whether an object whose flattened name is `prefix` may hold something that is asked for. */
export function wantsInside(hints: Hints, prefix: string): boolean {
  if (hints.wanted === undefined || !hints.skipsObjects) return true;
  for (const name of hints.wanted) if (name.startsWith(prefix)) return true;
  return false;
}

export function wantsName(hints: Hints, name: string): boolean {
  return hints.wanted === undefined || hints.wanted.has(name);
}

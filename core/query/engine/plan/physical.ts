/**
 * Works out which rows and labels a scan can skip. This turns the logical plan from plan.ts into a
 * physical plan.
 */

import type { UsedFields } from "../../../logql/stages/parser-hints.ts";
import { sampleGrouping, sampleStages } from "../../../logql/stages/sample-extractor.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import {
  countsBytes,
  type Grouping,
  type LogExpr,
  type RangeAggregation,
} from "../../../logql/syntax/ast.ts";
import type { Stage } from "../../../logql/syntax/ast-stages.ts";
import {
  findKeptLabels,
  type LabelUsage,
  labelUsage,
  templateMayReadAnything,
  templateNeedsRow,
  usedFields,
} from "./label-usage.ts";
import {
  type LabelPredicate,
  type LineSearch,
  type LiteralSet,
  labelPredicates,
  linePredicate,
  lineSearches,
  or,
  type Predicate,
  requiredLiterals,
} from "./predicate.ts";
import { convertKeepToGrouping, rewriteStages } from "./rewrite.ts";
import type { Leaf, Scan, ScanPipeline } from "./scans.ts";
import type { Steps } from "./steps.ts";

/** What a scan needs to know in order to skip rows and labels for a consumer. */
interface PruningHints {
  readonly linePredicate: Predicate;
  readonly labelPredicates: readonly LabelPredicate[];
  readonly usage: LabelUsage;
}

/** A log query. It reads the text of every row that it returns. */
export interface LogConsumer extends PruningHints {
  readonly kind: "log";
  readonly log: LogExpr;
  readonly literals: readonly LiteralSet[];
  /** Searches that find candidate lines in raw file text, in order of preference. */
  readonly searches: readonly LineSearch[];
  readonly hasFilter: boolean;
}

/** A pipeline whose samples go to range aggregations. */
export interface MetricConsumer extends PruningHints {
  readonly kind: "metric";
  readonly aggregation: RangeAggregation;
  /** The labels that samples keep; undefined for all. */
  readonly output: Grouping | undefined;
  /** The structured metadata that the text scan needs; undefined for all. */
  readonly metadataNames: ReadonlySet<string> | undefined;
  /** The fields that the text scan needs; undefined if the aggregation's grouping decides that. */
  readonly usedFields: UsedFields | undefined;
  readonly from: bigint;
  readonly through: bigint;
  /** Indexes into the plan's leaves. */
  readonly leaves: readonly number[];
  /**
   * Set if matching rows cannot be aggregated from the index alone: the reason why their text must
   * be read.
   */
  readonly textReason: string | undefined;
  /** Whether an aggregation depends on the order of lines within a millisecond. */
  readonly needsExactTimes: boolean;
  readonly ranking?: Ranking;
}

/** The query keeps the `limit` values of `label` that have the most lines, or counts the values. */
export interface Ranking {
  readonly label: string;
  readonly limit: number | "count";
}

/**
 * A pipeline that receives the rows of a scan; one scan may feed several. It holds the optimized
 * stages, the predicates with which the index can skip rows, and the labels that must be loaded.
 */
export type Consumer = LogConsumer | MetricConsumer;

/**
 * The part of a metric query that can run where the data is: one scan, its pipelines and partial
 * aggregation.
 */
export interface MetricFragment {
  readonly scan: Scan;
  /** All leaves of the plan. */
  readonly leaves: readonly Leaf[];
  readonly steps: Steps;
}

/** A fragment with its physical plan. It survives `structuredClone`, so threads do not plan again. */
export interface MetricScan extends MetricFragment {
  readonly consumers: readonly MetricConsumer[];
  /** A line can be skipped unless it contains a literal from each of these sets. */
  readonly literals: readonly LiteralSet[];
}

/** Optimizes a log query's pipeline and derives what its scan may skip. */
export function planLogScan(log: LogExpr): LogConsumer {
  const stages = rewriteStages(log.stages, { labels: "all", line: true });
  const predicate = linePredicate(stages);
  return {
    kind: "log",
    log: { ...log, stages },
    linePredicate: predicate,
    labelPredicates: labelPredicates(stages),
    // Columns only filter the rows of a log query, so the empty grouping asks for no output labels.
    usage: labelUsage(stages, { without: false, names: [] }),
    literals: requiredLiterals(predicate),
    searches: lineSearches(stages, predicate),
    hasFilter: stages.some(({ kind }) => TRAITS[kind].isFilter),
  };
}

/** Plans one consumer for each of the scan's pipelines (`reads`). */
export function planMetricScan({ scan, leaves, steps }: MetricFragment): MetricScan {
  const consumers = scan.reads.map((read) => planConsumer(read, leaves));
  const literals = requiredLiterals(or(consumers.map((consumer) => consumer.linePredicate)));
  return { scan, leaves, steps, consumers, literals };
}

/** Whether a stage needs the line's text, rather than only the index's columns. */
export function needsText(stage: Stage): boolean {
  switch (stage.kind) {
    case "json":
    case "logfmt":
    case "label-filter":
    case "drop":
    case "keep":
      return false;
    case "label-format":
      return templateNeedsRow(stage);
    default:
      return true;
  }
}

/** Aggregations that depend on the exact time order of their samples. */
export const ORDER_DEPENDENT_OPS: ReadonlySet<Leaf["op"]> = new Set([
  "first_over_time",
  "last_over_time",
  "rate_counter",
]);

function planConsumer(read: ScanPipeline, leaves: readonly Leaf[]): MetricConsumer {
  const { op, range } = read.aggregation;
  const grouping = read.output ?? sampleGrouping(read.aggregation);
  const allStages = sampleStages(read.aggregation);
  // A final `keep` cannot become a grouping if `unwrap` follows, because `unwrap` may still set an
  // error.
  const projection = range.unwrap ? undefined : convertKeepToGrouping(allStages, grouping);
  const output = projection?.output ?? grouping;
  const originalStages = projection?.stages ?? allStages;
  // Parsers look for the labels of a `by`, even if the output lacks them.
  const parsed =
    read.aggregation.grouping?.without === false ? read.aggregation.grouping.names : [];
  const { required } = labelUsage(originalStages, output, range.unwrap, parsed);
  const stages = rewriteStages(originalStages, { labels: required, line: countsBytes(op) });
  const orderedOp = read.leaves
    .map((leaf) => leaves[leaf]!.op)
    .find((leafOp) => ORDER_DEPENDENT_OPS.has(leafOp));
  const textStage = findTextStage(stages);
  const kept = required === "all" && !output?.bySource ? findKeptLabels(stages) : undefined;
  return {
    kind: "metric",
    aggregation: { ...read.aggregation, range: { ...range, log: { ...range.log, stages } } },
    output,
    metadataNames:
      required === "all" || stages.some(templateMayReadAnything) ? undefined : required,
    usedFields: projection && usedFields(stages, required),
    from: read.from,
    through: read.through,
    leaves: read.leaves,
    linePredicate: linePredicate(stages),
    labelPredicates: labelPredicates(stages),
    usage: labelUsage(stages, kept ?? output, range.unwrap, parsed),
    textReason: textStage
      ? describeTextNeed(textStage)
      : orderedOp && `${orderedOp} needs exact timestamps`,
    needsExactTimes: orderedOp !== undefined,
  };
}

/**
 * Returns the first stage for which every row needs its text. After a parser, the column pipeline
 * decides for each row whether a `regexp` stage does.
 */
function findTextStage(stages: readonly Stage[]): Stage | undefined {
  let followsParser = false;
  return stages.find((stage) => {
    followsParser ||= stage.kind === "json" || stage.kind === "logfmt";
    if (stage.kind === "regexp") return !followsParser;
    return stage.kind !== "line-filter" && needsText(stage);
  });
}

/** Returns the message that `explain` shows when a stage forces the scan to read line text. */
export function describeTextNeed({ kind }: Stage): string {
  return `${kind.replace("-", "_")} reads the line`;
}

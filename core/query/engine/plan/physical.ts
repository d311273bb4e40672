/**
 * The physical plan of a scan: for each consumer its rewritten pipeline, the predicates that prune
 * rows for it and the labels it needs. Scans and operators use these and analyse no stage themselves.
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
import { hasOpenTemplate, type LabelUsage, labelUsage, usedFields } from "./label-usage.ts";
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
import { rewriteStages, splitProjection } from "./rewrite.ts";
import type { Leaf, Read, Scan } from "./scans.ts";
import type { Steps } from "./steps.ts";

interface Pruning {
  readonly linePredicate: Predicate;
  readonly labelPredicates: readonly LabelPredicate[];
  readonly usage: LabelUsage;
}

/** A log query. It reads the text of every row that it returns. */
export interface LogConsumer extends Pruning {
  readonly kind: "log";
  readonly log: LogExpr;
  readonly literals: readonly LiteralSet[];
  /** For text that is not yet split into lines, best first. */
  readonly searches: readonly LineSearch[];
  readonly hasFilter: boolean;
}

/** A pipeline whose samples go to range aggregations. */
export interface MetricConsumer extends Pruning {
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
  /** Why no row that passes the filters can be aggregated from the index, if the plan shows that. */
  readonly textReason: string | undefined;
}

export type Consumer = LogConsumer | MetricConsumer;

/** Scan, pipelines and partial aggregation: the part of a metric query that runs near the data. */
export interface MetricFragment {
  readonly scan: Scan;
  /** All leaves of the plan. */
  readonly leaves: readonly Leaf[];
  readonly steps: Steps;
}

/** A fragment with its physical plan. It survives `structuredClone`, so threads do not plan again. */
export interface MetricScan extends MetricFragment {
  readonly consumers: readonly MetricConsumer[];
  /** No consumer wants a line that lacks these. */
  readonly literals: readonly LiteralSet[];
}

export function planLogScan(log: LogExpr): LogConsumer {
  const stages = rewriteStages(log.stages, { labels: "all", line: true });
  const predicate = linePredicate(stages);
  return {
    kind: "log",
    log: { ...log, stages },
    linePredicate: predicate,
    labelPredicates: labelPredicates(stages),
    usage: labelUsage(stages, { without: false, names: [] }),
    literals: requiredLiterals(predicate),
    searches: lineSearches(stages, predicate),
    hasFilter: stages.some(({ kind }) => TRAITS[kind].isFilter),
  };
}

export function planMetricScan({ scan, leaves, steps }: MetricFragment): MetricScan {
  const consumers = scan.reads.map((read) => planConsumer(read, leaves));
  const literals = requiredLiterals(or(consumers.map((it) => it.linePredicate)));
  return { scan, leaves, steps, consumers, literals };
}

/** Whether a stage that runs row by row needs more of a row than the index has columns for. */
export function needsText(stage: Stage): boolean {
  switch (stage.kind) {
    case "json":
    case "logfmt":
    case "label-filter":
    case "drop":
    case "keep":
      return false;
    case "label-format":
      return hasOpenTemplate(stage);
    default:
      return true;
  }
}

const ORDERED_OPS: ReadonlySet<Leaf["op"]> = new Set([
  "first_over_time",
  "last_over_time",
  "rate_counter",
]);

function planConsumer(read: Read, leaves: readonly Leaf[]): MetricConsumer {
  const { op, range } = read.aggregation;
  const grouping = read.output ?? sampleGrouping(read.aggregation);
  const all = sampleStages(read.aggregation);
  // `unwrap` runs after the stages, and may fail.
  const projection = range.unwrap ? undefined : splitProjection(all, grouping);
  const output = projection?.output ?? grouping;
  const written = projection?.stages ?? all;
  const { required } = labelUsage(written, output, range.unwrap);
  const stages = rewriteStages(written, { labels: required, line: countsBytes(op) });
  const ordered = read.leaves.map((leaf) => leaves[leaf]!.op).find((it) => ORDERED_OPS.has(it));
  const textStage = stages.find((stage) => stage.kind !== "line-filter" && needsText(stage));
  return {
    kind: "metric",
    aggregation: { ...read.aggregation, range: { ...range, log: { ...range.log, stages } } },
    output,
    metadataNames: required === "all" || stages.some(hasOpenTemplate) ? undefined : required,
    usedFields: projection && usedFields(stages, required),
    from: read.from,
    through: read.through,
    leaves: read.leaves,
    linePredicate: linePredicate(stages),
    labelPredicates: labelPredicates(stages),
    usage: labelUsage(stages, output, range.unwrap),
    textReason: textStage ? stageReason(textStage) : ordered && `${ordered} needs exact timestamps`,
  };
}

export function stageReason({ kind }: Stage): string {
  return `${kind.replace("-", "_")} reads the line`;
}

/** Finds the part of a pipeline that drops rows, which needs few labels even if the result has all. */
import { splitTail } from "../../../logql/stages/pipeline.ts";
import { sampleGrouping } from "../../../logql/stages/sample-extractor.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { labelUsage } from "./label-usage.ts";
import type { LogConsumer, MetricConsumer } from "./physical.ts";
import { splitLineFilters } from "./rewrite.ts";
import { ONE_GROUP } from "./scans.ts";

export type RowFilters = Pick<LogConsumer, "kind" | "log" | "usage">;

/** Returns the stages between the filters of the stored line and the last other filter, if any. */
export function findRowFilters(log: LogExpr): RowFilters | undefined {
  const { rest } = splitLineFilters(splitTail(log.stages).stages);
  const stages = rest.slice(0, rest.findLastIndex(({ kind }) => TRAITS[kind].isFilter) + 1);
  if (stages.length === 0) return undefined;
  return { kind: "log", log: { ...log, stages }, usage: labelUsage(stages, ONE_GROUP) };
}

/** The same for samples that keep all labels. Their parsers behave like those of a log query. */
export function findSampleFilters({ aggregation, usage }: MetricConsumer): RowFilters | undefined {
  const keepsAll = usage.required === "all" && sampleGrouping(aggregation)?.without !== false;
  return keepsAll ? findRowFilters(aggregation.range.log) : undefined;
}

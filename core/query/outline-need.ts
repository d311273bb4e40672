/** Tells which metric queries look at nothing but times, sizes, labels and fields, so that no text need be read for them. */

import { ERROR } from "../logql/stages/error-labels.ts";
import { sampleGrouping } from "../logql/stages/extract.ts";
import { fieldParserOf } from "../logql/stages/field-parser.ts";
import { metricHints } from "../logql/stages/hints.ts";
import { neededPairsOf } from "../logql/stages/needed-pairs.ts";
import { type Needles, needlesOf } from "../logql/stages/needles.ts";
import { templateFields } from "../logql/stages/template.ts";
import type { RangeAggregation, RangeOp } from "../logql/syntax/ast.ts";
import { countsBytes } from "../logql/syntax/ast.ts";
import type { Stage } from "../logql/syntax/ast-stages.ts";
import type { Labels } from "../model/labels.ts";
import type { FieldsNeed, OutlineNeed } from "../model/outline.ts";
import type { MetricWork } from "./metric-work.ts";
import { wordFilters } from "./word-filters.ts";

/** To these a sample's time is nothing but the windows that it falls into. */
const OPS: ReadonlySet<RangeOp> = new Set<RangeOp>([
  "count_over_time",
  "rate",
  "bytes_over_time",
  "bytes_rate",
  "absent_over_time",
  "sum_over_time",
  "avg_over_time",
  "min_over_time",
  "max_over_time",
  "stddev_over_time",
  "stdvar_over_time",
  "quantile_over_time",
]);

type Names = ReadonlySet<string> | "all";

/** Undefined for a query that looks at more than that. */
export function outlineNeedOf({ scan }: MetricWork): OutlineNeed | undefined {
  // Metadata of this name fails a query, whatever labels it uses.
  let metadata: Names = new Set([ERROR]);
  let fields: FieldsNeed | undefined;
  const words = new Set<string>();
  for (const { aggregation } of scan.reads) {
    const { filters, others: stages } = wordFilters(aggregation.range.log.stages);
    for (const { word } of filters) words.add(word);
    const parser = stages[0] === undefined ? undefined : fieldParserOf(stages[0]);
    const others = parser === undefined ? stages : stages.slice(1);
    if (!OPS.has(aggregation.op) || !others.every(looksAtLabels)) return undefined;
    const names = namesOf(aggregation);
    metadata = united(metadata, names);
    if (parser === undefined) continue;
    if (fields !== undefined && textOf(fields.parser) !== textOf(parser)) return undefined;
    fields = { parser, names: united(fields?.names ?? new Set(), names) };
  }
  const bytes = scan.reads.some(({ aggregation }) => countsBytes(aggregation.op));
  return { bytes, metadata, words, ...(fields && { fields }) };
}

/** What all lines that count have in their text. */
export function needlesOfWork(work: MetricWork): Needles[] {
  return needlesOf(stagesOfAll(work));
}

/** The same for their metadata. */
export function pairsOfWork(work: MetricWork): Labels[] {
  return neededPairsOf(stagesOfAll(work));
}

/** Those that every line has to pass: none where a scan has several reads. */
function stagesOfAll({ scan: { reads } }: MetricWork): readonly Stage[] {
  return reads.length === 1 ? reads[0]!.aggregation.range.log.stages : [];
}

/** Labels that matter to the samples. */
function namesOf(aggregation: RangeAggregation): Names {
  const { log, unwrap } = aggregation.range;
  const grouping = sampleGrouping(aggregation);
  const needs = { stages: log.stages, unwrap, grouping, fieldsOf: templateFields };
  return metricHints(needs).wanted ?? "all";
}

function textOf(parser: FieldsNeed["parser"]): string {
  return typeof parser === "string" ? parser : `pattern ${parser.pattern}`;
}

function united(a: Names, b: Names): Names {
  return a === "all" || b === "all" ? "all" : new Set([...a, ...b]);
}

function looksAtLabels(stage: Stage): boolean {
  switch (stage.kind) {
    case "label-filter":
    case "drop":
    case "keep":
      return true;
    case "label-format":
      return stage.formats.every(({ kind }) => kind === "rename");
    default:
      return false;
  }
}

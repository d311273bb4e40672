/**
 * Groups the values of a column that a pipeline cannot tell apart. A latency that is only compared
 * and unwrapped has thousands of values, but two or three outcomes.
 */
import { EXACT } from "../../../logql/stages/added-labels.ts";
import { LabelBuilder } from "../../../logql/stages/label-builder.ts";
import { compileLabelFilter } from "../../../logql/stages/label-filter.ts";
import { Names } from "../../../logql/stages/names.ts";
import { quantityOf } from "../../../logql/stages/quantity.ts";
import { StreamBase } from "../../../logql/stages/stream-base.ts";
import { unwrapQuantity } from "../../../logql/stages/unwrap.ts";
import type { Unwrap } from "../../../logql/syntax/ast.ts";
import { type Column, FIRST_VALUE } from "../../../ports/chunk-index.ts";
import {
  type Comparison,
  comparedName,
  hasName,
  type LabelUsage,
  sourceNames,
} from "../../plan/label-usage.ts";
import { type Dimension, makeDimension } from "./tuples.ts";

export interface ClassifiedColumn extends Column, Dimension {
  /** By code, the unwrapped value, where the values of a class differ in it. */
  readonly numbers: Float64Array | undefined;
}

/** Outcomes are bits of one integer. Each is also evaluated without yielding. */
const COMPARISONS_MAX = 8;
const PROBE = "value";

/** `labels` are the names under which the pipeline receives the column's values. */
export function classifyColumn(
  { codes, text, offsets }: Column,
  labels: readonly string[],
  rows: Uint32Array,
  { usage, unwrap }: { readonly usage: LabelUsage; readonly unwrap: Unwrap | undefined },
): ClassifiedColumn {
  const codeCount = Math.max(FIRST_VALUE, offsets.length - 1);
  const receives = (name: string) => sourceNames(name).some((it) => labels.includes(it));
  const comparisons = usage.comparisons.filter((it) => receives(comparedName(it)));
  if (
    labels.some((name) => hasName(usage.verbatim, name)) ||
    comparisons.length > COMPARISONS_MAX ||
    // A regex may be slow, and the evaluation of tuples can yield.
    comparisons.some((it) => it.kind === "string" && it.matcher.op.endsWith("~"))
  )
    return { ...makeDimension(codes, codeCount, rows), text, offsets, numbers: undefined };

  const names = new Names();
  const id = names.id(PROBE);
  const base = new StreamBase([], names);
  const hints = { wanted: new Uint8Array(0), wantedCount: 0, preserveErrors: false };
  const probe = new LabelBuilder(names, base, hints);
  const tests = comparisons.map((comparison) => compileLabelFilter(onProbe(comparison), names));
  const quantity = unwrap && receives(unwrap.name) ? unwrapQuantity(unwrap) : undefined;
  const numbers = quantity && new Float64Array(codeCount);
  // A negative key is a class of its own: for an empty value, and where an error quotes the value.
  const dimension = makeDimension(codes, codeCount, rows, (code) => {
    if (code < FIRST_VALUE || offsets[code] === offsets[code + 1]) return ~code;
    probe.reset(base, text);
    probe.extract(id, EXACT, offsets[code]!, offsets[code + 1]!);
    if (quantity !== undefined) {
      const value = quantityOf(probe, id, quantity);
      if (typeof value !== "number") return ~code;
      numbers![code] = value;
    }
    let outcomes = 0;
    for (let at = 0; at < tests.length; at++) if (tests[at]!.test(probe)) outcomes |= 1 << at;
    return probe.error === "" ? outcomes : ~code;
  });
  return { ...dimension, text, offsets, numbers };
}

function onProbe(comparison: Comparison): Comparison {
  return comparison.kind === "string"
    ? { kind: "string", matcher: { ...comparison.matcher, name: PROBE } }
    : { ...comparison, name: PROBE };
}

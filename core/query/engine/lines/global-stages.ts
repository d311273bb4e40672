/**
 * Implements the global stages `distinct`, `sort`, `first` and `last`, which are extensions to
 * Loki's LogQL that operate on all lines together. `first` and `last` select the earliest and
 * latest lines regardless of the query's direction. After a `sort`, they select the start and end
 * of the sorted order instead.
 */

import { compareText } from "../../../lib/bytes/text.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import type { LabelSet } from "../../../logql/stages/label-set.ts";
import type { ExtensionStage } from "../../../logql/syntax/ast-stages.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Direction } from "../../../ports/query-service.ts";
import { sortCooperatively } from "../operators/cooperative-sort.ts";
import type { LogPlan } from "../plan/plan.ts";

/** The estimated heap size of a string in a Set, apart from its characters. */
const SET_ENTRY_BYTES = 80;

interface Labelled {
  readonly labels: Pick<LabelSet, "labels">;
}

/**
 * Returns the direction to scan in, and `neededLines`, the number of lines after which the scan may
 * stop.
 */
export function chooseScanOrder(stages: readonly ExtensionStage[], { direction, limit }: LogPlan) {
  const [stage] = stages;
  if (stage?.kind === "first") return { direction: "forward", neededLines: stage.count } as const;
  if (stage?.kind === "last") return { direction: "backward", neededLines: stage.count } as const;
  return {
    direction,
    neededLines: stages.every(({ kind }) => kind === "distinct") ? limit : Infinity,
  };
}

/**
 * Returns a filter that passes only the first line with each combination of values of the named
 * labels. The estimated size of each remembered combination is charged to `budget`.
 */
export function createDistinctFilter(names: readonly string[], budget?: MemoryReservation) {
  const seen = new Set<string>();
  return ({ labels }: Labelled): boolean => {
    const key = JSON.stringify(names.map((name) => labelValue(labels.labels, name)));
    if (seen.has(key)) return false;
    budget?.reserve(SET_ENTRY_BYTES + 2 * key.length);
    seen.add(key);
    return true;
  };
}

/**
 * Applies the stages to lines that were read in the direction `scanned`. The result is in the
 * direction `requested`, unless a stage sorts it.
 */
export async function applyGlobalStages<T extends Labelled>(
  lines: readonly T[],
  stages: readonly ExtensionStage[],
  { scanned, requested, pacer }: { scanned: Direction; requested: Direction; pacer: Pacer },
): Promise<T[]> {
  let result = scanned === requested ? [...lines] : lines.toReversed();
  let isAscending = requested === "forward";
  for (const stage of stages) {
    if (stage.kind === "distinct") {
      result = result.filter(createDistinctFilter(stage.names));
    } else if (stage.kind === "sort") {
      result = await sortByLabels(result, stage.by, pacer);
      isAscending = true;
    } else {
      const keepsStart = stage.kind === "first" ? isAscending : !isAscending;
      const start = keepsStart ? 0 : Math.max(0, result.length - stage.count);
      result = result.slice(start, start + stage.count);
    }
  }
  return result;
}

export type SortValue = number | string;
export type SortKey = Extract<ExtensionStage, { kind: "sort" }>["by"][number];

/**
 * Sorts lines by label values. The values are parsed once in advance rather than in every
 * comparison.
 */
async function sortByLabels<T extends Labelled>(
  lines: readonly T[],
  by: readonly SortKey[],
  pacer: Pacer,
): Promise<T[]> {
  const values = lines.map(({ labels }) => sortValues(labels.labels, by));
  const compare = (a: number, b: number) => compareSortValues(values[a]!, values[b]!, by);
  return (await sortCooperatively([...lines.keys()], compare, pacer)).map((index) => lines[index]!);
}

/** Returns a line's value for each sort key. */
export function sortValues(labels: Labels, by: readonly SortKey[]): SortValue[] {
  return by.map(({ name }) => numberOrText(labelValue(labels, name)));
}

export function compareSortValues(
  a: readonly SortValue[],
  b: readonly SortValue[],
  by: readonly SortKey[],
): number {
  for (let key = 0; key < by.length; key++) {
    const order = compareValues(a[key]!, b[key]!);
    if (order !== 0) return by[key]!.descending ? -order : order;
  }
  return 0;
}

/** Numbers sort numerically and before all strings. Strings sort by their bytes. */
function compareValues(a: SortValue, b: SortValue): number {
  if (typeof a === "number") return typeof b === "number" ? a - b : -1;
  return typeof b === "number" ? 1 : compareText(a, b);
}

function numberOrText(text: string): SortValue {
  const value = text.trim() === "" ? Number.NaN : Number(text);
  return Number.isFinite(value) ? value : text;
}

/**
 * The stages that look at the sequence of lines as a whole: `distinct`, `sort`, `first`, `last`. Loki
 * has none of them. They see lines in the direction of the query, but `first` and `last` mean the
 * earliest and the latest, unless a `sort` came before: then they mean the ends of that order.
 */
import { compareText } from "../../../lib/bytes/text.ts";
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import type { LabelSet } from "../../../logql/stages/label-set.ts";
import type { ExtensionStage } from "../../../logql/syntax/ast-stages.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { LogPlan } from "../plan/plan.ts";
import type { Budget } from "../runtime/budget.ts";
import { sortCooperatively } from "./cooperative-sort.ts";

interface Labelled {
  readonly labels: Pick<LabelSet, "labels">;
}

/** The direction to scan in, and the number of lines after which the scan may stop. */
export function scanOrder(stages: readonly ExtensionStage[], { direction, limit }: LogPlan) {
  const [stage] = stages;
  if (stage?.kind === "first") return { direction: "forward", enough: stage.count } as const;
  if (stage?.kind === "last") return { direction: "backward", enough: stage.count } as const;
  return { direction, enough: stages.every(({ kind }) => kind === "distinct") ? limit : Infinity };
}

/** A filter that passes the first line with each combination of values. */
export function distinctFilter(names: readonly string[], budget?: Budget) {
  const seen = new Set<string>();
  return ({ labels }: Labelled): boolean => {
    const key = JSON.stringify(names.map((name) => labelValue(labels.labels, name)));
    if (seen.has(key)) return false;
    budget?.hold(80 + 2 * key.length);
    seen.add(key);
    return true;
  };
}

/** Takes lines in the order of `scanned`, and returns them sorted or in the order of `wanted`. */
export async function orderLines<T extends Labelled>(
  lines: readonly T[],
  stages: readonly ExtensionStage[],
  { scanned, wanted, pacer }: { scanned: Direction; wanted: Direction; pacer: Pacer },
): Promise<T[]> {
  let result = scanned === wanted ? [...lines] : lines.toReversed();
  let isAscending = wanted === "forward";
  for (const stage of stages) {
    if (stage.kind === "distinct") result = result.filter(distinctFilter(stage.names));
    else if (stage.kind === "sort") result = await sortByLabels(result, stage.by, pacer);
    else if ((stage.kind === "first") === isAscending) result = result.slice(0, stage.count);
    else result = result.slice(Math.max(0, result.length - stage.count));
    isAscending ||= stage.kind === "sort";
  }
  return result;
}

type SortKey = Extract<ExtensionStage, { kind: "sort" }>["by"][number];

/** Each value is looked up and read once, not in every comparison. */
async function sortByLabels<T extends Labelled>(
  lines: readonly T[],
  by: readonly SortKey[],
  pacer: Pacer,
): Promise<T[]> {
  const columns = by.map(({ name, descending }) => ({
    values: lines.map(({ labels }) => numberOrText(labelValue(labels.labels, name))),
    sign: descending ? -1 : 1,
  }));
  const compare = (a: number, b: number) => {
    for (const { values, sign } of columns) {
      const order = compareValues(values[a]!, values[b]!);
      if (order !== 0) return sign * order;
    }
    return 0;
  };
  return (await sortCooperatively([...lines.keys()], compare, pacer)).map((index) => lines[index]!);
}

/** Numbers by value and before other texts; texts by their bytes. */
function compareValues(a: number | string, b: number | string): number {
  if (typeof a === "number") return typeof b === "number" ? a - b : -1;
  return typeof b === "number" ? 1 : compareText(a, b);
}

function numberOrText(text: string): number | string {
  const value = text.trim() === "" ? Number.NaN : Number(text);
  return Number.isFinite(value) ? value : text;
}

/** Decides which scans can take the states of their panes from an earlier query. */
import { NS_PER_MS, NS_PER_SECOND } from "../../../model/time.ts";
import { readsClock } from "./label-usage.ts";
import { type MetricFragment, ORDER_DEPENDENT_OPS } from "./physical.ts";
import type { MetricPlan } from "./plan.ts";
import type { Leaf } from "./scans.ts";

/** A window is cut into at least this many panes, and at most twice as many. */
export const MIN_GRID_PANES = 32n;
/** A shorter window has little in common with the next one, and few lines that are indexed yet. */
const MIN_GRID_RANGE = 120n * NS_PER_SECOND;

/**
 * The leaves must share their panes, and their states must depend on nothing but the lines. The
 * states of ordered aggregations contain times relative to the query's start.
 */
function hasReusableStates({ scan, leaves }: Omit<MetricFragment, "steps">): boolean {
  if (scan.reads.some(({ aggregation }) => aggregation.range.log.stages.some(readsClock)))
    return false;
  const fed = scan.reads.flatMap((read) => read.leaves.map((index) => leaves[index]!));
  const { range, offset } = fed[0]!;
  return fed.every(
    (leaf) => leaf.range === range && leaf.offset === offset && !ORDER_DEPENDENT_OPS.has(leaf.op),
  );
}

/** Whether a scan has panes that a later query may have too. */
export function hasReusablePanes(fragment: MetricFragment): boolean {
  const { scan, leaves, steps } = fragment;
  const hasGrid = leaves[scan.reads[0]!.leaves[0]!]!.paneLength !== undefined;
  return (steps.count > 1 || hasGrid) && hasReusableStates(fragment);
}

/**
 * The one window of an instant query moves with every refresh, so it would be a new pane each time.
 * This cuts it at fixed times, which leaves only its two ends to be scanned again.
 */
export function addPaneGrids({ scans, steps }: MetricPlan, leaves: readonly Leaf[]): Leaf[] {
  const gridScans = scans.filter(
    (scan) => steps.count === 1 && hasReusableStates({ scan, leaves }),
  );
  const indexes = new Set(gridScans.flatMap(({ reads }) => reads.flatMap((read) => read.leaves)));
  return leaves.map((leaf, index) => {
    if (!indexes.has(index) || leaf.range < MIN_GRID_RANGE) return leaf;
    let paneLength = NS_PER_MS;
    while (2n * paneLength * MIN_GRID_PANES <= leaf.range) paneLength *= 2n;
    return { ...leaf, paneLength };
  });
}

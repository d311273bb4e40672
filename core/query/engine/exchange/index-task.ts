/** Runs a task that scans row groups of an ingester's parts. */

import { MemoryHolder } from "../../../lib/concurrency/memory-budget.ts";
import type { StreamId } from "../../../model/block.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { ReadInput } from "../../../ports/workers.ts";
import { decodeRunTable } from "../../../storage/part/run-table.ts";
import { openSharedGroups } from "../../../storage/segment/shared-groups.ts";
import { GroupEvaluator } from "../groups/group-evaluator.ts";
import { type GroupScan, scanWholeRuns } from "../groups/whole-runs.ts";
import { createLeafRuns, packResult } from "../operators/partial-aggregate.ts";
import { createBudget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { IndexPlan, IndexResult, IndexTask } from "./tasks.ts";

export function runIndexTask(
  task: IndexTask,
  context: ScanContext & { readonly codecs: Codecs },
  read: ReadInput,
): Promise<IndexResult> {
  const groups = openSharedGroups(task.groups, read, context.codecs);
  const scans = task.scans.map(({ labelPredicates, targets, runTable }, index): GroupScan => {
    const listRuns = async () => {
      const stored = await read(task.groups.groups[index]!.segment, runTable.offset, runTable.size);
      return decodeRunTable(stored, runTable.runs);
    };
    return { source: { group: groups[index]!, listRuns }, labelPredicates, targets };
  });
  return scanIntoResult(task, scans, task.classes, context);
}

/** Aggregates the groups into leaves of its own. The result includes the statistics of `context`. */
export function scanIntoResult(
  { consumers, metric, claim }: IndexPlan,
  scans: readonly GroupScan[],
  classes: readonly StreamId[],
  context: ScanContext,
): Promise<IndexResult> {
  return MemoryHolder.redeem(claim).use(async (memory) => {
    const { stats } = context;
    const leaves = metric
      ? createLeafRuns(metric.plan, createBudget(metric.maxMemoryBytes, memory))
      : [];
    const evaluator = new GroupEvaluator(consumers, leaves, context);
    const { open } = await scanWholeRuns(scans, classes, evaluator, memory);
    evaluator.finish();
    const partials = metric ? packResult(metric.plan, leaves, stats).partials : [];
    return { partials, stats, open, valueCounts: leaves[0]?.valueCounts?.pack() };
  });
}

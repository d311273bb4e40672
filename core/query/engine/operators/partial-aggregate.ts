/** Partial aggregation of blocks of text, and the merge of its results. */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { addStats, type ScanStats } from "../../../model/stats.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import type { MetricFragment, MetricScan } from "../plan/physical.ts";
import type { Budget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import { SamplePipeline } from "./pipeline.ts";
import { LeafRun } from "./range/leaf.ts";
import type { PackedSeries } from "./range/packed-series.ts";

/** The state of a scan's leaves, by their index in the plan, as plain data. */
export interface MetricResult {
  readonly partials: readonly (readonly [leaf: number, series: PackedSeries])[];
  readonly stats: ScanStats;
}

/** The blocks may come in any order, but must hold each entry once. */
export async function aggregateBlocks(
  blocks: AsyncIterable<StreamBlock> | Iterable<StreamBlock>,
  plan: MetricScan,
  budget: Budget,
  context: ScanContext,
): Promise<MetricResult> {
  const pacer = new Pacer(context.clock, context.signal);
  const all = openLeaves(plan, budget);
  const consumers = plan.consumers.map((consumer) => {
    const { aggregation, output, metadataNames, usedFields, from, through } = consumer;
    const leaves = consumer.leaves.map((leaf) => all[leaf]!);
    const pipeline = new SamplePipeline(aggregation, context, {
      output,
      metadataNames,
      usedFields,
      counts: (block, row) => leaves.some((leaf) => leaf.isInWindow(block, row)),
    });
    return { pipeline, leaves, from, through };
  });
  for await (const input of blocks) {
    for (const { pipeline, leaves, from, through } of consumers) {
      const rows = rowsWithin(input.block, from, through);
      if (rows.first === rows.end) continue;
      for (const samples of await pipeline.runBatches(input, rows)) {
        context.stats.postFilterLines += samples.count;
        for (const leaf of leaves) leaf.addSamples(input.stream, input.block, samples);
      }
      await pacer.step();
    }
  }
  return packResult(plan, all, context.stats);
}

export function openLeaves({ leaves, steps }: Omit<MetricFragment, "scan">, budget: Budget) {
  return leaves.map((leaf) => new LeafRun(leaf, steps, (bytes) => budget.hold(bytes)));
}

export function packResult(
  { consumers }: MetricScan,
  leaves: readonly LeafRun[],
  stats: ScanStats,
): MetricResult {
  const used = consumers.flatMap((consumer) => consumer.leaves);
  return { partials: used.map((leaf) => [leaf, leaves[leaf]!.pack()]), stats };
}

/** Floating-point sums depend on the order of these calls, so callers keep a fixed one. */
export async function mergeResult(
  result: MetricResult,
  leaves: readonly LeafRun[],
  { stats, clock, signal }: ScanContext,
): Promise<void> {
  const pacer = new Pacer(clock, signal);
  addStats(stats, result.stats);
  for (const [leaf, series] of result.partials) await leaves[leaf]!.merge(series, pacer);
  await pacer.step();
}

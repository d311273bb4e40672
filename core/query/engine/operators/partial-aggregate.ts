/**
 * Lets worker threads and ingesters each aggregate part of a metric query's data, and merges their
 * partial results.
 *
 * Only the range aggregations, which are the leaves of the query's expression tree, are computed in
 * parts. For example, `sum(rate({app="a"}[5m])) / sum(rate({app="b"}[5m]))` has two leaves: the two
 * `rate` calls.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { addStats, type ScanStats } from "../../../model/stats.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import type { MetricFragment, MetricScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import { SamplePipeline } from "./pipeline.ts";
import { LeafRun } from "./range/leaf.ts";
import type { PackedSeries } from "./range/packed-series.ts";
import { BlockPipeline } from "./text/block-pipeline.ts";

/**
 * A serializable partial result: the accumulated state of each leaf, with the leaf's index in the
 * plan.
 */
export interface PartialResult {
  readonly partials: readonly (readonly [leaf: number, series: PackedSeries])[];
  readonly stats: ScanStats;
}

/**
 * Aggregates blocks into a partial result. The blocks may come in any order, but must already be
 * deduplicated.
 */
export async function aggregateBlocks(
  blocks: AsyncIterable<StreamBlock> | Iterable<StreamBlock>,
  plan: MetricScan,
  budget: MemoryReservation,
  context: ScanContext,
): Promise<PartialResult> {
  const pacer = new Pacer(context.clock, context.signal);
  const allLeaves = createLeafRuns(plan, budget);
  const consumers = plan.consumers.map((consumer) => {
    const { aggregation, output, metadataNames, usedFields, from, through } = consumer;
    const leaves = consumer.leaves.map((leaf) => allLeaves[leaf]!);
    const columns = new BlockPipeline(consumer, context);
    const pipeline = new SamplePipeline(aggregation, context, {
      output,
      metadataNames,
      usedFields,
      precompute: (stream, block, rows) => columns.run(stream, block, rows),
      isInWindow: (block, row) => leaves.some((leaf) => leaf.isInWindow(block, row)),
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
  return packResult(plan, allLeaves, context.stats);
}

/** Creates the empty aggregation state of each leaf, and charges its growth to the budget. */
export function createLeafRuns(
  { leaves, steps }: Omit<MetricFragment, "scan">,
  budget: MemoryReservation,
) {
  return leaves.map((leaf) => new LeafRun(leaf, steps, (bytes) => budget.reserve(bytes)));
}

/** Serializes the state of the leaves that this scan feeds. */
export function packResult(
  { consumers }: MetricScan,
  leaves: readonly LeafRun[],
  stats: ScanStats,
): PartialResult {
  const used = consumers.flatMap((consumer) => consumer.leaves);
  return { partials: used.map((leaf) => [leaf, leaves[leaf]!.pack()]), stats };
}

/**
 * Merges a partial result into `leaves`. Callers must merge in a fixed order to keep floating-point
 * sums deterministic.
 */
export async function mergeResult(
  result: PartialResult,
  leaves: readonly LeafRun[],
  { stats, clock, signal }: ScanContext,
): Promise<void> {
  const pacer = new Pacer(clock, signal);
  addStats(stats, result.stats);
  for (const [leaf, series] of result.partials) await leaves[leaf]!.merge(series, pacer);
  await pacer.step();
}

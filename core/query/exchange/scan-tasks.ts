/** The worker's side of a scan: decodes the spans of a task and runs its pipelines. */
import { rowsWithin } from "../../chunk/merge.ts";
import { copyRows } from "../../chunk/sort.ts";
import { MemoryShare } from "../../concurrency/memory-pool.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import { newScanStats } from "../../model/stats.ts";
import { readOrWarn } from "../../store/open-span.ts";
import { aggregateBlocks, type MetricResult } from "../operators/partial-aggregate.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { Budget } from "../runtime/budget.ts";
import { BlockDecoder } from "../scan/block-decoder.ts";
import { readInOrder } from "../scan/ordered-scan.ts";
import { listSpans } from "../scan/scan-order.ts";
import { type TaskTools, taskSpans } from "./task-spans.ts";
import type { FilterResult, FilterTask, MetricTask } from "./tasks.ts";

/** After a task that held this much, its garbage is worth collecting. */
const COLLECT_BYTES = 16 << 20;

export async function runMetricTask(
  { plan, streams, memoryBytesMax, claim }: MetricTask,
  tools: TaskTools,
  signal: AbortSignal,
): Promise<MetricResult> {
  const stats = newScanStats();
  const context = { search: tools.search, clock: tools.clock, stats, signal };
  const window = {
    from: plan.scan.from,
    through: plan.scan.through,
    direction: "forward",
  } as const;
  const decoder = new BlockDecoder(tools, plan.literals);
  const spans = taskSpans(streams, { ...window, stats }, tools, decoder);
  async function* blocks(): AsyncGenerator<StreamBlock> {
    for await (const next of readInOrder(listSpans([spans]), window, context)) {
      yield next;
      decoder.release(next.block);
    }
  }
  const share = claim && new MemoryShare(claim);
  try {
    return await aggregateBlocks(blocks(), plan, new Budget(memoryBytesMax, share), context);
  } finally {
    share?.close();
    if (share !== undefined && share.most >= COLLECT_BYTES) tools.collect?.();
  }
}

export async function runFilterTask(
  { log, literals, from, through, streams }: FilterTask,
  tools: TaskTools,
  signal: AbortSignal,
): Promise<FilterResult> {
  const stats = newScanStats();
  const pacer = new Pacer(tools.clock, signal);
  const pipeline = new LinePipeline(log, { search: tools.search, clock: tools.clock, signal });
  const decoder = new BlockDecoder(tools, literals);
  const blocks: Block[][] = [];
  let rows = 0;
  for (const { stream, spans } of taskSpans(streams, { from, through, stats }, tools, decoder)) {
    const matches: Block[] = [];
    blocks.push(matches);
    for (const handle of (await spans[0]?.open()) ?? []) {
      if (handle.rows === 0 || handle.maxTime < from || handle.minTime >= through) continue;
      await pacer.step();
      const block = await readOrWarn(handle, stats);
      rows += handle.rows;
      if (block === undefined || block.rows === 0) continue;
      const passed = await pipeline.run({ stream, block }, rowsWithin(block, from, through));
      if (passed.count > 0) matches.push(copyRows(block, passed.rows));
      decoder.release(block);
    }
  }
  return { blocks, rows, stats };
}

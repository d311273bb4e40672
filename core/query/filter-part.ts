/** Reads a span for a log query, and copies the rows that its stages leave. */

import { rowsWithin } from "../chunk/merge.ts";
import { copyRows } from "../chunk/sort.ts";
import { Pacer } from "../concurrency/pacer.ts";
import { needlesOf } from "../logql/stages/needles.ts";
import { compilePipeline, type Pipeline } from "../logql/stages/pipeline.ts";
import type { Block } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import { addWarning, newScanStats, type ScanStats } from "../model/stats.ts";
import { SINGLE_TENANT } from "../model/tenant.ts";
import { type PartTools, partSource } from "./exchange/part-source.ts";
import type { FilterResult, FilterTask } from "./exchange/tasks.ts";
import { Stretches } from "./operators/pipeline.ts";
import { BlockTexts } from "./scan/block-decoder.ts";

export async function doFilterPart(
  { log, from, through, streams }: FilterTask,
  { codecs, search, clock }: PartTools,
  signal: AbortSignal,
): Promise<FilterResult> {
  const stats = newScanStats();
  const pacer = new Pacer(clock, signal);
  const stretches = new Stretches({ clock, pacer });
  /** Made for the first block that has what is looked for: of most spans none has. */
  let pipeline: Pipeline | undefined;
  const texts = new BlockTexts({ codecs, search }, needlesOf(log.stages));
  const source = partSource(streams, { codecs, search }, texts);
  const select = { tenant: SINGLE_TENANT, matchers: [], from, through, stats, signal };
  const blocks: Block[] = [];
  let rows = 0;
  for (const { stream, spans } of await source.streams(select)) {
    for (const handle of (await Promise.all(spans.map((span) => span.open()))).flat()) {
      if (handle.rows === 0 || handle.maxTime < from || handle.minTime >= through) continue;
      await pacer.step();
      const block = await readable(() => handle.read(), stats);
      rows += handle.rows;
      if (block === undefined || block.rows === 0) continue;
      pipeline ??= compilePipeline(log, { search, now: () => clock.now() });
      const stages = pipeline.forStream(stream);
      const wanted = await stretches.survivors(stages, block, rowsWithin(block, from, through));
      if (wanted.count > 0) blocks.push(copyRows(block, wanted.rows));
      texts.release(block);
    }
  }
  return { blocks, rows, stats };
}

/** A damaged block costs its own lines, not the query: the answer names it. */
async function readable(
  read: () => Block | Promise<Block>,
  stats: ScanStats,
): Promise<Block | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    addWarning(stats, error.message);
    return undefined;
  }
}

/** Does a part of a metric query: its lines through the stages into range aggregations. */

import { MemoryShare } from "../concurrency/memory-pool.ts";
import { Pacer } from "../concurrency/pacer.ts";
import { newScanStats } from "../model/stats.ts";
import { SINGLE_TENANT } from "../model/tenant.ts";
import { collectPart } from "./collect.ts";
import { type PartTools, partSource } from "./exchange/part-source.ts";
import type { MetricResult, MetricTask } from "./exchange/tasks.ts";
import { needlesOfWork } from "./outline-need.ts";
import { Budget } from "./runtime/budget.ts";
import { BlockTexts } from "./scan/block-decoder.ts";
import { SourceScanner } from "./scan/ordered-scan.ts";
import type { Scanner } from "./scanner.ts";

/** After a part that held so much its garbage is worth collecting. */
const COLLECT_BYTES = 16 << 20;

export async function doMetricPart(
  { work, streams, memoryBytesMax, claim }: MetricTask,
  { codecs, search, clock, collect }: PartTools,
  signal: AbortSignal,
): Promise<MetricResult> {
  const stats = newScanStats();
  const share = claim && new MemoryShare(claim);
  const budget = new Budget(memoryBytesMax, share);
  const texts = new BlockTexts({ codecs, search }, needlesOfWork(work));
  const blocks = new SourceScanner(SINGLE_TENANT, [partSource(streams, { codecs, search }, texts)]);
  const scanner: Scanner = {
    async *scan(request) {
      for await (const next of blocks.scan(request)) {
        yield next;
        texts.release(next.block);
      }
    },
  };
  const context = { scanner, search, clock, stats, signal };
  const pacer = new Pacer(clock, signal);
  try {
    const part = await collectPart(work, { context, pacer, hold: (bytes) => budget.hold(bytes) });
    return { part, stats };
  } finally {
    share?.close();
    if (share !== undefined && share.most >= COLLECT_BYTES) collect?.();
  }
}

/**
 * The ingester's side of aggregation pushdown: runs part of a querier's metric query over local
 * data and returns partial aggregates instead of lines. pushdown.ts is the querier's side.
 */

import { type MemoryReservation, unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { addStats, newScanStats, type ScanStats } from "../../../model/stats.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { StreamSpans, StreamWindow } from "../../../ports/log-source.ts";
import type { TaskWorkers } from "../exchange/tasks.ts";
import { createLeafRuns, packResult } from "../operators/partial-aggregate.ts";
import { encodeMessage, MAX_PARTIAL_RESULT_BYTES } from "../plan/message.ts";
import type { MetricScan } from "../plan/physical.ts";
import { createBudget } from "../runtime/budget.ts";
import type { QueryMemory } from "../runtime/query-memory.ts";
import { byLow, clipSpan } from "../spans/scan-order.ts";
import type { SpansInOrder } from "../spans/scan-ranges.ts";
import { aggregateSpans } from "./aggregate-scan.ts";
import type { PartialResultCache } from "./partial-results.ts";

export interface PushdownOptions {
  readonly getStream: (window: StreamWindow) => StreamSpans;
  /** The statistics to which stored spans add. They become part of the result. */
  readonly stats?: ScanStats;
  readonly workers: TaskWorkers;
  /** The memory pool of all queries in this process. */
  readonly memory?: QueryMemory | undefined;
  /** The limit per query; 0 is no limit. */
  readonly maxMemoryBytes: number;
  readonly cache?: PartialResultCache | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const WINDOWS_PER_STEP = 64;

/**
 * Runs a plan over the windows (time ranges of streams), and returns the encoded partial result.
 */
export async function aggregateWindows(
  plan: MetricScan,
  windows: readonly StreamWindow[],
  options: PushdownOptions,
): Promise<Uint8Array> {
  const { workers, cache, clock } = options;
  const maxMemoryBytes = Math.min(options.maxMemoryBytes || Infinity, MAX_PARTIAL_RESULT_BYTES);
  const pacer = new Pacer(clock, options.signal);
  // Windows do not overlap, so each can be scanned as a separate stream.
  const streams: SpansInOrder[] = [];
  for (const window of windows) {
    const { minTime: low, maxTime: high } = window;
    const { stream, spans } = options.getStream(window);
    const clippedSpans = spans.flatMap((span, age) => {
      const chunk = span.kind === "stored" ? span.located : undefined;
      const { minTime, maxTime } = chunk ?? span;
      return clipSpan({ span, age, low: minTime, high: maxTime, chunk }, { low, high });
    });
    streams.push({ stream, spans: clippedSpans.sort(byLow) });
    if (streams.length % WINDOWS_PER_STEP === 0) await pacer.step();
  }
  const aggregate = async (memory: MemoryReservation) => {
    // The scan must see the spans' warnings, or it would cache an incomplete result.
    const stats = { ...newScanStats(), warnings: options.stats?.warnings ?? [] };
    const controller = new AbortController();
    const signal = deriveSignal(options.signal, controller.signal);
    const leaves = createLeafRuns(plan, createBudget(maxMemoryBytes, memory));
    const context = { stats, signal, clock, memory };
    try {
      const scanOptions = { workers, maxMemoryBytes, cache };
      await aggregateSpans(streams, plan, leaves, context, scanOptions);
    } finally {
      controller.abort();
    }
    if (options.stats !== undefined) addStats(stats, options.stats);
    return encodeMessage(packResult(plan, leaves, stats));
  };
  return await (options.memory?.runPart(aggregate, options.signal) ?? aggregate(unlimitedMemory()));
}

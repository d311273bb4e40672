/** The other side of delegate.ts: what the lines of this process come to, in the times that are left to it. */
import { decodePlain, encodePlain } from "../../bytes/plain-data.ts";
import type { MemoryShare } from "../../concurrency/memory-pool.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { newScanStats } from "../../model/stats.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import { partOf } from "../collect.ts";
import type { MetricWork } from "../metric-work.ts";
import { LeafRun } from "../operators/range/leaf.ts";
import { Budget } from "../runtime/budget.ts";
import type { QueryMemory } from "../runtime/query-memory.ts";
import { byLow, cutTo } from "../scan/scan-order.ts";
import { gatherSpans } from "../split-metric-query.ts";
import type { SpansInOrder } from "./partition.ts";
import type { MetricResult, PartWorkers } from "./tasks.ts";

/** A result is sent and received as a whole. Who would collect more leaves that to the querier. */
const RESULT_BYTES_MAX = 64 << 20;

export interface CollectingParts {
  /** Windows name them by their places. */
  readonly streams: readonly StreamSpans[];
  readonly workers: PartWorkers;
  /** What all queries of this process may hold together. */
  readonly memory?: QueryMemory | undefined;
  /** What one may hold; 0 is no limit. */
  readonly memoryBytesMax: number;
  readonly search: ByteSearch;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Work and result are encoded. */
export async function collectWindows(
  encoded: Uint8Array,
  windows: readonly StreamWindow[],
  parts: CollectingParts,
): Promise<Uint8Array> {
  const { workers, search, clock } = parts;
  const work = decodePlain(encoded) as MetricWork;
  const memoryBytesMax = Math.min(parts.memoryBytesMax || Infinity, RESULT_BYTES_MAX);
  const streams = await spansIn(windows, parts);
  const collect = async (memory?: MemoryShare) => {
    const [stats, ended] = [newScanStats(), new AbortController()];
    const signal = AbortSignal.any([parts.signal, ended.signal]);
    const [budget, pacer] = [new Budget(memoryBytesMax, memory), new Pacer(clock, signal)];
    const leaves = work.leaves.map(
      (leaf) => new LeafRun(leaf, work.steps, (bytes) => budget.hold(bytes)),
    );
    const context = { stats, signal, search, clock, ...(memory && { memory }) };
    try {
      for await (const collected of gatherSpans(streams, {
        work,
        leaves,
        context,
        workers,
        memoryBytesMax,
      }))
        for (const [leaf, part] of collected) await leaves[leaf]!.join(part, pacer);
    } finally {
      ended.abort();
    }
    return encodePlain({ part: partOf(work.scan, leaves), stats } satisfies MetricResult);
  };
  return await (parts.memory?.run(collect, parts.signal) ?? collect());
}

/** Each window by itself: they have no line in common. */
async function spansIn(
  windows: readonly StreamWindow[],
  { streams, clock, signal }: CollectingParts,
): Promise<SpansInOrder[]> {
  const pacer = new Pacer(clock, signal);
  const all: SpansInOrder[] = [];
  for (const { stream: place, minTime: low, maxTime: high } of windows) {
    const { stream, spans } = streams[place]!;
    const within = spans.flatMap((span, age) =>
      cutTo({ span, age, low: span.minTime, high: span.maxTime }, { low, high }),
    );
    all.push({ stream, spans: within.sort(byLow) });
    await pacer.step();
  }
  return all;
}

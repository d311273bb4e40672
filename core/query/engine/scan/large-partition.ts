import { newScanStats } from "../../../model/stats.ts";
import { deriveStoredSpan, isFilling, type Span } from "../../../ports/log-source.ts";
import type { Partition } from "../exchange/partition.ts";
import { aggregateBlocks, type PartialResult } from "../operators/partial-aggregate.ts";
import type { MetricScan } from "../plan/physical.ts";
import { createBudget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import { readInOrder } from "../spans/ordered-scan.ts";
import { clipBlock, type OrderedSpan } from "../spans/scan-order.ts";
import { clipToRange } from "../spans/scan-ranges.ts";

/** Runs on the calling thread, and returns what a worker would return for the partition. */
export async function aggregateLargePartition(
  { ranges }: Partition,
  plan: MetricScan,
  maxMemoryBytes: number,
  queryContext: ScanContext,
): Promise<PartialResult> {
  const inputs = ranges.flatMap((range) =>
    range.spans
      .flatMap((ordered) => clipToRange(ordered, range))
      .map((ordered) => ({ stream: range.stream, span: toClippedSpan(ordered), age: ordered.age })),
  );
  const context = { ...queryContext, stats: newScanStats() };
  const { from, through } = plan.scan;
  const blocks = readInOrder(
    inputs,
    { from, through, direction: "forward", byStream: true },
    context,
  );
  // The partial result has its own reservation, because it is dropped once it has been merged.
  return await createBudget(maxMemoryBytes, context.memory).use((budget) =>
    aggregateBlocks(blocks, plan, budget, context),
  );
}

/** Returns a span that has only the rows from `low` through `high`. */
function toClippedSpan({ span, low, high }: OrderedSpan): Span {
  const bounds = { minTime: low, maxTime: high };
  const open = async () => (await span.open()).flatMap((handle) => clipBlock(handle, bounds));
  if (span.kind === "stored") return deriveStoredSpan(span, { ...bounds, open });
  return { kind: "memory", ...bounds, bytes: span.bytes, isFilling: isFilling(span), open };
}

/** Builds query responses, which combine a result with execution statistics and warnings. */

import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats, type ScanStats } from "../../model/stats.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Direction, LinesOutput, QueryOutput } from "../../ports/query-service.ts";
import { groupLines } from "./lines/group-by-stream.ts";
import { collectLines } from "./lines/ordered-rows.ts";

/**
 * Times `run`, and returns its result with the statistics and warnings that it recorded in `scan`.
 */
export async function runWithStats(
  clock: Clock,
  run: (stats: ScanStats) => Promise<QueryResult>,
  scan = newScanStats(),
): Promise<QueryOutput> {
  const started = clock.ticksMs();
  const result = await run(scan);
  const execMs = clock.ticksMs() - started;
  const stats = { scan, execMs, queueMs: 0, subqueries: 0, splits: 0, shards: 0 };
  return { result, stats, warnings: scan.warnings };
}

/** Reads all lines into one page. */
export async function collectPage(
  clock: Clock,
  lines: LinesOutput,
  budget?: MemoryReservation,
): Promise<QueryOutput> {
  const collect = async () =>
    ({ kind: "streams", streams: groupLines(await collectLines(lines.batches, budget)) }) as const;
  const response = await runWithStats(clock, collect, lines.scan);
  const cursor = lines.cursor();
  return cursor === undefined ? response : { ...response, cursor };
}

/**
 * Collects matches and their context lines into one response. The query's limit counts only
 * matches, so `budget` bounds the memory.
 */
export function collectWithContext(
  clock: Clock,
  lines: LinesOutput,
  direction: Direction,
  budget: MemoryReservation,
): Promise<QueryOutput> {
  const sign = direction === "forward" ? 1 : -1;
  const collect = async (): Promise<QueryResult> => {
    const all = await collectLines(lines.batches, budget);
    // Sort by time: context groups arrive unordered, and groups from different streams may share
    // output labels.
    all.sort((a, b) => sign * Number(a.time - b.time));
    return { kind: "streams", streams: groupLines(all) };
  };
  return runWithStats(clock, collect, lines.scan);
}

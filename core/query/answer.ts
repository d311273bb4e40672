/** Wraps results with their statistics. */
import type { QueryResult } from "../model/result.ts";
import { newScanStats, type ScanStats } from "../model/stats.ts";
import type { Clock } from "../ports/clock.ts";
import type { LinesAnswer, QueryAnswer } from "../ports/query-service.ts";
import { groupLines } from "./operators/group-by-stream.ts";
import { collectLines } from "./operators/ordered-rows.ts";

export async function answerOf(
  clock: Clock,
  run: (stats: ScanStats) => Promise<QueryResult>,
  scan = newScanStats(),
): Promise<QueryAnswer> {
  const started = clock.ticksMs();
  const result = await run(scan);
  const execMs = clock.ticksMs() - started;
  const stats = { scan, execMs, queueMs: 0, subqueries: 0, splits: 0, shards: 0 };
  return { result, stats, warnings: scan.warnings };
}

/** Reads all lines into one page. */
export async function collectPage(clock: Clock, lines: LinesAnswer): Promise<QueryAnswer> {
  const collect = async () =>
    ({ kind: "streams", streams: groupLines(await collectLines(lines.batches)) }) as const;
  const answer = await answerOf(clock, collect, lines.scan);
  const cursor = lines.cursor();
  return cursor === undefined ? answer : { ...answer, cursor };
}

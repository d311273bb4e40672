/**
 * Runs a log query over local files. It bypasses the Querier class, whose modules take longer to
 * load than most searches take to run.
 */
import type { LogExpr } from "../../logql/syntax/ast.ts";
import type { ContextSize } from "../../ports/query-service.ts";
import type { FileStream } from "./files/file-reader.ts";
import { readsRecords } from "./files/record-selector.ts";
import { LogQuery } from "./lines/log-query.ts";
import { checkContextSize } from "./lines/match-context.ts";
import { collectLines, type OrderedLine } from "./lines/ordered-rows.ts";
import type { QueryParams } from "./plan/params.ts";
import { logPlan } from "./plan/plan.ts";
import type { ScanContext } from "./runtime/context.ts";
import { createFileScanner, type LineOptions } from "./scan/file-scanner.ts";

interface FileQuery extends LineOptions {
  readonly expr: LogExpr;
  /** The direction "forward" means file order. */
  readonly params: QueryParams;
  /**
   * If true, the limit selects the last lines instead of the first. They are still returned in file
   * order.
   */
  readonly isLast: boolean;
  /** The number of context lines to show before and after each match. */
  readonly around?: ContextSize | undefined;
}

/**
 * Returns the matching lines in batches. After all batches have been read, `hasMore` reports
 * whether the limit truncated the result.
 */
export function queryFiles(files: readonly FileStream[], query: FileQuery, context: ScanContext) {
  const { expr, params, around } = query;
  if (around !== undefined) checkContextSize(around, expr);
  // After a `sort`, the limit takes the first lines of that order.
  const isSorted = expr.stages.some(({ kind }) => kind === "sort");
  const isTail = query.isLast && Number.isFinite(params.limit) && !isSorted;
  const plan = logPlan(expr, isTail ? { ...params, direction: "backward" } : params);
  const run = new LogQuery(plan, params.limits, {
    ...context,
    scanner: createFileScanner(files, { ...query, hasRecordLabel: readsRecords(expr) }),
  });
  const batches = around === undefined ? run.lines() : run.withContext(around);
  return { batches: isTail ? reverseLines(batches) : batches, hasMore: () => run.hasMore };
}

async function* reverseLines(batches: AsyncIterable<readonly OrderedLine[]>) {
  yield (await collectLines(batches)).reverse();
}

/** The answer of a log query over files: lines from top to bottom, of several files in one run. */

import { isBeyond } from "../../logql/stages/reorder.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import type { Around } from "../../ports/query-service.ts";
import { checkAround } from "../operators/context-of-matches.ts";
import { LogQuery } from "../operators/log-query.ts";
import type { QueryParams } from "../plan/params.ts";
import { logPlan } from "../plan/plan.ts";
import type { QueryContext, ScanContext } from "../runtime/context.ts";
import { fileContext, firstMatches, lastMatches } from "./file-context.ts";
import { type FileStream, fileLines } from "./file-lines.ts";
import type { FileLine } from "./file-order.ts";
import { fileScanner, filesFor } from "./file-parts.ts";

export interface FileQuery {
  readonly expr: LogExpr;
  /** Forward is the order of the files. */
  readonly params: QueryParams;
  /** Of a limited number of lines the last are wanted, in the order of the files all the same. */
  readonly isLast: boolean;
  readonly around?: Around | undefined;
  readonly numbered: boolean;
  /** Whether statistics are to count all lines that were searched. */
  readonly isMeasured: boolean;
  /** Neither query nor output uses the labels of single lines, such as the level. */
  readonly skipsLineLabels?: boolean;
}

export interface FileAnswer {
  readonly batches: AsyncIterable<readonly FileLine[]>;
  /** Known when the batches have been read: whether the limit left lines out. */
  hasMore(): boolean;
}

export function queryFiles(
  all: readonly FileStream[],
  query: FileQuery,
  context: ScanContext,
): FileAnswer {
  const files = filesFor(all, query.expr.matchers);
  const own = { ...context, scanner: fileScanner(files) };
  return query.around === undefined
    ? plainLines(files, query, own)
    : withNeighbours(files, { ...query, around: query.around }, own);
}

function plainLines(
  files: readonly FileStream[],
  { expr, params, isLast, numbered, isMeasured, skipsLineLabels = false }: FileQuery,
  context: QueryContext,
): FileAnswer {
  // Where lines are sorted, the first of that order are meant.
  const isTurned = isLast && Number.isFinite(params.limit) && !expr.stages.some(isSort);
  const direction = isTurned ? "backward" : params.direction;
  const read = fileLines(files, {
    log: expr,
    search: context.search,
    numbered,
    isMeasured,
    skipsLineLabels,
  });
  const run = new LogQuery(logPlan(expr, { ...params, direction }), params.limits, context, {
    read,
  });
  const batches = run.lines() as AsyncGenerator<readonly FileLine[]>;
  return {
    batches: isTurned ? turned(batches) : batches,
    hasMore: () => run.rest !== undefined,
  };
}

function isSort(stage: LogExpr["stages"][number]): boolean {
  return isBeyond(stage) && stage.kind === "sort";
}

async function* turned(
  batches: AsyncIterable<readonly FileLine[]>,
): AsyncGenerator<readonly FileLine[]> {
  const lines: FileLine[] = [];
  for await (const batch of batches) lines.push(...batch);
  yield lines.reverse();
}

function withNeighbours(
  files: readonly FileStream[],
  { expr, params, isLast, numbered, around }: FileQuery & { readonly around: Around },
  context: QueryContext,
): FileAnswer {
  checkAround(around, expr);
  const { start: from, end: through, limit, direction } = params;
  const groups = fileContext(files, {
    log: expr,
    around,
    context,
    from,
    through,
    numbered,
  });
  let isCut = false;
  async function* cut(): AsyncGenerator<readonly FileLine[]> {
    const last = await lastMatches(groups, { limit, before: around.before });
    isCut = last.isCut;
    yield direction === "forward" ? last.lines : last.lines.toReversed();
  }
  const isWhole = direction === "forward" && !Number.isFinite(limit);
  const batches = isWhole
    ? groups
    : isLast || direction === "backward"
      ? cut()
      : firstMatches(groups, { limit, after: around.after });
  return { batches, hasMore: () => isCut };
}

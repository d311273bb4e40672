/**
 * Runs a LogQL query on log files or piped input that have already been opened, and returns the
 * same kind of response as a query on a server or bucket, so that all three are printed alike.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { unlimitedMemory } from "../../../core/lib/concurrency/memory-budget.ts";
import type { LogExpr } from "../../../core/logql/syntax/ast.ts";
import { parseLogQuery, parseQuery } from "../../../core/logql/syntax/parse.ts";
import { newScanStats } from "../../../core/model/stats.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { queryFiles } from "../../../core/query/engine/file-query.ts";
import type { FileStream } from "../../../core/query/engine/files/file-reader.ts";
import type { OrderedLine } from "../../../core/query/engine/lines/ordered-rows.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import type { QueryResponse, UserQuery } from "../user-query.ts";
import { ALL_TIME, createDiagnostics } from "../user-query.ts";
import { type FileQueryOptions, type InputFiles, selectWorker } from "./input-files.ts";

/**
 * Runs any query on opened files. The code for metric queries and --explain is loaded only when
 * needed.
 */
export async function queryInputFiles(
  userQuery: UserQuery,
  files: InputFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const expr = parseQuery(userQuery.text);
  if (expr.kind === "log" && userQuery.explain === undefined)
    return queryFileLines(expr, userQuery, await orderInputs(files, userQuery, options), options);
  const { explainFileQuery, queryFileMetrics } = await import("./file-metrics.ts");
  if (userQuery.explain !== undefined)
    return await explainFileQuery(expr, userQuery, files, options);
  return await queryFileMetrics(expr, userQuery, files, options);
}

/** A search of one file keeps the order of its lines, as grep does, unless it asks for an order. */
async function orderInputs(
  { inputs }: InputFiles,
  { isLast, limit, around }: UserQuery,
  { ignoresOrder, createProgress, onNote, onDisorder = onNote, colourAwareQuery }: FileQueryOptions,
): Promise<readonly FileStream[]> {
  const isMerge = inputs.length > 1;
  const isLikeGrep = !isMerge && isLast && !Number.isFinite(limit) && around === undefined;
  if (ignoresOrder || isLikeGrep) return inputs;
  const streams: FileStream[] = [];
  for (const input of inputs) {
    const { stream, isAny, isMultiline, bytes, name } = input;
    streams.push({
      stream,
      isAny,
      isMultiline,
      bytes,
      // A search for plain text, which alone has a second query, finds every line, as grep does.
      omitsHeader: isMerge && colourAwareQuery === undefined,
      first: isMerge ? await input.findStart() : input.first,
      open: () => input.openInTimeOrder({ createProgress }),
      done: (reader) => input.done(reader),
      onDisorder: () =>
        onDisorder(`${name} is not in order of time, so neither are the merged lines`),
    });
  }
  return streams;
}

/**
 * Runs a log query on the files. With a limit, `userQuery.isLast` selects the last matches instead
 * of the first.
 */
export function queryFileLines(
  expr: LogExpr,
  userQuery: UserQuery,
  inputs: readonly FileStream[],
  {
    numbered,
    isMeasured = false,
    skipsLineLabels = false,
    colourAwareQuery,
    onNote,
  }: FileQueryOptions,
): Extract<QueryResponse, { kind: "lines" }> {
  const {
    start = ALL_TIME.start,
    end = ALL_TIME.end,
    limit,
    direction,
    interval,
    around,
  } = userQuery;
  const clock = systemClock;
  const scan = newScanStats();
  const startMs = clock.ticksMs();
  const limits = COMMAND_LIMITS.forTenant(SINGLE_TENANT);
  const params = {
    start,
    end,
    interval,
    limit,
    direction,
    limits,
    // Log queries ignore the step.
    step: 1_000_000n,
    instant: false,
  };
  const isLast = userQuery.isLast === true;
  const getColourAwareQuery =
    colourAwareQuery === undefined ? undefined : () => parseLogQuery(colourAwareQuery);
  const query = {
    expr,
    params,
    isLast,
    around,
    numbered,
    isMeasured,
    skipsLineLabels,
    getColourAwareQuery,
    selectWorker,
  };
  const { batches, hasMore } = queryFiles(inputs, query, {
    clock,
    stats: scan,
    memory: unlimitedMemory(),
  });
  const stats = () => ({ scan, execMs: clock.ticksMs() - startMs, ...NO_QUEUE });
  return {
    kind: "lines",
    lines: toOutputEntries(batches, () => {
      if (!hasMore()) return;
      const which = isLast || direction === "backward" ? "last" : "first";
      onNote(`these are the ${which} ${limit} lines, and there are more: --limit 0 for all`);
    }),
    diagnostics: createDiagnostics(scan.warnings, stats),
  };
}

/** Statistics of distributed execution, which are always zero for local files. */
const NO_QUEUE = { queueMs: 0, subqueries: 0, splits: 0, shards: 0 };

async function* toOutputEntries(
  batches: AsyncIterable<readonly OrderedLine[]>,
  onEnd: () => void,
): AsyncGenerator<readonly OutputEntry[]> {
  for await (const batch of batches) {
    yield batch.map(({ stream: _, labels, ...entry }) => ({ ...entry, labels: labels.labels }));
  }
  onEnd();
}

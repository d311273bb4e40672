/** Answers queries about logs that lie in files or come through a pipe. */

import { bunSearch } from "../../adapters/bun/byte-search.ts";
import { systemClock } from "../../adapters/bun/clock.ts";
import type { LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { newScanStats } from "../../core/model/stats.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { FileLine } from "../../core/query/files/file-query.ts";
import { queryFiles } from "../../core/query/files/file-query.ts";
import type { FileStream } from "../../core/query/files/file-reader.ts";
import type { OutputEntry } from "../common/output.ts";
import { COMMAND_LIMITS } from "../wire/query/command-limits.ts";
import type { FileQueryOptions, PlainFiles } from "./plain-files.ts";
import type { PlainText } from "./plain-text.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";
import { diagnosticsOf, EVER } from "./user-query.ts";

export async function queryPlainFiles(
  userQuery: UserQuery,
  files: PlainFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const expr = parseQuery(userQuery.text);
  if (expr.kind === "log" && userQuery.explain === undefined)
    return linesOf(expr, userQuery, files.texts, options);
  const { explain, numbersOf } = await import("./file-metrics.ts");
  return await (userQuery.explain === undefined ? numbersOf : explain)(
    expr,
    userQuery,
    files,
    options,
  );
}

/** Lines in the order of the files; of a limited number the last ones, unless somebody asked for the first. */
export function linesOf(
  expr: LogExpr,
  userQuery: UserQuery,
  texts: readonly FileStream[],
  { numbered, isMeasured = false, skipsLineLabels = false, onRemark }: FileQueryOptions,
): Extract<QueryResponse, { kind: "lines" }> {
  const { start = EVER.start, end = EVER.end, limit, direction, interval, around } = userQuery;
  const search = bunSearch;
  const clock = systemClock;
  const scan = newScanStats();
  const began = clock.ticksMs();
  const limits = COMMAND_LIMITS.of(SINGLE_TENANT);
  const params = {
    start,
    end,
    interval,
    limit,
    direction,
    limits,
    step: 1_000_000n,
    instant: false,
  };
  const isLast = userQuery.isLast === true;
  const query = { expr, params, isLast, around, numbered, isMeasured, skipsLineLabels };
  const { batches, hasMore } = queryFiles(texts, query, { search, clock, stats: scan });
  const stats = () => ({ scan, execMs: clock.ticksMs() - began, ...NO_QUEUE });
  return {
    kind: "lines",
    lines: entriesOf(batches, () => {
      if (!hasMore()) return;
      const which = isLast || direction === "backward" ? "last" : "first";
      onRemark(`these are the ${which} ${limit} lines, and there are more: --limit 0 for all`);
    }),
    diagnostics: diagnosticsOf(scan.warnings, stats),
  };
}

const NO_QUEUE = { queueMs: 0, subqueries: 0, splits: 0, shards: 0 };

async function* entriesOf(
  batches: AsyncIterable<readonly FileLine[]>,
  atEnd: () => void,
): AsyncGenerator<readonly OutputEntry[]> {
  for await (const batch of batches) {
    yield batch.map(({ stream: _, labels, ...entry }) => ({ ...entry, labels: labels.labels }));
  }
  atEnd();
}

/** The last lines of the files, for questions about what a query did not find. */
export async function tailsOf(files: PlainFiles): Promise<PlainFiles> {
  const texts: PlainText[] = [];
  for (const text of files.texts) texts.push((await text.tail()) ?? text);
  return { ...files, texts };
}

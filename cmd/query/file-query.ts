/** Answers queries about logs that lie in files or come through a pipe. */
import { loadZone, UTC } from "../../core/golang/zone.ts";
import type { TimeSpan } from "../../core/logfile/time-span.ts";
import type { Expr, LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { newScanStats } from "../../core/model/stats.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { InstantRequest, RangeRequest } from "../../core/ports/query-service.ts";
import type { FileStream } from "../../core/query/files/file-lines.ts";
import type { FileLine } from "../../core/query/files/file-order.ts";
import { fileScanner } from "../../core/query/files/file-parts.ts";
import { queryFiles } from "../../core/query/files/file-query.ts";
import { FileSource } from "../../core/query/files/file-source.ts";
import { Querier } from "../../core/query/service.ts";
import type { OutputEntry } from "../common/output.ts";
import { COMMAND_LIMITS } from "../wire/query/command-limits.ts";
import { runtime } from "../wire/runtime.ts";
import { stepsOf } from "./file-steps.ts";
import { diagnosticsOf, EVER, NEVER } from "./in-process.ts";
import type { PlainFiles } from "./plain-files.ts";
import type { PlainText } from "./plain-text.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";

export interface FileQueryOptions {
  /** Steps of days and hours are those of this zone. */
  readonly zone: string;
  /** Whether lines are wanted with their numbers. */
  readonly numbered: boolean;
  /** Whether statistics are to count all lines that were searched. */
  readonly isMeasured?: boolean;
  /** Told of what is good to know about the answer. */
  readonly onRemark: (text: string) => void;
}

export async function queryPlainFiles(
  userQuery: UserQuery,
  files: PlainFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const expr = parseQuery(userQuery.text);
  if (userQuery.explain !== undefined) return await explain(expr, userQuery, files, options);
  return expr.kind === "log"
    ? linesOf(expr, userQuery, files.texts, options)
    : await numbersOf(expr, userQuery, files, options);
}

/** Lines in the order of the files; of a limited number the last ones, unless somebody asked for the first. */
export function linesOf(
  expr: LogExpr,
  userQuery: UserQuery,
  texts: readonly FileStream[],
  { numbered, isMeasured = false, onRemark }: FileQueryOptions,
): Extract<QueryResponse, { kind: "lines" }> {
  const { start = EVER.start, end = EVER.end, limit, direction, interval, around } = userQuery;
  const { search, clock } = runtime;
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
  const query = { expr, params, isLast, around, numbered, isMeasured };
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

async function numbersOf(
  expr: Expr,
  userQuery: UserQuery,
  files: PlainFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const times = { lines: 0, untimed: 0 };
  const querier = querierOf(files, (lines, untimed) => {
    times.lines += lines;
    times.untimed += untimed;
  });
  const request = await requestOf(expr, userQuery, files, options);
  const { result, stats, warnings } = await querier.prepare([SINGLE_TENANT], request).run(NEVER);
  if (result.kind === "streams") throw new Error("a metric query gave lines");
  if (times.untimed > 0) options.onRemark(untimedText(times));
  return { kind: "metric", result, diagnostics: diagnosticsOf(warnings, () => stats) };
}

export function untimedText({ lines, untimed }: { lines: number; untimed: number }): string {
  const cure = "--time-format says how times are written";
  return untimed === lines
    ? `none of ${lines} lines has a time that is known, the file's last change counts: ${cure}`
    : `${untimed} of ${lines} lines have no time that is known, that of the line before counts: ${cure}`;
}

async function explain(
  expr: Expr,
  userQuery: UserQuery,
  files: PlainFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const request = await requestOf(expr, userQuery, files, options);
  const analyze = userQuery.explain === "analyze";
  const explanation = await querierOf(files).explain([SINGLE_TENANT], request, {
    analyze,
    signal: NEVER,
  });
  return { kind: "explanation", explanation, diagnostics: { warnings: [], stats: () => [] } };
}

function querierOf(
  { texts }: PlainFiles,
  onUntimed: (lines: number, untimed: number) => void = () => {},
): Querier {
  const { workers } = runtime;
  const { maxQueryMemoryBytes: memoryBytesMax } = COMMAND_LIMITS.of(SINGLE_TENANT);
  return new Querier({
    sources: [new FileSource(texts)],
    limits: COMMAND_LIMITS,
    ...runtime,
    scanner: fileScanner(texts, { workers, memoryBytesMax, onUntimed }),
  });
}

/** With the times of the files where the user gave none. */
async function requestOf(
  expr: Expr,
  userQuery: UserQuery,
  { texts }: PlainFiles,
  { zone }: FileQueryOptions,
): Promise<RangeRequest | InstantRequest> {
  const { text: query, at, limit, interval } = userQuery;
  const isFromEnd = userQuery.isLast === true && Number.isFinite(limit);
  const direction = isFromEnd ? "backward" : userQuery.direction;
  if (expr.kind === "log") {
    const { start = EVER.start, end = EVER.end } = userQuery;
    // Lines have no steps: any will do.
    const stepMs = Math.max(1, Number((end - start) / 1_000_000n));
    return { kind: "range", query, start, end, stepMs, interval, limit, direction };
  }
  if (at !== undefined && userQuery.isAtEnd !== true)
    return { kind: "instant", query, time: at, limit: 0, direction };
  const { start: first, end: last } = userQuery;
  const isBounded = at === undefined && first !== undefined && last !== undefined;
  const spans: TimeSpan[] = isBounded ? [{ first, last }] : [];
  for (const each of texts) {
    await each.keep();
    if (!isBounded) spans.push(await each.span());
  }
  const span = joined(spans);
  if (at !== undefined) return { kind: "instant", query, time: span.last, limit: 0, direction };
  const { start, end, step } = stepsOf(expr, userQuery, { span, zone: loadZone(zone) ?? UTC });
  const stepMs = Math.max(1, Number(step / 1_000_000n));
  return { kind: "range", query, start, end, stepMs, interval: 0n, limit: 0, direction };
}

function joined(spans: readonly TimeSpan[]): TimeSpan {
  const now = runtime.clock.now();
  return {
    first: spans.reduce((min, { first }) => (first < min ? first : min), spans[0]?.first ?? now),
    last: spans.reduce((max, { last }) => (last > max ? last : max), spans[0]?.last ?? now),
  };
}

/** The last lines of the files, for questions about what a query did not find. */
export async function tailsOf(files: PlainFiles): Promise<PlainFiles> {
  const texts: PlainText[] = [];
  for (const text of files.texts) texts.push((await text.tail()) ?? text);
  return { ...files, texts };
}

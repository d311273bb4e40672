/** Metric queries and plans over files. They need the whole querier, which a search for lines does not load. */

import { loadZone, UTC } from "../../core/golang/zone.ts";
import type { TimeSpan } from "../../core/logfile/time-span.ts";
import type { Expr } from "../../core/logql/syntax/ast.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { InstantRequest, RangeRequest } from "../../core/ports/query-service.ts";
import { fileScanner } from "../../core/query/files/file-scanner.ts";
import { fileSource } from "../../core/query/files/file-source.ts";
import { Querier } from "../../core/query/service.ts";
import { COMMAND_LIMITS } from "../wire/query/command-limits.ts";
import { runtime } from "../wire/runtime.ts";
import { gapWarnings, stepsOf } from "./file-steps.ts";
import { NEVER } from "./in-process.ts";
import type { FileQueryOptions, PlainFiles } from "./plain-files.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";
import { diagnosticsOf, EVER } from "./user-query.ts";

export async function numbersOf(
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
  const { result, stats, warnings } = await querier
    .prepare([SINGLE_TENANT], request)
    .run(userQuery.signal ?? NEVER);
  if (result.kind === "streams") throw new Error("a metric query gave lines");
  if (times.untimed > 0) options.onRemark(untimedText(times));
  const gaps =
    request.kind === "range" && userQuery.step === undefined
      ? gapWarnings(expr, BigInt(request.stepMs) * 1_000_000n)
      : [];
  return {
    kind: "metric",
    result,
    diagnostics: diagnosticsOf([...warnings, ...gaps], () => stats),
  };
}

function untimedText({ lines, untimed }: { lines: number; untimed: number }): string {
  const cure = "--time-format says how times are written";
  return untimed === lines
    ? `none of ${lines} lines has a recognised timestamp, so the file's modification time is used: ${cure}`
    : `${untimed} of ${lines} lines have no recognised timestamp and use the previous line's: ${cure}`;
}

export async function explain(
  expr: Expr,
  userQuery: UserQuery,
  files: PlainFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const request = await requestOf(expr, userQuery, files, options);
  const analyze = userQuery.explain === "analyze";
  const explanation = await querierOf(files).explain([SINGLE_TENANT], request, {
    analyze,
    signal: userQuery.signal ?? NEVER,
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
    sources: [fileSource(texts)],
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

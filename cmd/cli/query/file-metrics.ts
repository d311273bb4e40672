/** Metric queries and plans over files. They need the whole querier, which a search for lines does not load. */

import type { TimeSpan } from "../../../core/analysis/logfile/time-span.ts";
import { loadZone, UTC } from "../../../core/lib/go/zone.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import type { InstantRequest, RangeRequest } from "../../../core/ports/query-service.ts";
import { fileScanner } from "../../../core/query/engine/files/file-scanner.ts";
import { fileSource } from "../../../core/query/engine/files/file-source.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import { runtime } from "../../platform/runtime.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import { chooseSteps, gapWarnings } from "./file-steps.ts";
import { NEVER_ABORTED } from "./in-process.ts";
import type { FileQueryOptions, InputFiles } from "./input-files.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";
import { ALL_TIME, createDiagnostics } from "./user-query.ts";

export async function queryFileMetrics(
  expr: Expr,
  userQuery: UserQuery,
  files: InputFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const times = { lines: 0, untimed: 0 };
  const querier = createFileQuerier(files, (lines, untimed) => {
    times.lines += lines;
    times.untimed += untimed;
  });
  const request = await buildRequest(expr, userQuery, files, options);
  const { result, stats, warnings } = await querier
    .prepare([SINGLE_TENANT], request)
    .run(userQuery.signal ?? NEVER_ABORTED);
  if (result.kind === "streams") throw new Error("a metric query gave lines");
  if (times.untimed > 0) options.onRemark(describeUntimedLines(times));
  const gaps =
    request.kind === "range" && userQuery.step === undefined
      ? gapWarnings(expr, BigInt(request.stepMs) * 1_000_000n)
      : [];
  return {
    kind: "metric",
    result,
    diagnostics: createDiagnostics([...warnings, ...gaps], () => stats),
  };
}

function describeUntimedLines({ lines, untimed }: { lines: number; untimed: number }): string {
  const hint = "--time-format says how times are written";
  return untimed === lines
    ? `none of ${lines} lines has a recognised timestamp, so the file's modification time is used: ${hint}`
    : `${untimed} of ${lines} lines have no recognised timestamp and use the previous line's: ${hint}`;
}

export async function explain(
  expr: Expr,
  userQuery: UserQuery,
  files: InputFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const request = await buildRequest(expr, userQuery, files, options);
  const analyze = userQuery.explain === "analyze";
  const explanation = await createFileQuerier(files).explain([SINGLE_TENANT], request, {
    analyze,
    signal: userQuery.signal ?? NEVER_ABORTED,
  });
  return { kind: "explanation", explanation, diagnostics: { warnings: [], stats: () => [] } };
}

function createFileQuerier(
  { inputs }: InputFiles,
  onUntimed: (lines: number, untimed: number) => void = () => {},
): Querier {
  const { workers } = runtime;
  const { maxQueryMemoryBytes: memoryBytesMax } = COMMAND_LIMITS.of(SINGLE_TENANT);
  return new Querier({
    sources: [fileSource(inputs)],
    limits: COMMAND_LIMITS,
    ...runtime,
    scanner: fileScanner(inputs, { workers, memoryBytesMax, onUntimed }),
  });
}

/** Uses the time span of the files where the user gave no bounds. */
async function buildRequest(
  expr: Expr,
  userQuery: UserQuery,
  { inputs }: InputFiles,
  { zone }: FileQueryOptions,
): Promise<RangeRequest | InstantRequest> {
  const { text: query, at, limit, interval } = userQuery;
  const isFromEnd = userQuery.isLast === true && Number.isFinite(limit);
  const direction = isFromEnd ? "backward" : userQuery.direction;
  if (expr.kind === "log") {
    const { start = ALL_TIME.start, end = ALL_TIME.end } = userQuery;
    // Log queries ignore the step.
    const stepMs = Math.max(1, Number((end - start) / 1_000_000n));
    return { kind: "range", query, start, end, stepMs, interval, limit, direction };
  }
  if (at !== undefined && userQuery.isAtEnd !== true)
    return { kind: "instant", query, time: at, limit: 0, direction };
  const { start: first, end: last } = userQuery;
  const isBounded = at === undefined && first !== undefined && last !== undefined;
  const spans: TimeSpan[] = isBounded ? [{ first, last }] : [];
  for (const file of inputs) {
    await file.keep();
    if (!isBounded) spans.push(await file.span());
  }
  const span = unionSpans(spans);
  if (at !== undefined) return { kind: "instant", query, time: span.last, limit: 0, direction };
  const { start, end, step } = chooseSteps(expr, userQuery, { span, zone: loadZone(zone) ?? UTC });
  const stepMs = Math.max(1, Number(step / 1_000_000n));
  return { kind: "range", query, start, end, stepMs, interval: 0n, limit: 0, direction };
}

function unionSpans(spans: readonly TimeSpan[]): TimeSpan {
  const now = runtime.clock.now();
  return {
    first: spans.reduce((min, { first }) => (first < min ? first : min), spans[0]?.first ?? now),
    last: spans.reduce((max, { last }) => (last > max ? last : max), spans[0]?.last ?? now),
  };
}

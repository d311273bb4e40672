/**
 * Runs metric queries and --explain on local files. This module is loaded on demand, because it
 * imports the full querier, which a simple line search does not need.
 */

import type { TimeSpan } from "../../../core/analysis/logfile/time-span.ts";
import { nsToSeconds } from "../../../core/lib/go/civil-time.ts";
import { printGoDuration } from "../../../core/lib/go/duration.ts";
import { loadZone, UTC, type Zone } from "../../../core/lib/go/zone.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import {
  collectLogExprs,
  collectRanges,
  collectSelectors,
} from "../../../core/logql/syntax/visit.ts";
import { BadRequest, LimitExceeded } from "../../../core/model/errors.ts";
import { FAST_PATHS } from "../../../core/model/fast-paths.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import type { InstantRequest, RangeRequest } from "../../../core/ports/query-service.ts";
import type { TextResult } from "../../../core/query/engine/exchange/tasks.ts";
import { selectFiles } from "../../../core/query/engine/files/file-reader.ts";
import { createFileSource } from "../../../core/query/engine/files/file-source.ts";
import { readsRecords } from "../../../core/query/engine/files/record-selector.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import { createFileScanner } from "../../../core/query/engine/scan/file-scanner.ts";
import { runtime } from "../../platform/runtime.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import {
  ALL_TIME,
  createDiagnostics,
  defaultStep,
  NEVER_ABORTED,
  type QueryResponse,
  type UserQuery,
} from "../user-query.ts";
import type { FileQueryOptions, InputFiles } from "./input-files.ts";

/**
 * Runs a metric query. The default time range is the files' "span", from their earliest to their
 * latest timestamp. The default step is chosen so that each line is counted once.
 */
export async function queryFileMetrics(
  expr: Expr,
  userQuery: UserQuery,
  files: InputFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  let run = await runOnEstimatedSpan(expr, userQuery, files, options);
  run ??= await runRequest(await buildRequest(expr, userQuery, files, options), userQuery, files);
  const { request, lineCounts, result, stats, warnings } = run;
  if (result.kind === "streams") throw new Error("a metric query returned log lines");
  if (lineCounts.untimed > 0) options.onNote(describeUntimedLines(lineCounts));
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

/** Runs the request, and collects the line counts and time spans seen while scanning. */
async function runRequest(
  request: RangeRequest | InstantRequest,
  { signal = NEVER_ABORTED }: UserQuery,
  files: InputFiles,
) {
  const lineCounts = { lines: 0, untimed: 0, spans: [] as (TimeSpan | undefined)[] };
  const querier = createFileQuerier(files, ({ lines, untimed, span }) => {
    lineCounts.lines += lines;
    lineCounts.untimed += untimed;
    lineCounts.spans.push(span);
  });
  return {
    ...(await querier.prepare([SINGLE_TENANT], request).run(signal)),
    request,
    lineCounts,
  };
}

/**
 * Fast path that avoids a separate pass to find the span of large files. It runs the query on a
 * span estimated from samples, and reruns it only if the real span gives a different start, end or
 * step. Returns undefined if the fast path does not apply.
 */
async function runOnEstimatedSpan(
  expr: Expr,
  userQuery: UserQuery,
  files: InputFiles,
  { zone }: FileQueryOptions,
) {
  const { inputs } = files;
  // The run can report the real span only if some selector reads every file.
  const readsAll = collectSelectors(expr).some(
    (matchers) => selectFiles(inputs, matchers).length === inputs.length,
  );
  if (!readsAll || (userQuery.instantTime ?? userQuery.end) !== undefined) return undefined;
  const starts = inputs.map(({ first }) => ({ first, last: first }));
  const requestFor = (spans: readonly TimeSpan[]) =>
    buildRangeRequest(expr, userQuery, unionSpans([...starts, ...spans]), zone);
  const samples: TimeSpan[] = [];
  for (const file of inputs) {
    const spans = await file.sampleSpans();
    if (spans.length === 0) return undefined;
    samples.push(...spans);
  }
  if (!FAST_PATHS.estimatedSpan.take()) return undefined;
  const estimate = requestFor(samples);
  const run = await runRequest(estimate, userQuery, files).catch((error) => {
    // A wrong estimate can cause these errors, so fall back to the exact span.
    if (error instanceof BadRequest || error instanceof LimitExceeded) return undefined;
    throw error;
  });
  if (run === undefined) return undefined;
  const spans = run.lineCounts.spans.filter((span) => span !== undefined);
  // Scan the files if the run did not report every span. The scan also collects the data for
  // warnings about missing or ambiguous timestamps.
  if (spans.length === 0 || spans.length < run.lineCounts.spans.length)
    for (const file of inputs) spans.push(await file.span());
  const exact = requestFor(spans);
  const isSame =
    exact.start === estimate.start &&
    exact.end === estimate.end &&
    exact.stepMs === estimate.stepMs;
  return isSame ? run : await runRequest(exact, userQuery, files);
}

function describeUntimedLines({ lines, untimed }: { lines: number; untimed: number }): string {
  const hint = "set the format with --time-format";
  return untimed === lines
    ? `none of ${lines} lines has a recognised timestamp, so the file's modification time is used: ${hint}`
    : `${untimed} of ${lines} lines have no recognised timestamp and use the previous line's: ${hint}`;
}

/** Returns the query plan for --explain. With --analyze, it also runs the query. */
export async function explainFileQuery(
  expr: Expr,
  userQuery: UserQuery,
  files: InputFiles,
  options: FileQueryOptions,
): Promise<QueryResponse> {
  const request = await buildRequest(expr, userQuery, files, options);
  const analyze = userQuery.explain === "analyze";
  const hasRecordLabel = collectLogExprs(expr).some(readsRecords);
  const explanation = await createFileQuerier(files, undefined, { hasRecordLabel }).explain(
    [SINGLE_TENANT],
    request,
    {
      analyze,
      signal: userQuery.signal ?? NEVER_ABORTED,
    },
  );
  return { kind: "explanation", explanation, diagnostics: { warnings: [], stats: () => [] } };
}

function createFileQuerier(
  { inputs }: InputFiles,
  onResult: (result: TextResult) => void = () => {},
  { hasRecordLabel = false } = {},
): Querier {
  const { workers } = runtime;
  const { maxQueryMemoryBytes: maxMemoryBytes } = COMMAND_LIMITS.forTenant(SINGLE_TENANT);
  return new Querier({
    sources: [createFileSource(inputs)],
    limits: COMMAND_LIMITS,
    ...runtime,
    scanner: createFileScanner(inputs, {
      workers,
      maxMemoryBytes,
      onResult,
      isMeasured: true,
      hasRecordLabel,
    }),
  });
}

/**
 * Builds the querier request. Time bounds that the user omitted default to the first and last
 * timestamps in the files.
 */
async function buildRequest(
  expr: Expr,
  userQuery: UserQuery,
  { inputs }: InputFiles,
  { zone }: FileQueryOptions,
): Promise<RangeRequest | InstantRequest> {
  const { text: query, instantTime, limit, interval } = userQuery;
  const isFromEnd = userQuery.isLast === true && Number.isFinite(limit);
  const direction = isFromEnd ? "backward" : userQuery.direction;
  if (expr.kind === "log") {
    const { start = ALL_TIME.start, end = ALL_TIME.end } = userQuery;
    // Log queries ignore the step.
    const stepMs = Math.max(1, Number((end - start) / 1_000_000n));
    return { kind: "range", query, start, end, stepMs, interval, limit, direction };
  }
  // The time was given with --now. Otherwise an instant query runs at the files' last timestamp.
  if (instantTime !== undefined && userQuery.isInstantTimeImplicit !== true)
    return { kind: "instant", query, time: instantTime, limit: 0, direction };
  const { start: first, end: last } = userQuery;
  const isBounded = instantTime === undefined && first !== undefined && last !== undefined;
  const spans: TimeSpan[] = isBounded ? [{ first, last }] : [];
  for (const file of inputs) {
    await file.spoolIfPipe();
    if (!isBounded) spans.push(await file.span());
  }
  const span = unionSpans(spans);
  if (instantTime !== undefined)
    return { kind: "instant", query, time: span.last, limit: 0, direction };
  return buildRangeRequest(expr, userQuery, span, zone);
}

function buildRangeRequest(
  expr: Expr,
  userQuery: UserQuery,
  span: TimeSpan,
  zone: string,
): RangeRequest {
  const { text: query, direction } = userQuery;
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

/** The most points that a default step may produce. This is below Loki's limit per series. */
const MAX_POINTS = 10_000n;
const SECOND = 1_000_000_000n;

export interface FileSteps {
  readonly start: bigint;
  readonly end: bigint;
  readonly step: bigint;
}

/**
 * Chooses the first point, the last point and the step. Without `--step`, the step is the query's
 * `[range]`, so that each line counts towards one point. Without `--from` and `--to`, points fall
 * on multiples of the step in the time zone, such as whole hours.
 */
function chooseSteps(
  expr: Expr,
  { start, end, step: requestedStep }: Pick<UserQuery, "start" | "end" | "step">,
  { span, zone }: { span: TimeSpan; zone: Zone },
): FileSteps {
  const from = start ?? span.first;
  const to = end ?? span.last;
  const length = to > from ? to - from : 0n;
  const step = requestedStep ?? deriveStep(expr, from, length);
  const offset = BigInt(zone.getOffset(nsToSeconds(from)).seconds) * SECOND;
  const alignUp = (time: bigint) => ceilTo(time + offset, step) - offset;
  // With --from and a derived step, the first point is one step after --from, so that it does not
  // count earlier lines.
  let first = start ?? alignUp(from);
  if (start !== undefined && requestedStep === undefined) first += step;
  const last = end ?? (start === undefined ? alignUp(to) : first + ceilTo(to - first, step));
  return { start: first < last ? first : last, end: last, step };
}

/**
 * Returns a warning if the step is longer than the query's range, which leaves the lines between
 * points uncounted.
 */
function gapWarnings(expr: Expr, step: bigint): string[] {
  if (collectRanges(expr).every(({ range }) => range >= step)) return [];
  return [
    `points are ${printGoDuration(step)} apart, more than the query's [range], so lines between them are not counted: use a longer range, or --from and --to`,
  ];
}

/**
 * Returns the query's `[range]` as the step, or a multiple of it if there would be too many points.
 * Falls back to Loki's default step if the query has no single range.
 */
function deriveStep(expr: Expr, from: bigint, length: bigint): bigint {
  const ranges = new Set(collectRanges(expr).map(({ range }) => range));
  const [range] = ranges;
  if (ranges.size !== 1 || range === undefined || range < SECOND / 1000n)
    return defaultStep(from, from + length);
  const multiple = length / range / MAX_POINTS + 1n;
  return range * multiple;
}

/** Rounds up to a multiple of `step`. The value may be negative. */
function ceilTo(value: bigint, step: bigint): bigint {
  const shortfall = (step - (value % step)) % step;
  return value + shortfall;
}

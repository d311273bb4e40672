/** Runs one random query over malformed lines on the engine and on the reference implementation. */
import { compareText } from "../../../lib/bytes/text.ts";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { PipelineError } from "../../../logql/stages/pipeline-error.ts";
import { evaluate as rowOf } from "../../../logql/stages/testing/reference.ts";
import type { Expr } from "../../../logql/syntax/ast.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { Labels } from "../../../model/labels.ts";
import type { QueryResult } from "../../../model/result.ts";
import { newScanStats } from "../../../model/stats.ts";
import { Random } from "../../../sim/random.ts";
import { MatchError } from "../operators/vector/binary.ts";
import type { QueryParams } from "../plan/params.ts";
import { computeSteps } from "../plan/steps.ts";
import { MemoryScanner } from "../scan/memory-scanner.ts";
import { createStoppedClock, evaluate } from "./evaluate.ts";
import { isClose } from "./float-equality.ts";
import { generateQuery, generateStreams } from "./generators.ts";
import { EvaluationError, evaluateAt, type ReferenceStream } from "./reference-metrics.ts";

const EPOCH = 1_700_002_800_000_000_000n;
const SECOND = 1_000_000_000n;
const CLOCK = createStoppedClock(EPOCH);

/**
 * A query's lines or samples in a comparable form, or undefined if the query failed. `key` holds
 * the timestamp, labels and any line text, and must match exactly. `value` may differ by rounding.
 */
type ResultRows = readonly { readonly key: string; readonly value: number }[] | undefined;

export interface Comparison {
  /** The number of lines or samples; undefined if the query fails. */
  readonly found: number | undefined;
  /** A description of the mismatch, or undefined if the results agree. */
  readonly difference: string | undefined;
}

/** Generates the case identified by `seed` and `index`, and compares the two results. */
export async function compareOne(seed: number, index: number): Promise<Comparison> {
  const random = new Random(seed * 2 ** 32 + index);
  const streams = generateStreams(random, EPOCH);
  const query = generateQuery(random);
  const expr = parseQuery(query);
  const params = generateParams(random, expr.kind === "log");
  const blockRows = random.pick([1, 2, 500]);
  const expected = runReference(expr, params, streams);
  const actual = await runEngine(
    expr,
    params,
    new MemoryScanner(flattenEntries(streams), { blockRows }),
  );
  if (isSame(expected, actual)) return { found: expected?.length, difference: undefined };
  const lines = flattenEntries(streams).map(
    ({ labels, line, time }) =>
      `  ${printLabels(labels)} ${(time - EPOCH) / SECOND}s ${JSON.stringify(line)}`,
  );
  const description = `${query}   from ${(params.start - EPOCH) / SECOND}s to ${(params.end - EPOCH) / SECOND}s step ${params.step / SECOND}s`;
  const results = [
    ` reference: ${formatSamples(expected)}`,
    ` engine:    ${formatSamples(actual)}`,
  ];
  return { found: expected?.length, difference: [description, ...lines, ...results].join("\n") };
}

function generateParams(random: Random, isLog: boolean): QueryParams {
  const instant = !isLog && random.chance(0.5);
  const start = EPOCH + BigInt(random.int(0, 40)) * SECOND;
  return {
    start,
    end: instant ? start : start + BigInt(isLog ? 60 : random.int(5, 60)) * SECOND,
    step: BigInt(random.pick([5, 10, 20])) * SECOND,
    interval: 0n,
    limit: 1000,
    direction: random.pick(["forward", "backward"]),
    instant,
    limits: { ...DEFAULT_LIMITS, maxQuerySeries: 0 },
  };
}

function flattenEntries(streams: readonly ReferenceStream[]) {
  return streams.flatMap(({ labels, entries }) => entries.map((entry) => ({ ...entry, labels })));
}

function runReference(
  expr: Expr,
  params: QueryParams,
  streams: readonly ReferenceStream[],
): ResultRows {
  if (expr.kind === "log") {
    return streams.flatMap((stream) =>
      stream.entries.flatMap((entry) => {
        if (entry.time < params.start || entry.time >= params.end) return [];
        const row = rowOf(expr, stream.labels, entry);
        return row === undefined ? [] : [toLineRow(entry.time, row.labels(), row.line)];
      }),
    );
  }
  const steps = computeSteps(params);
  try {
    return Array.from(
      { length: steps.count },
      (_, step) => steps.first + steps.step * BigInt(step),
    ).flatMap((time) =>
      evaluateAt(expr, time, streams).map(({ labels, value }) => toSampleRow(time, labels, value)),
    );
  } catch (error) {
    if (error instanceof EvaluationError) return undefined;
    throw error;
  }
}

async function runEngine(
  expr: Expr,
  params: QueryParams,
  scanner: MemoryScanner,
): Promise<ResultRows> {
  try {
    const context = {
      scanner,
      clock: CLOCK,
      stats: newScanStats(),
      memory: unlimitedMemory(),
    };
    return flattenResult(await evaluate(expr, params, context));
  } catch (error) {
    if (error instanceof PipelineError || error instanceof MatchError) return undefined;
    throw error;
  }
}

function flattenResult(result: QueryResult): ResultRows {
  switch (result.kind) {
    case "streams":
      return result.streams.flatMap(({ labels, entries }) =>
        entries.map(({ time, line }) => toLineRow(time, labels, line)),
      );
    case "matrix":
      return result.series.flatMap(({ labels, times, values }) =>
        times.map((ms, index) => toSampleRow(BigInt(ms) * 1_000_000n, labels, values[index]!)),
      );
    case "vector":
      return result.samples.map(({ labels, timeMs, value }) =>
        toSampleRow(BigInt(timeMs) * 1_000_000n, labels, value),
      );
    case "scalar":
      throw new Error("no query returns a scalar");
  }
}

function toLineRow(time: bigint, labels: Labels, line: string) {
  return { key: `${time - EPOCH} ${printLabels(labels)} ${JSON.stringify(line)}`, value: 0 };
}

function toSampleRow(time: bigint, labels: Labels, value: number) {
  return { key: `${(time - EPOCH) / SECOND}s ${printLabels(labels)}`, value };
}

function isSame(expected: ResultRows, actual: ResultRows): boolean {
  if (expected === undefined || actual === undefined) return expected === actual;
  const a = sortSamples(expected);
  const b = sortSamples(actual);
  return (
    a.length === b.length &&
    a.every(({ key, value }, index) => key === b[index]!.key && isClose(value, b[index]!.value))
  );
}

function sortSamples(found: NonNullable<ResultRows>): NonNullable<ResultRows> {
  return [...found].sort((a, b) => compareText(a.key, b.key) || a.value - b.value);
}

function formatSamples(found: ResultRows): string {
  if (found === undefined) return "the query failed";
  return sortSamples(found)
    .map(({ key, value }) => `${key} ${value}`)
    .join("; ");
}

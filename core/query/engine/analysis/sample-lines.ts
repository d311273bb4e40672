/** Draws a uniform sample from the lines of a log query. Only the sampled lines are parsed. */

import {
  type Interval,
  lengthMs,
  type SampledLine,
  type Stratum,
} from "../../../analysis/sampling/line-set.ts";
import { StrideSampler } from "../../../analysis/sampling/stride-sampler.ts";
import { BufferLease } from "../../../lib/bytes/buffer-pool.ts";
import { Random } from "../../../lib/bytes/random.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { msToNs, nsToMs } from "../../../model/time.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { groupingForLabels } from "../operators/unordered-rows.ts";
import type { QueryParams } from "../plan/params.ts";
import { planLogScan } from "../plan/physical.ts";
import { logPlan } from "../plan/plan.ts";
import type { QueryContext } from "../runtime/context.ts";

export interface AnalysisContext extends QueryContext {
  /** Those of the log query. */
  readonly params: QueryParams;
}

export interface SampleOptions {
  /** Leaves a sampled row out. */
  readonly excludes?: (input: StreamBlock, row: number) => boolean;
  /** Samples bytes instead of lines, given the mean size of a line. A long line can then repeat. */
  readonly meanLineBytes?: number;
}

const MAX_PREFIX_BYTES = 512;
const MAX_FIELDS = 100;
const MAX_VALUE_CHARS = 256;
/** The estimated heap sizes, including what the analyses build from a sample. */
const LINE_BYTES = 400;
const FIELD_BYTES = 100;
/** Above this stride, only random time slices are read, from which one line in SLICED_STRIDE is taken. */
const MAX_STRIDE = 2000;
const SLICED_STRIDE = 200;
const SLICE_COUNT = 100;

/** The same data gives the same sample. */
export async function sampleLines(
  log: LogExpr,
  strata: readonly Stratum[],
  context: AnalysisContext,
  { excludes, meanLineBytes }: SampleOptions = {},
): Promise<SampledLine[]> {
  const random = new Random(1);
  const pacer = new Pacer(context.clock, context.signal);
  const filterCount = log.stages.findLastIndex(({ kind }) => TRAITS[kind].isFilter) + 1;
  const consumer = planLogScan({ ...log, stages: log.stages.slice(0, filterCount) });
  // Even an empty pipeline would decode the metadata of every line.
  const filter =
    filterCount > 0 ? new LinePipeline(consumer.log, context, groupingForLabels([])) : undefined;
  const parser = new LinePipeline(log, context);
  const { matchers } = logPlan(log, context.params);
  const parts = strata
    .flatMap((stratum) => sliceIfLarge(stratum, random))
    .map((part) => ({
      ...part,
      sampler: new StrideSampler(part.stride * (meanLineBytes ?? 1), random),
    }));
  const sample: SampledLine[] = [];

  function addRow(input: StreamBlock, row: number, copies: number): void {
    if (excludes?.(input, row)) return;
    const parsed = parser.runSync(input, { first: row, end: row + 1 });
    if (parsed.count === 0) return;
    const line = toSampledLine(parsed, input);
    context.memory.reserve(LINE_BYTES + 2 * line.prefix.length + FIELD_BYTES * line.fields.length);
    for (let copy = 0; copy < copies; copy++) sample.push(line);
  }

  async function addBlock(input: StreamBlock, { startMs, endMs, sampler }: (typeof parts)[number]) {
    const { starts, ends } = input.block;
    const range = rowsWithin(input.block, msToNs(startMs), msToNs(endMs));
    if (range.first === range.end) return;
    const matches = (await filter?.run(input, range))?.rows;
    const count = matches?.length ?? range.end - range.first;
    for (let index = 0; index < count; index++) {
      const row = matches === undefined ? range.first + index : matches[index]!;
      const copies = sampler.advance(meanLineBytes === undefined ? 1 : ends[row]! - starts[row]!);
      if (copies === 0) continue;
      addRow(input, row, copies);
      await pacer.step();
    }
    await pacer.step();
  }

  for (const run of groupAdjacent(parts)) {
    const range = { from: msToNs(run[0]!.startMs), through: msToNs(run.at(-1)!.endMs) };
    const lease = new BufferLease();
    const request = {
      matchers,
      consumer,
      direction: "forward",
      ...range,
      lease,
      byStream: true,
    } as const;
    try {
      for await (const input of context.scanner.scan(request, context))
        for (const part of run) await addBlock(input, part);
    } finally {
      lease.end();
    }
  }
  return sample;
}

/** Splits ascending intervals into runs without gaps, in which neighbours satisfy `canJoin`. */
export function groupAdjacent<T extends Interval>(
  intervals: readonly T[],
  canJoin: (a: T, b: T) => boolean = () => true,
): T[][] {
  const runs: T[][] = [];
  for (const interval of intervals) {
    const previous = runs.at(-1)?.at(-1);
    if (previous?.endMs === interval.startMs && canJoin(previous, interval))
      runs.at(-1)!.push(interval);
    else runs.push([interval]);
  }
  return runs;
}

/** Every line keeps its chance of being sampled, but the number of lines that are read is bounded. */
export function sliceIfLarge(stratum: Stratum, random: Random): Stratum[] {
  if (stratum.stride <= MAX_STRIDE) return [stratum];
  const choices = Math.floor(stratum.stride / SLICED_STRIDE);
  const getBoundary = (index: number) =>
    stratum.startMs + Math.round((lengthMs(stratum) * index) / (SLICE_COUNT * choices));
  return Array.from({ length: SLICE_COUNT }, (_, slice) => {
    const index = slice * choices + random.int(0, choices);
    return {
      startMs: getBoundary(index),
      endMs: getBoundary(index + 1),
      stride: stratum.stride / choices,
    };
  }).filter((slice) => lengthMs(slice) > 0);
}

function toSampledLine(parsed: MatchedRows, { stream }: StreamBlock): SampledLine {
  const bytes = parsed.bytes(0);
  let end = Math.min(bytes.length, MAX_PREFIX_BYTES);
  // Bytes of the form 10xxxxxx continue a UTF-8 character.
  while (end > 0 && end < bytes.length && bytes[end]! >> 6 === 2) end--;
  const fields = parsed
    .labelsOf(0)
    .labels.filter(([, value]) => value !== "" && value.length <= MAX_VALUE_CHARS);
  return {
    timeMs: nsToMs(parsed.time(0)),
    prefix: new Uint8Array(bytes.subarray(0, end)),
    sizeBytes: bytes.length,
    stream: stream.labels,
    fields: fields.slice(0, MAX_FIELDS),
  };
}

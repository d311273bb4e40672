/** Draws a uniform sample from the lines of a log query. Only the sampled lines are parsed. */

import { toLinePrefix } from "../../../analysis/patterns/group-lines.ts";
import { isProsePair, mayBeProse } from "../../../analysis/patterns/prose-pairs.ts";
import type { LineRange } from "../../../analysis/patterns/trace-locator.ts";
import type { TraceName } from "../../../analysis/patterns/trace-name.ts";
import {
  type Interval,
  lengthMs,
  type SampledLine,
  type Stratum,
} from "../../../analysis/sampling/line-set.ts";
import { StrideSampler } from "../../../analysis/sampling/stride-sampler.ts";
import { Random } from "../../../lib/bytes/random.ts";
import { fromUtf8 } from "../../../lib/bytes/text.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import { TRAITS } from "../../../logql/stages/traits.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { StreamBlock } from "../../../model/block.ts";
import type { Label } from "../../../model/labels.ts";
import { msToNs, nsToMs } from "../../../model/time.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { pickRows } from "../../../storage/chunk/sort.ts";
import { groupingForLabels } from "../lines/unordered-rows.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import type { QueryParams } from "../plan/params.ts";
import { planLogScan } from "../plan/physical.ts";
import { logPlan } from "../plan/plan.ts";
import type { QueryContext } from "../scan/query-context.ts";
import type { ListedSpan } from "../spans/scan-request.ts";
import { BlockSelection, MAX_STRIDE } from "./block-selection.ts";
import { type BlockTraces, withTraces } from "./block-traces.ts";

export interface AnalysisContext extends QueryContext {
  /** Those of the log query. */
  readonly params: QueryParams;
}

export interface SampleOptions {
  /** Leaves a sampled row out. */
  readonly excludes?: (input: StreamBlock, row: number) => boolean;
  /** Samples bytes instead of lines, given the mean size of a line. A long line can then repeat. */
  readonly meanLineBytes?: number;
  /**
   * Names stack traces. With "once", only the first matching line of a split trace can be sampled,
   * so that the trace has the chance of one line.
   */
  readonly traces?: "once" | "any line";
}

interface SampledStratum extends Stratum {
  readonly sampler: StrideSampler;
  /** The last row that passed the filter, counted from the start of the next block. */
  lastMatch: number;
}

const MAX_FIELDS = 100;
const MAX_VALUE_CHARS = 256;
/** The estimated heap sizes, including what the analyses build from a sample. */
const LINE_BYTES = 400;
const FIELD_BYTES = 100;
/** A time slice supplies one line in this many. */
const SLICED_STRIDE = 200;
const SLICE_COUNT = 100;

/** The same data gives the same sample. */
export async function sampleLines(
  log: LogExpr,
  strata: readonly Stratum[],
  context: AnalysisContext,
  { excludes, meanLineBytes, traces }: SampleOptions = {},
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
  // Traces are found in the stored text, whose patterns would not match rewritten lines.
  const findsTraces =
    traces && !log.stages.some(({ kind }) => kind === "line-format" || kind === "unpack");
  const sample: SampledLine[] = [];

  /** A trace is one event, so it is left out with any of its lines. */
  function excludesAny(input: StreamBlock, { start, end }: LineRange): boolean {
    for (let row = Math.max(0, start); excludes && row < Math.min(end, input.block.rows); row++)
      if (excludes(input, row)) return true;
    return false;
  }

  async function addBlock(
    input: StreamBlock,
    part: SampledStratum,
    selection: BlockSelection,
    blockTraces: BlockTraces | undefined,
  ) {
    const { starts, ends } = input.block;
    const range = rowsWithin(input.block, msToNs(part.startMs), msToNs(part.endMs));
    if (range.first === range.end) return;
    const matches = (await filter?.run(input, range))?.rows;
    const count = matches?.length ?? range.end - range.first;
    const chance = selection.findChance(input);
    const rows: number[] = [];
    const names = new Map<number, TraceName>();
    for (let index = 0; index < count; index++) {
      const row = matches === undefined ? range.first + index : matches[index]!;
      const units = meanLineBytes === undefined ? 1 : ends[row]! - starts[row]!;
      const copies = part.sampler.advance(units / chance);
      if (copies === 0 || excludes?.(input, row)) continue;
      const trace = blockTraces?.locate(row, { isFiltered: matches !== undefined });
      const previousRow = matches === undefined ? row - 1 : (matches[index - 1] ?? part.lastMatch);
      const isRepeat = traces === "once" && trace !== undefined && previousRow >= trace.start;
      if (isRepeat && matches === undefined) continue;
      const name = blockTraces?.name(row, trace);
      // Frames without an exception are the rest of a trace that was not read, unless a filter chose them.
      if (name ? isRepeat : trace && matches === undefined) continue;
      if (name && trace && traces === "once" && excludesAny(input, trace)) continue;
      if (name) names.set(row, name);
      for (let copy = 0; copy < copies; copy++) rows.push(row);
    }
    part.lastMatch = (matches?.[count - 1] ?? part.lastMatch) - input.block.rows;
    await pacer.step();
    if (rows.length === 0) return;
    const clusterSize = chance < 1 ? Math.max(1, count / chance / part.stride) : 1;
    const distinct = Uint32Array.from(new Set(rows));
    const picked = { stream: input.stream, block: pickRows(input.block, distinct) };
    const parsed = await parser.run(picked, { first: 0, end: distinct.length });
    const lines = new Map<number, SampledLine>();
    for (let index = 0; index < parsed.count; index++) {
      const row = distinct[parsed.rows[index]!]!;
      const trace = names.get(row);
      const line = toSampledLine(parsed, index, {
        stream: input.stream.labels,
        clusterSize,
        trace,
      });
      const traceChars = trace ? trace.exception.length + trace.frame.length + trace.key.length : 0;
      context.memory.reserve(
        LINE_BYTES + 2 * (line.prefix.length + traceChars) + FIELD_BYTES * line.fields.length,
      );
      lines.set(row, line);
    }
    for (const row of rows) if (lines.has(row)) sample.push(lines.get(row)!);
  }

  /** Samples adjacent strata. Returns false, having read nothing, if it was told to give up. */
  async function addRun(run: readonly Stratum[], { mayGiveUp }: { mayGiveUp: boolean }) {
    const parts = run.map((stratum) => ({
      ...stratum,
      lastMatch: -Infinity,
      sampler: new StrideSampler(stratum.stride * (meanLineBytes ?? 1), random),
    }));
    const selection = new BlockSelection(run, random);
    const range = { from: msToNs(run[0]!.startMs), through: msToNs(run.at(-1)!.endMs) };
    let givesUp = false;
    const selectSpans = <T extends ListedSpan>(spans: readonly T[]) => {
      const selected = selection.select(spans);
      givesUp = mayGiveUp && selection.readsMostChunks;
      return givesUp ? [] : selected;
    };
    const request = {
      matchers,
      consumer,
      direction: "forward",
      ...range,
      byStream: true,
      selectSpans,
    } as const;
    for await (const [input, blockTraces] of withTraces(context.scanner.scan(request, context)))
      for (const part of parts)
        await addBlock(input, part, selection, findsTraces ? blockTraces : undefined);
    return !givesUp;
  }

  for (const run of groupAdjacent(strata)) {
    const isLarge = run.some(({ stride }) => stride > MAX_STRIDE);
    // Each time slice decodes a block of every stream, so slices are the last resort. They serve
    // scans that cannot leave out blocks.
    if (!(isLarge && consumer.hasFilter) && (await addRun(run, { mayGiveUp: isLarge }))) continue;
    for (const slices of groupAdjacent(run.flatMap((stratum) => sliceIfLarge(stratum, random))))
      await addRun(slices, { mayGiveUp: false });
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
      maySkipBlocks: stratum.maySkipBlocks ?? false,
    };
  }).filter((slice) => lengthMs(slice) > 0);
}

function toSampledLine(
  parsed: MatchedRows,
  index: number,
  { stream, clusterSize, trace }: Pick<SampledLine, "stream" | "clusterSize" | "trace">,
): SampledLine {
  const bytes = parsed.bytes(index);
  const { prefix, sizeBytes } = toLinePrefix(bytes);
  let text: string | undefined;
  const isProse = ([name, value]: Label) => {
    if (!mayBeProse(name, value) || name.startsWith("__")) return false;
    text ??= fromUtf8(bytes);
    // Labels and structured metadata are not in the text.
    return text.includes(`=${value}`) && isProsePair(name, value, text);
  };
  const fields = parsed
    .labelsOf(index)
    .labels.filter((label) => label[1] !== "" && label[1].length <= MAX_VALUE_CHARS)
    .filter((label, position) => position < MAX_FIELDS && !isProse(label));
  return {
    timeMs: nsToMs(parsed.time(index)),
    prefix,
    sizeBytes,
    stream,
    trace,
    clusterSize,
    fields,
  };
}

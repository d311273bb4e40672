/** Log queries over files. Each file keeps its own order, and several are merged by time. */

import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { rawText } from "../../../lib/bytes/raw-text.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { ContextSize } from "../../../ports/query-service.ts";
import { LogQuery } from "../operators/log-query.ts";
import { ContextWindow, checkContextSize } from "../operators/match-context.ts";
import { mergeRuns, type Run, type SortedBatch } from "../operators/merge.ts";
import {
  collectLines,
  type LinesInput,
  lineAt,
  lineMemory,
  linesMemory,
  type OrderedLine,
} from "../operators/ordered-rows.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import type { QueryParams } from "../plan/params.ts";
import { logPlan } from "../plan/plan.ts";
import type { Budget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import { type FileStream, parseBlock, readTexts, selectFiles } from "./file-reader.ts";
import { fileScanner } from "./file-scanner.ts";
import { compilePrefilter } from "./prefilter.ts";

interface FileQuery {
  readonly expr: LogExpr;
  /** Forward is the order of the files. */
  readonly params: QueryParams;
  /** A limit takes the last lines, which are still returned in file order. */
  readonly isLast: boolean;
  readonly around?: ContextSize | undefined;
  readonly numbered: boolean;
  /** Whether the statistics must count every line that was searched. */
  readonly isMeasured: boolean;
  /** Neither query nor output uses the labels of single lines, such as the level. */
  readonly skipsLineLabels?: boolean;
}

export interface FileLine extends OrderedLine {
  /** From 1, if requested. */
  readonly number?: number;
}

type Batches = AsyncGenerator<readonly FileLine[]>;

/** `hasMore` tells whether the limit left lines out, once all batches have been read. */
export function queryFiles(all: readonly FileStream[], query: FileQuery, context: ScanContext) {
  const { expr, params, around } = query;
  const { limit } = params;
  if (around !== undefined) checkContextSize(around, expr);
  const files = selectFiles(all, expr.matchers);
  const scan = (pipeline: LinePipeline) =>
    mergeFiles(files, (index) => searchFile(files, index, query, pipeline, context));
  // After a `sort`, the limit takes the first lines of that order.
  const isSorted = expr.stages.some(({ kind }) => kind === "sort");
  const isTail = query.isLast && Number.isFinite(limit) && !isSorted;
  let hasMore = false;

  async function* read({ pipeline, request, limit, budget }: LinesInput): Batches {
    if (request.direction === "forward") yield* scan(pipeline);
    else yield (await lastMatches(scan(pipeline), limit, 0, budget)).lines.reverse();
  }

  async function* matches(): Batches {
    const plan = logPlan(expr, isTail ? { ...params, direction: "backward" } : params);
    const scanner = fileScanner(files, {});
    const run = new LogQuery(plan, params.limits, { ...context, scanner }, { read });
    if (isTail) yield (await collectLines(run.lines())).reverse();
    else yield* run.lines();
    hasMore = run.hasMore;
  }

  async function* groups({ before, after }: ContextSize): Batches {
    const batches = scan(new LinePipeline(expr, context));
    const isForward = params.direction === "forward";
    if (isForward && !isTail) return yield* firstMatches(batches, limit, after);
    const { lines, isTruncated } = await lastMatches(batches, limit, before);
    hasMore = isTruncated;
    yield isForward ? lines : lines.reverse();
  }

  return { batches: around === undefined ? matches() : groups(around), hasMore: () => hasMore };
}

/** The matches of one file, with their context if requested. */
async function* searchFile(
  files: readonly FileStream[],
  index: number,
  { expr, params, around, numbered, isMeasured, skipsLineLabels }: FileQuery,
  pipeline: LinePipeline,
  context: ScanContext,
): Batches {
  const { stream, isMultiline } = files[index]!;
  const { stats } = context;
  const pacer = new Pacer(context.clock, context.signal);
  const needsAllLines = numbered || isMeasured || isMultiline || around !== undefined;
  const prefilter = needsAllLines ? undefined : compilePrefilter(expr.stages, context);
  const isInRange = ({ time }: FileLine) => time >= params.start && time < params.end;
  const plain = around && new LinePipeline({ ...expr, stages: [] }, context);
  // Files use disjoint group numbers.
  let group = index + 1;
  const window = around && new ContextWindow<FileLine>(around, () => (group += files.length));
  if (window !== undefined) window.group = group;
  const bounds = new LineBounds();
  let lineCount = 0;
  for await (const input of readTexts(files[index]!)) {
    await pacer.step();
    if (!prefilter?.(input.text, bounds)) bounds.split(input.text);
    stats.headBytes += input.text.length;
    stats.headLines += bounds.count;
    if (bounds.count === 0) continue;
    const firstNumber = lineCount + 1;
    lineCount += bounds.count;
    const { block, firstLines } = parseBlock(input, bounds, !skipsLineLabels);
    const materialize = (passed: MatchedRows) =>
      Array.from(passed.rows, (row, at): FileLine => {
        let line = lineAt(passed, at, stream);
        // Invalid UTF-8 is passed through unchanged.
        if (line.line.includes("\ufffd")) line = { ...line, line: rawText(passed.bytes(at)) };
        return numbered ? { ...line, number: firstNumber + (firstLines?.[row] ?? row) } : line;
      });
    const found = await pipeline.run({ stream, block });
    const all = materialize(found);
    let lines = all.filter(isInRange);
    stats.postFilterLines += lines.length;
    if (window !== undefined) {
      const rows = found.rows.filter((_, at) => isInRange(all[at]!));
      const read = (range: RowRange) => materialize(plain!.runSync({ stream, block }, range));
      lines = window.push(block.rows, new Map(lines.map((line, at) => [rows[at]!, line])), read);
    }
    if (lines.length > 0) yield lines;
  }
}

/** A file is opened only when the merge reaches its first timestamp. */
function mergeFiles(files: readonly FileStream[], search: (index: number) => Batches): Batches {
  if (files.length === 1) return search(0);
  const runs = files.map(({ first }, index) => fileRun(search(index), first, BigInt(index)));
  runs.sort((a, b) => Number(a.start - b.start));
  return mergeRuns(runs, { direction: "forward", size: lineMemory });
}

/** A line sorts by the latest timestamp so far in its file, and a group by that of its first line. */
function fileRun(batches: Batches, start: bigint, rank: bigint): Run<FileLine> {
  let latest = start;
  let key = start;
  let lastGroup: number | undefined;
  const next = async (): Promise<SortedBatch<FileLine> | undefined> => {
    const { value: lines, done } = await batches.next();
    if (done === true) return undefined;
    const keys = lines.map(({ time, group }) => {
      if (time > latest) latest = time;
      if (group === undefined || group !== lastGroup) key = latest;
      lastGroup = group;
      return key;
    });
    return {
      count: lines.length,
      time: (at) => keys[at]!,
      rank: () => rank,
      item: (at) => lines[at]!,
    };
  };
  return { watermark: start, start, bytes: 0, next };
}

/** Ends after the last match within the limit and its context. */
async function* firstMatches(batches: Batches, limit: number, after: number): Batches {
  let lastGroup: number | undefined;
  for await (const batch of batches) {
    const taken: FileLine[] = [];
    for (const line of batch) {
      if (limit === 0 && (line.group !== lastGroup || after-- === 0)) return yield taken;
      taken.push(limit > 0 ? line : { ...line, match: false });
      if (limit > 0 && line.match) limit--;
      lastGroup = line.group;
    }
    yield taken;
    if (limit === 0 && after === 0) return;
  }
}

/** The last matches and their context. Memory is proportional to the limit. */
async function lastMatches(batches: Batches, limit: number, before: number, budget?: Budget) {
  const lines: FileLine[] = [];
  let matches = 0;
  let isTruncated = false;
  const truncate = () => {
    let first = lines.length;
    for (matches = 0; matches < limit; ) if (lines[--first]!.match !== false) matches++;
    let start = first;
    for (; start > Math.max(0, first - before); start--) {
      if (lines[start - 1]!.group !== lines[first]?.group) break;
      lines[start - 1] = { ...lines[start - 1]!, match: false };
    }
    const dropped = lines.splice(0, start);
    budget?.release(linesMemory(dropped));
    isTruncated = true;
  };
  for await (const batch of batches) {
    budget?.hold(linesMemory(batch));
    for (const line of batch) {
      lines.push(line);
      if (line.match !== false) matches++;
    }
    if (matches > 2 * limit) truncate();
  }
  if (matches > limit) truncate();
  return { lines, isTruncated };
}

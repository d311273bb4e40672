/**
 * Runs a log query over sequences: inputs such as files, whose lines keep their original order even
 * if their timestamps do not ascend. Several sequences are merged by time. A sequence may be a
 * pipe, so it is read once and forward, regardless of the query's direction.
 */
import { rawText } from "../../../lib/bytes/raw-text.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { ContextSize } from "../../../ports/query-service.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import type { Sequence, SequenceBlock } from "../spans/scan-request.ts";
import { ContextWindow } from "./match-context.ts";
import { mergeRuns, type Run, type SortedBatch } from "./merge.ts";
import {
  estimateBatchMemory,
  estimateLineMemory,
  type LinesInput,
  lineAt,
  type OrderedLine,
} from "./ordered-rows.ts";

type Batches = AsyncGenerator<readonly OrderedLine[]>;

/** The threads of one program write their lines up to about this much out of order. */
const JITTER_NS = 1_000_000_000n;

/**
 * Yields the matches in the requested direction. For a forward query, the caller applies the limit.
 */
export async function* readSequenceLines(
  sequences: readonly Sequence[],
  input: LinesInput,
): Batches {
  const batches = mergeSequences(sequences, (sequence) => readMatches(sequence, input));
  if (input.request.direction === "forward") yield* batches;
  else yield (await lastMatches(batches, input.limit, 0, input.budget)).lines.reverse();
}

/**
 * Yields the matches within the limit, with their context lines. Returns true if the limit dropped
 * the earlier matches of a backward query.
 */
export async function* readSequenceLinesWithContext(
  sequences: readonly Sequence[],
  input: LinesInput,
  contextSize: ContextSize,
): AsyncGenerator<readonly OrderedLine[], boolean> {
  const batches = mergeSequences(sequences, (sequence, index) => {
    // Sequences use disjoint group numbers.
    let group = index + 1;
    const window = new ContextWindow<OrderedLine>(contextSize, () => (group += sequences.length));
    window.group = group;
    return readMatches(sequence, input, window);
  });
  if (input.request.direction === "forward") {
    yield* firstMatches(batches, input.limit, contextSize.after);
    return false;
  }
  const { lines, isTruncated } = await lastMatches(batches, input.limit, contextSize.before);
  yield lines.reverse();
  return isTruncated;
}

/** The matches of one sequence, and the lines that `window` selects around them. */
async function* readMatches(
  { blocks }: Sequence,
  { pipeline, request, context }: LinesInput,
  window?: ContextWindow<OrderedLine>,
): Batches {
  const { matchers, from, through } = request;
  const isInRange = ({ time }: OrderedLine) => time >= from && time < through;
  const contextPipeline =
    window && new LinePipeline({ kind: "log", matchers, stages: [] }, context);
  // A block can carry its own query in `log`, which replaces the main pipeline for that block.
  const replacements = new Map<LogExpr, LinePipeline>();
  const getPipeline = ({ log }: SequenceBlock) =>
    log ? replacements.getOrInsertComputed(log, () => new LinePipeline(log, context)) : pipeline;
  for await (const input of blocks) {
    const found = await getPipeline(input).run(input);
    const all = materialize(found, input);
    let lines = all.filter(isInRange);
    context.stats.postFilterLines += lines.length;
    if (window !== undefined) {
      const rows = found.rows.filter((_, index) => isInRange(all[index]!));
      const matches = new Map(lines.map((line, index) => [rows[index]!, line]));
      const read = (range: RowRange) => materialize(contextPipeline!.runSync(input, range), input);
      lines = window.push(input.block.rows, matches, read);
    }
    if (lines.length > 0) yield lines;
  }
}

function materialize(passed: MatchedRows, { stream, lineNumber }: SequenceBlock): OrderedLine[] {
  return Array.from(passed.rows, (row, index) => {
    let line = lineAt(passed, index, stream);
    // Decoding replaces invalid UTF-8 with U+FFFD. Decode such a line again in a form that
    // preserves its bytes.
    if (line.line.includes("\ufffd")) line = { ...line, line: rawText(passed.bytes(index)) };
    return lineNumber ? { ...line, number: lineNumber(row) } : line;
  });
}

/**
 * Merges the lines of several sequences by time. A sequence is opened only when the merge reaches
 * its first timestamp.
 */
function mergeSequences(
  sequences: readonly Sequence[],
  read: (sequence: Sequence, index: number) => Batches,
): Batches {
  if (sequences.length === 1) return read(sequences[0]!, 0);
  const runs = sequences.map((sequence, index) =>
    sequenceRun(read(sequence, index), sequence, BigInt(index)),
  );
  runs.sort((a, b) => Number(a.start - b.start));
  return mergeRuns(runs, { direction: "forward", size: estimateLineMemory });
}

/**
 * Adapts a sequence for the merge, which needs ascending keys. A line's key is the highest
 * timestamp so far. The lines of a context group share their first line's key, so that they stay
 * together.
 */
function sequenceRun(
  batches: Batches,
  { first: start, onDisorder }: Sequence,
  rank: bigint,
): Run<OrderedLine> {
  let isInOrder = true;
  let latest = start;
  let key = start;
  let lastGroup: number | undefined;
  const next = async (): Promise<SortedBatch<OrderedLine> | undefined> => {
    const { value: lines, done } = await batches.next();
    if (done === true) return undefined;
    const keys = lines.map(({ time, group }) => {
      if (time > latest) latest = time;
      else if (isInOrder && latest - time > JITTER_NS) {
        isInOrder = false;
        onDisorder?.();
      }
      if (group === undefined || group !== lastGroup) key = latest;
      lastGroup = group;
      return key;
    });
    return {
      count: lines.length,
      time: (index) => keys[index]!,
      rank: () => rank,
      item: (index) => lines[index]!,
    };
  };
  return { watermark: start, start, bytes: 0, next };
}

/** Yields the first `limit` matches with their context lines. */
async function* firstMatches(batches: Batches, limit: number, after: number): Batches {
  let lastGroup: number | undefined;
  for await (const batch of batches) {
    const taken: OrderedLine[] = [];
    for (const line of batch) {
      if (limit > 0) {
        taken.push(line);
        if (line.match) limit--;
      } else if (line.group === lastGroup && after > 0) {
        // Past the limit, even a matching line is only context for the last match.
        taken.push({ ...line, match: false });
        after--;
      } else {
        return yield taken;
      }
      lastGroup = line.group;
    }
    yield taken;
    if (limit === 0 && after === 0) return;
  }
}

/**
 * Returns the last `limit` matches with their context lines, using memory proportional to the
 * limit.
 */
async function lastMatches(
  batches: Batches,
  limit: number,
  before: number,
  budget?: MemoryReservation,
) {
  const lines: OrderedLine[] = [];
  let matches = 0;
  let isTruncated = false;
  const truncate = () => {
    // Walk back to the first match that is kept. Lines without context have no `match` field.
    let first = lines.length;
    matches = 0;
    while (matches < limit) {
      first--;
      if (lines[first]!.match !== false) matches++;
    }
    // The lines just before it become its context, even if they are matches themselves.
    let start = first;
    for (; start > Math.max(0, first - before); start--) {
      if (lines[start - 1]!.group !== lines[first]?.group) break;
      lines[start - 1] = { ...lines[start - 1]!, match: false };
    }
    const dropped = lines.splice(0, start);
    budget?.release(estimateBatchMemory(dropped));
    isTruncated = true;
  };
  for await (const batch of batches) {
    budget?.reserve(estimateBatchMemory(batch));
    for (const line of batch) {
      lines.push(line);
      if (line.match !== false) matches++;
    }
    // Waiting for twice the limit spreads the cost of truncating over many lines.
    if (matches > 2 * limit) truncate();
  }
  if (matches > limit) truncate();
  return { lines, isTruncated };
}

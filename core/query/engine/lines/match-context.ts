/**
 * Returns the matches of a log query together with the lines around them, like `grep -C`. The
 * output consists of numbered groups, each a run of adjacent lines from one stream.
 *
 * Every block goes through two pipelines: the query's own, which finds the matches, and an empty
 * one, which supplies the context lines. One `ContextWindow` per stream decides which lines to
 * show. Rows are numbered in scan order, so a backward query swaps `before` and `after`.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { MatchedRows } from "../../../logql/stages/pipeline.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { StreamId } from "../../../model/block.ts";
import { BadRequest, LimitExceeded } from "../../../model/errors.ts";
import { NS_PER_SECOND } from "../../../model/time.ts";
import type { ContextSize, LineEntry } from "../../../ports/query-service.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import type { Position } from "../cursor.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import type { LogPlan } from "../plan/plan.ts";
import type { QueryContext } from "../scan/query-context.ts";
import { estimateBatchMemory, lineAt, type OrderedLine } from "./ordered-rows.ts";

/** The maximum number of context lines on each side of a match. */
const MAX_CONTEXT_LINES = 1000;
/** How far the scan continues past the last match to find its context. */
const SEARCH_DISTANCE_NS = 3600n * NS_PER_SECOND;
/** A longer group is returned in several batches. */
const BATCH_LINES = 1024;

/** Throws BadRequest for invalid context sizes, and for a query with a global stage. */
export function checkContextSize({ before, after }: ContextSize, expr?: LogExpr): void {
  for (const [name, count] of Object.entries({ before, after })) {
    if (!Number.isInteger(count) || count < 0) {
      throw new BadRequest(`${name} is ${count}, want a whole number of at least 0`);
    }
    if (count > MAX_CONTEXT_LINES) {
      throw new LimitExceeded(
        name,
        `too many lines of context (${name}: ${count}, limit: ${MAX_CONTEXT_LINES})`,
      );
    }
  }
  const globalStage = expr?.stages.find(isExtensionStage);
  if (globalStage !== undefined)
    throw new BadRequest(`context lines cannot be combined with | ${globalStage.kind}`);
}

/**
 * Selects the matches and context lines of one stream or file, keeping state from block to block.
 */
export class ContextWindow<Line extends LineEntry> {
  /**
   * The most recent lines that were not shown. They become the leading context of the next match.
   */
  preceding: Line[] = [];
  /** Lines still to show after the last match. */
  remainingAfter = 0;
  /** The ID of the current group. It becomes undefined when a skipped line ends the group. */
  group: number | undefined;
  readonly #contextSize: ContextSize;
  readonly #nextGroup: () => number;

  constructor(contextSize: ContextSize, nextGroup: () => number) {
    this.#contextSize = contextSize;
    this.#nextGroup = nextGroup;
  }

  /**
   * Processes a block of `rows` rows and returns the lines to show. `matches` is keyed by ascending
   * row. `read` is called only for rows that may be shown.
   */
  push(rows: number, matches: Map<number, Line>, read: (rows: RowRange) => Line[]): Line[] {
    const { before, after } = this.#contextSize;
    const shown: Line[] = [];
    const show = (line: Line, match: boolean) => {
      this.group ??= this.#nextGroup();
      shown.push({ ...line, group: this.group, match });
    };
    const readRange = (first: number, end: number) => (first < end ? read({ first, end }) : []);
    const consumeNonMatches = (first: number, end: number) => {
      const firstHidden = Math.min(first + this.remainingAfter, end);
      for (const line of readRange(first, firstHidden)) show(line, false);
      this.remainingAfter -= firstHidden - first;
      // The group ends once more lines are hidden than the next match could show as leading
      // context.
      if (this.preceding.length + end - firstHidden > before) this.group = undefined;
      this.preceding.push(...readRange(Math.max(firstHidden, end - before), end));
      this.preceding.splice(0, this.preceding.length - before);
    };
    let next = 0;
    for (const [row, match] of matches) {
      consumeNonMatches(next, row);
      for (const line of this.preceding.splice(0)) show(line, false);
      show(match, true);
      this.remainingAfter = after;
      next = row + 1;
    }
    consumeNonMatches(next, rows);
    return shown;
  }
}

interface ContextOptions {
  readonly contextSize: ContextSize;
  /** If set, the matches after this position are ignored. */
  readonly lastMatch: Position | undefined;
  readonly budget: MemoryReservation;
}

interface StreamState {
  readonly window: ContextWindow<OrderedLine>;
  /** The lines of the unfinished group. They wait, so that other streams do not interrupt it. */
  readonly buffered: OrderedLine[];
}

function estimateRetainedBytes({ window, buffered }: StreamState): number {
  return estimateBatchMemory(buffered) + estimateBatchMemory(window.preceding);
}

/** Buffers the lines, and yields each group that is finished or fills a batch. */
function* bufferGroups({ window, buffered }: StreamState, lines: readonly OrderedLine[]) {
  for (const line of lines) {
    if (buffered.length > 0 && buffered[0]!.group !== line.group) yield buffered.splice(0);
    buffered.push(line);
    if (buffered.length === BATCH_LINES) yield buffered.splice(0);
  }
  if (buffered.length > 0 && window.group === undefined) yield buffered.splice(0);
}

/** Yields groups of lines, each from one stream and in the query's direction. */
export async function* readMatchesWithContext(
  { log, from, through, direction }: LogPlan,
  { contextSize, lastMatch, budget }: ContextOptions,
  context: QueryContext,
): AsyncGenerator<readonly OrderedLine[]> {
  const backward = direction === "backward";
  const matchPipeline = new LinePipeline(log, context);
  const contextPipeline = new LinePipeline({ ...log, stages: [] }, context);
  if (from >= through) return;
  const pacer = new Pacer(context.clock, context.signal);
  const inScanOrder = backward
    ? { before: contextSize.after, after: contextSize.before }
    : contextSize;
  // Returns how far `time` is past the last match in scan order.
  const distancePastLast = (time: bigint) => {
    if (lastMatch === undefined) return -1n;
    return backward ? lastMatch.time - time : time - lastMatch.time;
  };
  // The number of matches still to return at exactly `lastMatch.time`.
  let matchesLeftAtLast = lastMatch?.count ?? 0;
  let groups = 0;
  const streams = new Map<StreamId, StreamState>();
  const awaitingContext = new Set<StreamId>();
  const request = { matchers: log.matchers, from, through, direction };
  for await (const input of context.scanner.scan(request, context)) {
    await pacer.step();
    const { stream, block } = input;
    const rows = rowsWithin(block, from, through);
    if (rows.first === rows.end) continue;
    // Stop once the scan is past the last match and its context. Test the block's first timestamp
    // in scan order, even if it is outside the query's range, because blocks arrive sorted by it.
    const blockStart = block.times[backward ? block.rows - 1 : 0]!;
    const maxDistance = awaitingContext.size > 0 ? SEARCH_DISTANCE_NS : 0n;
    if (distancePastLast(blockStart) > maxDistance) break;

    const matchedRows = await matchPipeline.run(input, rows, { backward });
    context.stats.postFilterLines += matchedRows.count;
    const allRows = contextPipeline.runSync(input, rows);
    const toScanIndex = (index: number, { count }: MatchedRows) =>
      backward ? count - 1 - index : index;
    const matches = new Map<number, OrderedLine>();
    for (let index = 0; index < matchedRows.count; index++) {
      const matchIndex = toScanIndex(index, matchedRows);
      const distance = distancePastLast(matchedRows.time(matchIndex));
      if (distance > 0n || (distance === 0n && matchesLeftAtLast-- <= 0)) break;
      matches.set(
        toScanIndex(matchedRows.rows[matchIndex]! - rows.first, allRows),
        lineAt(matchedRows, matchIndex, stream),
      );
    }
    const read = ({ first, end }: RowRange) =>
      Array.from({ length: end - first }, (_, offset) =>
        lineAt(allRows, toScanIndex(first + offset, allRows), stream),
      );

    if (!streams.has(stream))
      streams.set(stream, { window: new ContextWindow(inScanOrder, () => ++groups), buffered: [] });
    const state = streams.get(stream)!;
    budget.release(estimateRetainedBytes(state));
    yield* bufferGroups(state, state.window.push(allRows.count, matches, read));
    budget.reserve(estimateRetainedBytes(state));
    if (state.window.remainingAfter > 0) awaitingContext.add(stream);
    else awaitingContext.delete(stream);
  }
  for (const { buffered } of streams.values()) if (buffered.length > 0) yield buffered;
}

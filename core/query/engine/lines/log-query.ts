/**
 * Executes a log query. It reads the matching lines in order, and then applies the pagination
 * cursor, `interval` sampling, global stages such as `sort`, and the limit.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { isExtensionStage } from "../../../logql/stages/reorder.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { BadRequest } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import type { ContextSize } from "../../../ports/query-service.ts";
import type { Position } from "../cursor.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { planLogScan } from "../plan/physical.ts";
import type { LogPlan } from "../plan/plan.ts";
import { getSplitIndex } from "../plan/time-splits.ts";
import { createBudget } from "../runtime/budget.ts";
import type { QueryContext } from "../scan/query-context.ts";
import { applyGlobalStages, chooseScanOrder, createDistinctFilter } from "./global-stages.ts";
import { readMatchesWithContext } from "./match-context.ts";
import {
  collectLines,
  estimateBatchMemory,
  type LinesInput,
  type OrderedLine,
  readOrderedLines,
} from "./ordered-rows.ts";
import { readSequenceLines, readSequenceLinesWithContext } from "./sequence-lines.ts";
import { TopLines } from "./top-lines.ts";

type LineBatches = AsyncIterable<readonly OrderedLine[]>;
type LineFilter = (line: OrderedLine) => boolean;

interface LogQueryOptions {
  /** The query resumes after this position. */
  readonly after?: Position | undefined;
  /** Skips looking for one more line past the limit. `hasMore` is then meaningless. */
  readonly skipsHasMoreCheck?: boolean;
}

const BATCH_LINES = 1024;

/**
 * One execution of a log query. Iterate `lines` or `withContext`, then read `position` and
 * `hasMore` to paginate.
 */
export class LogQuery {
  /** The position after the last returned line, in scan order. */
  position: Position | undefined;
  /** Whether the limit left lines out. Known once all lines have been taken. */
  hasMore = false;
  readonly budget: MemoryReservation;
  readonly #plan: LogPlan;
  readonly #context: QueryContext;
  readonly #options: LogQueryOptions;

  constructor(plan: LogPlan, limits: Limits, context: QueryContext, options: LogQueryOptions = {}) {
    this.budget = createBudget(limits.maxQueryMemoryBytes, context.memory);
    this.#plan = plan;
    this.#context = context;
    this.#options = options;
  }

  /** Streams the lines, unless a stage such as `sort` needs all of them first. */
  async *lines(): AsyncGenerator<readonly OrderedLine[]> {
    const { log, matchers, limit, interval } = this.#plan;
    const { after, skipsHasMoreCheck } = this.#options;
    const { budget } = this;
    const context = this.#context;
    const consumer = planLogScan(log);
    const pipeline = new LinePipeline(consumer.log, context);
    const { from, through } = this.#getRemainingRange();
    if (from >= through) return;
    const order = chooseScanOrder(pipeline.globalStages, this.#plan);
    const { neededLines } = order;
    const filters = interval > 0n ? [intervalFilter(this.#plan)] : [];
    // Leading `distinct` stages run as streaming filters. The other stages need all lines first.
    const blockingStages = [...pipeline.globalStages];
    for (; blockingStages[0]?.kind === "distinct"; blockingStages.shift())
      filters.push(createDistinctFilter(blockingStages[0].names, budget));
    // Also read the lines that the cursor skips, and one more that shows whether any are left.
    const extraLines = (after?.count ?? 0) + (skipsHasMoreCheck ? 0 : 1);
    const input: LinesInput = {
      pipeline,
      request: { matchers, from, through, direction: order.direction, consumer },
      limit: filters.length > 0 ? Infinity : neededLines + extraLines,
      budget,
      context,
    };
    if (blockingStages.length === 0)
      return yield* this.#take(readLines(input), filters, {
        limit,
        detectsMore: !skipsHasMoreCheck,
      });

    yield* this.#runBlockingStages(blockingStages, input, filters, neededLines);
  }

  /** Reads up to `neededLines` lines, and only then applies the stages and the query's limit. */
  async *#runBlockingStages(
    blockingStages: LinePipeline["globalStages"],
    input: LinesInput,
    filters: LineFilter[],
    neededLines: number,
  ): AsyncGenerator<readonly OrderedLine[]> {
    const { direction, limit } = this.#plan;
    const { request, budget, context } = input;
    const pacer = new Pacer(context.clock, context.signal);
    const readInOrder = () =>
      this.#take(readLines(input), filters, { limit: neededLines, detectsMore: false });
    let all: OrderedLine[];
    if (blockingStages[0]!.kind === "sort") {
      const top = new TopLines(blockingStages, limit, input);
      // The filters depend on the order of the lines, and files have an order of their own.
      const needsOrder = filters.length > 0 || context.scanner.sequences !== undefined;
      await (needsOrder ? top.addOrdered(readInOrder()) : top.addUnordered(request.consumer!.log));
      all = await top.finish(pacer);
    } else {
      all = await collectLines(readInOrder(), budget);
    }
    const directions = { scanned: request.direction, requested: direction, pacer };
    const result = (await applyGlobalStages(all, blockingStages, directions)).slice(0, limit);
    budget.release(estimateBatchMemory(all.splice(0)));
    for (let first = 0; first < result.length; first += BATCH_LINES)
      yield result.slice(first, first + BATCH_LINES);
  }

  /** Yields the matches within the limit, grouped with their context lines. */
  async *withContext(contextSize: ContextSize): AsyncGenerator<readonly OrderedLine[]> {
    const { log, from, through, direction, limit } = this.#plan;
    const context = this.#context;
    // Omit `consumer`, which would let the scanner skip the non-matching lines that serve as
    // context.
    const request = { matchers: log.matchers, from, through, direction };
    const sequences = context.scanner.sequences?.(request, context);
    if (sequences !== undefined) {
      const pipeline = new LinePipeline(log, context);
      const input = { pipeline, request, limit, budget: this.budget, context };
      this.hasMore = yield* readSequenceLinesWithContext(sequences, input, contextSize);
      return;
    }
    // Groups do not arrive in time order, so a limit needs a first scan to find the last match to
    // return.
    if (Number.isFinite(limit)) {
      // The lines are discarded. Reading them sets `position` and `hasMore`.
      for await (const _ of this.lines());
      if (this.position === undefined) return;
    }
    const options = { contextSize, lastMatch: this.position, budget: this.budget };
    yield* readMatchesWithContext(this.#plan, options, context);
  }

  #getRemainingRange(): { from: bigint; through: bigint } {
    const { from, through, direction } = this.#plan;
    const time = this.#options.after?.time;
    if (time === undefined) return { from, through };
    if (time < from || time >= through)
      throw new BadRequest(`cursor is at ${time}, outside the requested time range`);
    return direction === "forward" ? { from: time, through } : { from, through: time + 1n };
  }

  /** Yields the first lines after the cursor that pass the filters. */
  async *#take(
    batches: LineBatches,
    filters: LineFilter[],
    { limit, detectsMore }: { limit: number; detectsMore: boolean },
  ) {
    const { after } = this.#options;
    let skipped = 0;
    for await (const batch of batches) {
      const passed = batch.filter((line) => {
        // Skip the lines at the cursor's timestamp that earlier pages returned.
        if (line.time === after?.time && skipped++ < after.count) return false;
        return filters.every((filter) => filter(line));
      });
      const taken = passed.slice(0, limit);
      limit -= taken.length;
      if (taken.length > 0) {
        this.position = advancePosition(this.position ?? after, taken);
        yield taken;
      }
      this.hasMore = detectsMore && taken.length < passed.length;
      // Stop at the limit or, with `detectsMore`, at the first line beyond it.
      if (detectsMore ? this.hasMore : limit <= 0) return;
    }
  }
}

/**
 * Reads the lines in time order, or in file order if the scanner reads local files and so provides
 * `sequences`.
 */
function readLines(input: LinesInput): LineBatches {
  const sequences = input.context.scanner.sequences?.(input.request, input.context);
  return sequences === undefined ? readOrderedLines(input) : readSequenceLines(sequences, input);
}

function advancePosition(position: Position | undefined, lines: readonly OrderedLine[]): Position {
  const { time } = lines.at(-1)!;
  // Count the trailing lines that share the last timestamp.
  const count = lines.length - 1 - lines.findLastIndex((line) => line.time !== time);
  return { time, count: count + (position?.time === time ? position.count : 0) };
}

/** Passes lines that are at least `interval` apart. As in Loki, each time split starts anew. */
function intervalFilter({ interval, splitMs }: LogPlan): LineFilter {
  let last: bigint | undefined;
  return ({ time }) => {
    const isNear = last !== undefined && time - last < interval && last - time < interval;
    if (isNear && getSplitIndex(time, splitMs) === getSplitIndex(last!, splitMs)) return false;
    last = time;
    return true;
  };
}

/**
 * Throws BadRequest if the query cannot be paginated. A cursor is only a position in time order, so
 * it cannot resume a global stage or interval sampling.
 */
export function checkCursor(expr: LogExpr, interval: bigint): void {
  const global = expr.stages.find(isExtensionStage);
  if (global !== undefined)
    throw new BadRequest(`a cursor cannot be combined with | ${global.kind}`);
  if (interval > 0n) throw new BadRequest("a cursor cannot be combined with an interval");
}

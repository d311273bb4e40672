/** The operators of a log query above the merge: cursor, interval, global stages and limit. */
import { Pacer } from "../../concurrency/pacer.ts";
import { isBeyond } from "../../logql/stages/reorder.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Position } from "../cursor.ts";
import { planLogScan } from "../plan/physical.ts";
import type { LogPlan } from "../plan/plan.ts";
import { Budget } from "../runtime/budget.ts";
import type { QueryContext } from "../runtime/context.ts";
import { Distinct, orderLines, scanOrder } from "./global-stages.ts";
import { IntervalSampler } from "./interval.ts";
import { type LinesInput, lineMemory, type OrderedLine, orderedLines } from "./ordered-rows.ts";
import { LinePipeline } from "./pipeline.ts";

type LineBatches = AsyncIterable<readonly OrderedLine[]>;

export interface LogQueryOptions {
  /** Continues behind this position. */
  readonly after?: Position | undefined;
  /** Replaces the merge by time, for a source with an order of its own. */
  readonly read?: (input: LinesInput) => LineBatches;
  /** Saves the search for one line past the limit; `rest` is then not set. */
  readonly ignoresRest?: boolean;
}

const BATCH_LINES = 1024;

export class LogQuery {
  /** Where the next page starts, if there is one. Known once all lines have been taken. */
  rest: Position | undefined;
  readonly budget: Budget;
  readonly #plan: LogPlan;
  readonly #context: QueryContext;
  readonly #options: LogQueryOptions;

  constructor(
    plan: LogPlan,
    limits: { readonly maxQueryMemoryBytes: number },
    context: QueryContext,
    options: LogQueryOptions = {},
  ) {
    this.budget = new Budget(limits.maxQueryMemoryBytes, context.memory);
    this.#plan = plan;
    this.#context = context;
    this.#options = options;
  }

  /** Streams the lines, unless a stage such as `sort` needs all of them first. */
  async *lines(): AsyncGenerator<readonly OrderedLine[]> {
    const { log, matchers, direction, limit, interval } = this.#plan;
    const { after, read = orderedLines, ignoresRest } = this.#options;
    const { budget } = this;
    const context = this.#context;
    const consumer = planLogScan(log);
    const pipeline = new LinePipeline(consumer.log, context);
    const { from, through } = this.#range();
    if (from >= through) return;
    const order = scanOrder(pipeline.globalStages, this.#plan);
    const enough = order.enough ?? Infinity;
    const distinct = new Distinct(pipeline.globalStages, (bytes) => budget.hold(bytes));
    const dropsLines = distinct.count > 0 || interval > 0n;
    const merged = read({
      pipeline,
      request: { matchers, from, through, direction: order.direction, consumer },
      limit: dropsLines ? Infinity : enough + (after?.count ?? 0) + (ignoresRest ? 0 : 1),
      budget,
      context,
    });
    const lines = this.#filter(merged, distinct);
    const blocking = pipeline.globalStages.slice(distinct.count);
    if (blocking.length === 0) return yield* this.#limit(lines, limit, !ignoresRest);

    const all: OrderedLine[] = [];
    for await (const batch of this.#limit(lines, enough, false)) {
      for (const line of batch) {
        budget.hold(lineMemory(line));
        all.push(line);
      }
    }
    const pacer = new Pacer(context.clock, context.signal);
    const directions = { scanned: order.direction, wanted: direction, pacer };
    const result = (await orderLines(all, blocking, directions)).slice(0, limit);
    for (const line of all.splice(0)) budget.release(lineMemory(line));
    for (let at = 0; at < result.length; at += BATCH_LINES)
      yield result.slice(at, at + BATCH_LINES);
  }

  #range(): { from: bigint; through: bigint } {
    const { from, through, direction } = this.#plan;
    const time = this.#options.after?.time;
    if (time === undefined) return { from, through };
    if (time < from || time >= through)
      throw new BadRequest(`cursor is at ${time}, outside of the time asked for`);
    return direction === "forward" ? { from: time, through } : { from, through: time + 1n };
  }

  /** Drops the lines before the cursor, those within the interval, and repeated values. */
  async *#filter(batches: LineBatches, distinct: Distinct): LineBatches {
    const { after } = this.#options;
    const sampling = new IntervalSampler(this.#plan.interval, this.#plan.splitMs);
    let skipped = 0;
    for await (const batch of batches) {
      yield batch.filter(({ time, labels }) => {
        if (time === after?.time && skipped++ < after.count) return false;
        return sampling.takes(time) && distinct.takes(labels);
      });
    }
  }

  async *#limit(batches: LineBatches, limit: number, findsRest: boolean): LineBatches {
    let remaining = limit;
    let { time: last, count } = this.#options.after ?? { time: 0n, count: 0 };
    for await (const batch of batches) {
      const taken = batch.length <= remaining ? batch : batch.slice(0, remaining);
      remaining -= taken.length;
      if (taken.length > 0) yield taken;
      if (!findsRest && remaining <= 0) return;
      for (const { time } of taken) {
        count = time === last ? count + 1 : 1;
        last = time;
      }
      if (taken.length === batch.length) continue;
      this.rest = { time: last, count };
      return;
    }
  }
}

/** A cursor is a position in the stored order, so it cannot follow an order that the query makes. */
export function checkCursor(expr: LogExpr, interval: bigint): void {
  const global = expr.stages.find(isBeyond);
  if (global !== undefined) throw new BadRequest(`a cursor cannot go with | ${global.kind}`);
  if (interval > 0n) throw new BadRequest("a cursor cannot go with an interval");
}

/**
 * The answer of a log query line by line: what is in the scan's order goes through as it comes, and
 * only stages that look at all lines (`sort`, `last` and their like) make it wait for them.
 */

import { Pacer } from "../../concurrency/pacer.ts";
import { compilePipeline } from "../../logql/stages/pipeline.ts";
import { isBeyond } from "../../logql/stages/reorder.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Position } from "../cursor.ts";
import type { QueryParams } from "../plan/params.ts";
import { withMatchers } from "../plan/scans.ts";
import { indexMatchers } from "../plan/stream-matchers.ts";
import { Budget } from "../runtime/budget.ts";
import type { QueryContext } from "../runtime/context.ts";
import { Distinct, orderLines, scanOrder } from "./global-stages.ts";
import { Thinning } from "./interval.ts";
import { type OrderedLine, type OrderedParts, orderedLines } from "./ordered-lines.ts";

/** Lines handed out together when all had to be waited for. */
const BATCH_LINES = 1024;

/** Gives the lines that the stages leave, in the direction of the request. */
export type ReadOrdered = (parts: OrderedParts) => AsyncIterable<readonly OrderedLine[]>;

export class LineRun {
  /** Where the lines go on; known when all have been taken. */
  rest: Position | undefined;
  readonly #expr: LogExpr;
  readonly #params: QueryParams;
  readonly #context: QueryContext;
  readonly #after: Position | undefined;
  readonly #readOrdered: ReadOrdered;

  /**
   * Lines after a position are those that a query without it would give after that one. They come from the context's
   * scanner, or from whoever has another order for them than that of time.
   */
  constructor(
    expr: LogExpr,
    params: QueryParams,
    context: QueryContext,
    { after, readOrdered = orderedLines }: { after?: Position; readOrdered?: ReadOrdered } = {},
  ) {
    this.#expr = expr;
    this.#params = params;
    this.#context = context;
    this.#after = after;
    this.#readOrdered = readOrdered;
  }

  async *lines(): AsyncGenerator<readonly OrderedLine[]> {
    const { search, clock, signal, scanner, stats, memory } = this.#context;
    const { limits, direction, limit } = this.#params;
    const budget = new Budget(limits.maxQueryMemoryBytes, memory);
    const now = () => clock.now();
    const pipeline = compilePipeline(this.#expr, { search, now, categorize: true });
    const { tail } = pipeline;
    const order = scanOrder(tail, { direction, limit });
    const distinct = new Distinct(tail, (bytes) => budget.hold(bytes));
    const { from, through } = this.#bounds();
    if (from >= through) return;

    const isThinned = distinct.count > 0 || this.#params.interval > 0n;
    const request = {
      matchers: withMatchers(this.#expr.matchers, indexMatchers(this.#expr.stages)),
      from,
      through,
      direction: order.direction,
      stats,
      reader: this.#expr,
      ...(memory && { memory }),
      ...(signal === undefined ? {} : { signal }),
    };
    const pacer = new Pacer(clock, signal);
    const scanned = this.#readOrdered({
      pipeline,
      scanner,
      request,
      budget,
      clock,
      pacer,
      // One more tells whether there are more.
      wanted: isThinned ? Number.POSITIVE_INFINITY : enoughOf(order) + this.#skipped + 1,
    });
    const kept = this.#keep(scanned, distinct);
    const rest = tail.slice(distinct.count);
    if (rest.length === 0) {
      yield* this.#upTo(limit, kept);
      return;
    }
    const all: OrderedLine[] = [];
    for await (const batch of upTo(enoughOf(order), kept)) {
      for (const line of batch) budget.hold(120 + 2 * line.line.length);
      all.push(...batch);
    }
    const ordered = await orderLines(all, rest, {
      scanned: order.direction,
      wanted: direction,
      pacer,
    });
    for (let at = 0; at < ordered.length && at < limit; at += BATCH_LINES) {
      yield ordered.slice(at, Math.min(limit, at + BATCH_LINES));
    }
  }

  get #skipped(): number {
    return this.#after?.count ?? 0;
  }

  #bounds(): { from: bigint; through: bigint } {
    const { start: from, end: through, direction } = this.#params;
    if (this.#after === undefined) return { from, through };
    const { time } = this.#after;
    if (time < from || time >= through) {
      throw new BadRequest(`cursor is at ${time}, outside of the time asked for`);
    }
    return direction === "forward" ? { from: time, through } : { from, through: time + 1n };
  }

  /** Without what the cursor has seen, repeats, and lines that are too close. */
  async *#keep(
    batches: AsyncIterable<readonly OrderedLine[]>,
    distinct: Distinct,
  ): AsyncGenerator<readonly OrderedLine[]> {
    const thinning = new Thinning(
      this.#params.interval,
      this.#params.limits.splitQueriesByIntervalMs,
    );
    let skip = this.#skipped;
    for await (const batch of batches) {
      let seen = 0;
      while (seen < batch.length && skip > 0 && batch[seen]!.time === this.#after!.time) {
        seen++;
        skip--;
      }
      const rows = seen === 0 ? batch : batch.slice(seen);
      yield rows.filter(({ time, labels }) => thinning.takes(time) && distinct.takes(labels));
    }
  }

  /** Up to the limit; leaves in `rest` where the lines go on. */
  async *#upTo(
    limit: number,
    batches: AsyncIterable<readonly OrderedLine[]>,
  ): AsyncGenerator<readonly OrderedLine[]> {
    let left = limit;
    let last = this.#after ?? { time: 0n, count: 0 };
    for await (const batch of batches) {
      const given = batch.length <= left ? batch : batch.slice(0, left);
      for (const { time } of given) {
        last = { time, count: time === last.time ? last.count + 1 : 1 };
      }
      left -= given.length;
      if (given.length > 0) yield given;
      if (given.length < batch.length) {
        this.rest = last;
        return;
      }
    }
  }
}

/** A cursor is a place in the lines as they are stored: an order that the query makes has none. */
export function checkCursor(expr: LogExpr, interval: bigint): void {
  const beyond = expr.stages.find(isBeyond);
  if (beyond !== undefined) throw new BadRequest(`a cursor cannot go with | ${beyond.kind}`);
  if (interval > 0n) throw new BadRequest("a cursor cannot go with an interval");
}

function enoughOf({ enough }: { enough: number | undefined }): number {
  return enough ?? Number.POSITIVE_INFINITY;
}

async function* upTo<T>(
  limit: number,
  batches: AsyncIterable<readonly T[]>,
): AsyncGenerator<readonly T[]> {
  let left = limit;
  for await (const batch of batches) {
    yield batch.length <= left ? batch : batch.slice(0, left);
    left -= batch.length;
    if (left <= 0) return;
  }
}

/** Log queries: the lines of all blocks, through the stages, in order, up to the limit. */

import { BufferLoan } from "../bytes/spare.ts";
import { compareText } from "../bytes/text.ts";
import { rowsWithin } from "../chunk/merge.ts";
import { Pacer } from "../concurrency/pacer.ts";
import type { RowRange } from "../logql/stages/machine.ts";
import { compilePipeline, type Pipeline, type Survivors } from "../logql/stages/pipeline.ts";
import type { Block, StreamBlock } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import type { ResultEntry, ResultStream, StreamsResult } from "../model/result.ts";
import {
  Distinct,
  type LabelledLine,
  orderLines,
  type ScanOrder,
  scanOrder,
} from "./operators/global-stages.ts";
import { Thinning } from "./operators/interval.ts";
import { Stretches } from "./operators/pipeline.ts";
import type { LogPlan } from "./plan/plan.ts";
import { spansPieces } from "./plan/time-splits.ts";
import type { Budget } from "./runtime/budget.ts";
import type { QueryContext } from "./runtime/context.ts";
import { bytesOf, type Candidate, candidatesOf, Sequence, timeOf } from "./sequence.ts";

export async function runLogs(
  plan: LogPlan,
  context: QueryContext,
  budget: Budget,
): Promise<StreamsResult> {
  const pacer = new Pacer(context.clock, context.signal);
  const stretches = new Stretches({ clock: context.clock, pacer });
  const run = new LogRun(plan, context, { budget, stretches });
  const { matchers, from, through } = plan;
  const request = {
    matchers,
    from,
    through,
    direction: run.order.direction,
    reader: plan.log,
    loan: new BufferLoan(),
    ...(context.memory && { memory: context.memory }),
    stats: context.stats,
    ...(context.signal === undefined ? {} : { signal: context.signal }),
  };
  try {
    for await (const block of from < through ? context.scanner.scan(request) : []) {
      await pacer.step();
      if (!(await run.take(block))) break;
    }
    return await run.finish(pacer);
  } finally {
    // Lines that waited are made only at the finish.
    request.loan.end();
  }
}

/** Bytes of blocks that may be kept for the sake of lines that are not made yet. */
const KEPT_BYTES_MAX = 4 << 20;

class LogRun {
  readonly order: ScanOrder;
  readonly #plan: LogPlan;
  readonly #context: QueryContext;
  readonly #budget: Budget;
  readonly #stretches: Stretches;
  readonly #pipeline: Pipeline;
  readonly #sequence: Sequence;
  readonly #thinning: Thinning;
  readonly #distinct: Distinct;
  readonly #lines: LabelledLine[] = [];
  #seenBytes = 0;

  constructor(
    plan: LogPlan,
    context: QueryContext,
    { budget, stretches }: { budget: Budget; stretches: Stretches },
  ) {
    const { search, clock } = context;
    this.#plan = plan;
    this.#context = context;
    this.#budget = budget;
    this.#stretches = stretches;
    const now = () => clock.now();
    this.#pipeline = compilePipeline(plan.log, { search, now, categorize: true });
    this.order = scanOrder(this.#pipeline.tail, plan);
    this.#sequence = new Sequence(this.order.direction);
    this.#thinning = new Thinning(plan.interval, plan.splitMs);
    this.#distinct = new Distinct(this.#pipeline.tail, (bytes) => budget.hold(bytes));
  }

  /** False when the answer is complete. */
  async take({ stream, block }: StreamBlock): Promise<boolean> {
    if (block.rows === 0) return true;
    const edge = this.order.direction === "forward" ? 0 : block.rows - 1;
    if (!this.#accept(this.#sequence.takeBefore(block.times[edge]!))) return false;
    const wanted = this.#wanted;
    const range = this.#usefulRows(block, wanted);
    if (range.first === range.end) return true;
    const pipeline = this.#pipeline.forStream(stream);
    const survivors = await this.#stretches.survivors(pipeline, block, range, {
      backward: this.order.direction === "backward",
      ...(wanted === Number.POSITIVE_INFINITY ? {} : { limit: wanted }),
    });
    this.#context.stats.postFilterLines += survivors.count;
    this.#collect({ stream, block }, survivors, wanted);
    return true;
  }

  async finish(pacer: Pacer): Promise<StreamsResult> {
    this.#accept(this.#sequence.takeAll());
    const { direction, limit } = this.#plan;
    const stages = this.#pipeline.tail.slice(this.#distinct.count);
    const ordered = await orderLines(this.#lines, stages, {
      scanned: this.order.direction,
      wanted: direction,
      pacer,
    });
    const lines = ordered.slice(0, limit);
    const sorted = stages.some(({ kind }) => kind === "sort");
    return { kind: "streams", streams: this.#streamsOf(lines, sorted) };
  }

  /** Lines that may still be waiting: those beyond can only be part of the answer if something drops others. */
  get #wanted(): number {
    if (this.order.enough === undefined || this.#plan.interval > 0n || this.#distinct.count > 0) {
      return Number.POSITIVE_INFINITY;
    }
    return this.order.enough - this.#lines.length;
  }

  /** Rows in the time asked for, without those that come too late for the answer. */
  #usefulRows(block: Block, wanted: number): RowRange {
    const { from, through } = this.#plan;
    const cut = this.#sequence.cut(wanted);
    if (cut === undefined) return rowsWithin(block, from, through);
    return this.order.direction === "forward"
      ? rowsWithin(block, from, cut < through ? cut + 1n : through)
      : rowsWithin(block, cut > from ? cut : from, through);
  }

  /** Takes the survivors of a block that may become part of the answer. */
  #collect({ stream, block }: StreamBlock, survivors: Survivors, wanted: number): void {
    this.#seenBytes += block.text.length;
    const isKept = this.#seenBytes <= KEPT_BYTES_MAX && !survivors.isChanged;
    const fresh = candidatesOf({ stream, block }, survivors, isKept);
    if (this.order.direction === "backward") fresh.reverse();
    this.#budget.hold(bytesOf(fresh));
    this.#budget.release(this.#sequence.add(fresh, wanted));
  }

  /** The next lines of the sequence. False when there are enough. */
  #accept(candidates: readonly Candidate[]): boolean {
    const enough = this.order.enough ?? Number.POSITIVE_INFINITY;
    for (const candidate of candidates) {
      if (this.#lines.length >= enough) break;
      const { labels, line, index, bytes } = candidate;
      const time = timeOf(candidate);
      if (this.#thinning.takes(time) && this.#distinct.takes(labels)) {
        this.#lines.push({
          time,
          labels,
          line: typeof line === "string" ? line : line.line(index),
        });
      } else {
        this.#budget.release(bytes);
      }
    }
    return this.#lines.length < enough;
  }

  #streamsOf(lines: readonly LabelledLine[], sorted: boolean): ResultStream[] {
    const streams = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
    for (const { time, labels: set, line } of lines) {
      const { key, labels, metadata, parsed } = set;
      let stream = streams.get(key);
      if (stream === undefined) streams.set(key, (stream = { labels, entries: [] }));
      stream.entries.push({ time, line, metadata, parsed });
    }
    if (sorted) return [...streams.values()];
    const { from, through, direction, limit, splitMs } = this.#plan;
    const reached = lines.length >= limit ? lines.at(-1)?.time : undefined;
    const descending =
      direction === "backward" &&
      spansPieces({ start: from, end: through, direction }, splitMs, reached);
    return [...streams]
      .sort(([a], [b]) => (descending ? compareText(b, a) : compareText(a, b)))
      .map(([, stream]) => stream);
  }
}

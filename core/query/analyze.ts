/** The measurements of `explain` with `analyze`. */
import { rowsWithin } from "../chunk/merge.ts";
import { Pacer } from "../concurrency/pacer.ts";
import { printStage } from "../logql/syntax/print.ts";
import type { StreamBlock, StreamId } from "../model/block.ts";
import { LimitExceeded } from "../model/errors.ts";
import type { ScanStats } from "../model/stats.ts";
import { addStats, newScanStats } from "../model/stats.ts";
import type { Reading } from "./limits/estimate.ts";
import { LinePipeline } from "./operators/pipeline.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import { partialPipeline } from "./plan/distribution.ts";
import type { MetricScan } from "./plan/physical.ts";
import type { LogPlan, Plan } from "./plan/plan.ts";
import type { QueryContext, ScanContext, Scanner, ScanRequest } from "./runtime/context.ts";

/** What one scan did in the real execution. */
export interface ScanMeasure {
  readonly stats: ScanStats;
  readonly streams: number;
  /** Stored blocks that were decoded. */
  readonly blocks: number;
  /** Milliseconds spent waiting for data, and the rest of the scan's time. */
  readonly readMs: number;
  readonly workMs: number;
}

/** The lines in a scan's range, and for each of its pipelines those left after each stage. */
export interface StageCounts {
  readonly lines: number;
  readonly pipelines: readonly {
    readonly stages: readonly { readonly stage: string; readonly lines: number }[];
  }[];
}

/** Every prefix of a pipeline is run, so the work grows with the square of its length. */
const STAGES_MAX = 100;

/** Gives each scan its own statistics, and changes nothing else about it. */
export class MeasuringScanner implements Scanner {
  readonly measures: ScanMeasure[] = [];
  /** The range that an ordered scan had covered when its consumer had enough. */
  covered: Pick<ScanRequest, "from" | "through"> | undefined;
  readonly #scanner: Scanner;

  constructor(scanner: Scanner) {
    this.#scanner = scanner;
  }

  async *scan(request: ScanRequest, context: ScanContext): AsyncIterable<StreamBlock> {
    const { stats, finish } = this.#begin(context);
    const streams = new Set<StreamId>();
    try {
      for await (const next of this.#scanner.scan(request, { ...context, stats })) {
        stats.streams = streams.add(next.stream).size;
        const { times, rows } = next.block;
        const { from, through } = request;
        this.covered =
          request.direction === "forward"
            ? { from, through: times[0]! }
            : { from: times[rows - 1]! + 1n, through };
        yield next;
      }
      this.covered = undefined;
    } finally {
      finish();
    }
  }

  async aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext) {
    const { stats, finish } = this.#begin(context);
    await this.#scanner.aggregate(plan, leaves, { ...context, stats });
    finish();
  }

  #begin({ clock, stats: total }: ScanContext) {
    const stats = newScanStats();
    const startMs = clock.ticksMs();
    const finish = () => {
      const ms = clock.ticksMs() - startMs;
      // Downloads overlap, so their sum may exceed the elapsed time.
      const readMs = Math.min(ms, stats.chunksDownloadMs);
      addStats(total, stats);
      this.measures.push({
        stats,
        streams: stats.streams,
        blocks: stats.blocksRead,
        readMs,
        workMs: ms - readMs,
      });
    };
    return { stats, finish };
  }
}

/** A scan and its pipelines as they were written. */
export interface WrittenScan extends Reading {
  readonly pipelines: readonly Pick<LogPlan, "log" | "from" | "through">[];
}

/** Throws LimitExceeded for a pipeline that is too long to count. */
export function writtenScans(plan: Plan): WrittenScan[] {
  const scans: WrittenScan[] =
    plan.kind === "log"
      ? [{ ...plan, pipelines: [plan] }]
      : plan.scans.map((scan) => ({
          ...scan,
          pipelines: scan.reads.map((read) => ({ ...read, log: read.aggregation.range.log })),
        }));
  for (const { log } of scans.flatMap(({ pipelines }) => pipelines)) {
    if (log.stages.length <= STAGES_MAX) continue;
    throw new LimitExceeded(
      "explain_stages",
      `too many stages to measure each of them (explain_stages: ${log.stages.length}, limit: ${STAGES_MAX})`,
    );
  }
  return scans;
}

/** A separate pass over the text: the real execution reorders stages and never sees most lines. */
export async function countStages(scan: WrittenScan, outer: QueryContext): Promise<StageCounts> {
  const context = { ...outer, stats: newScanStats() };
  const pacer = new Pacer(context.clock, context.signal);
  const counters = scan.pipelines.map(({ log, from, through }) => {
    const { stages } = partialPipeline(log);
    return {
      from: from > scan.from ? from : scan.from,
      through: through < scan.through ? through : scan.through,
      prefixes: stages.map(
        (_, at) => new LinePipeline({ ...log, stages: stages.slice(0, at + 1) }, context),
      ),
      stages: stages.map((stage) => ({ stage: printStage(stage), lines: 0 })),
    };
  });
  const { matchers, from, through } = scan;
  let lines = 0;
  for await (const input of context.scanner.scan(
    { matchers, from, through, direction: "forward" },
    context,
  )) {
    const { first, end } = rowsWithin(input.block, from, through);
    lines += end - first;
    for (const counter of counters) {
      const rows = rowsWithin(input.block, counter.from, counter.through);
      for (const [at, prefix] of counter.prefixes.entries()) {
        const { count } = await prefix.run(input, rows);
        counter.stages[at]!.lines += count;
        await pacer.step();
        if (count === 0) break;
      }
    }
  }
  return { lines, pipelines: counters.map(({ stages }) => ({ stages })) };
}

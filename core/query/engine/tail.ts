/**
 * Tails a log query: first the newest historical lines, then live ones. An optional delay lets
 * lines from slow senders be sorted into order.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelsKey } from "../../lib/labels/labels.ts";
import { TRAITS } from "../../logql/stages/traits.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { compareBigInts } from "../../model/bigints.ts";
import type { StreamBlock, StreamId } from "../../model/block.ts";
import { EmittedLines } from "../../model/emitted-lines.ts";
import type { QueryResult } from "../../model/result.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type {
  TailBatch,
  TailEntry,
  TailFilter,
  TailRequest,
  TailSelect,
} from "../../ports/tail.ts";
import { LinePipeline } from "./operators/pipeline.ts";
import type { PipelineContext } from "./runtime/context.ts";

/** Subscribes to the incoming lines of matching streams. */
export type SubscribeToTail = (tenant: Tenant, select: TailSelect) => TailSubscription;

/**
 * A buffer of live lines. `wait` waits for new lines, and `take` empties the buffer. `dropped`
 * lists the lines that were lost because the reader fell behind.
 */
export interface TailSubscription {
  take(): {
    rows: StreamBlock[];
    dropped: { stream: StreamId; time: bigint }[];
    /** The number of dropped lines beyond those listed. */
    unlistedDropCount?: number;
  };
  /** From now on, ignores the lines of streams that fail the test. */
  acceptOnly(accepts: (stream: StreamId) => boolean): void;
  wait(signal: AbortSignal): Promise<void>;
  close(): void;
}

interface TailDeps extends PipelineContext {
  readonly tenant: Tenant;
  readonly expr: LogExpr;
  readonly request: TailRequest;
  readonly follow: SubscribeToTail;
  /** Runs a backward query for the historical lines. */
  readonly history: (start: bigint, end: bigint) => Promise<QueryResult>;
  readonly signal: AbortSignal;
}

/**
 * Yields the history as one batch, then batches of live lines until the signal aborts. Live lines
 * that were already in the history are skipped.
 */
export async function* tail(deps: TailDeps): AsyncGenerator<TailBatch> {
  const { tenant, expr, request, follow, clock, signal } = deps;
  const pipeline = new LinePipeline(expr, deps);
  // Subscribe before reading the history, so that no line falls between the two.
  const filter = createTailFilter(request.query, expr, deps);
  const subscription = follow(tenant, { matchers: expr.matchers, filter });
  try {
    const historyEnd = clock.now();
    const historyEntries = toTailEntries(await deps.history(request.start, historyEnd));
    const emitted = new EmittedLines();
    for (const entry of historyEntries) emitted.add(getEntryKey(entry));
    // The entries are removed, or they would stay in memory for as long as the tail runs.
    if (historyEntries.length > 0) yield { entries: historyEntries.splice(0) };
    while (!signal.aborted) {
      await subscription.wait(signal);
      if (request.delayMs > 0) await clock.sleep(request.delayMs, signal);
      if (signal.aborted) return;
      const { rows, dropped, unlistedDropCount = 0 } = subscription.take();
      const entries = rows
        .flatMap((block) => runPipeline(pipeline, block))
        // A line newer than `historyEnd` cannot be in the history. An older line is dropped if the
        // history had it.
        .filter((entry) => entry.time > historyEnd || !emitted.consume(getEntryKey(entry)))
        .sort((a, b) => compareBigInts(a.time, b.time));
      // After this window, no historical line can arrive again.
      if (clock.now() > historyEnd + DEDUPLICATION_WINDOW_NS) emitted.clear();
      if (entries.length === 0 && dropped.length === 0 && unlistedDropCount === 0) continue;
      yield {
        entries,
        ...(dropped.length > 0 && {
          dropped: dropped.map(({ stream, time }) => ({ time, labels: stream.labels })),
        }),
        ...(unlistedDropCount > 0 && { unlistedDropCount }),
      };
    }
  } finally {
    subscription.close();
  }
}

/** Returns undefined if the query keeps every line. */
export function createTailFilter(
  query: string,
  expr: LogExpr,
  context: PipelineContext,
): TailFilter | undefined {
  if (!expr.stages.some(({ kind }) => TRAITS[kind].isFilter)) return undefined;
  const pipeline = new LinePipeline(expr, context);
  const pacer = new Pacer(context.clock, context.signal);
  const findRows = async (input: StreamBlock) => {
    await pacer.step();
    return (await pipeline.run(input)).rows;
  };
  return { query, findRows };
}

/** How long a line from the history may still arrive through the subscription. */
const DEDUPLICATION_WINDOW_NS = 60_000n * NS_PER_MS;

function runPipeline(pipeline: LinePipeline, { stream, block }: StreamBlock): TailEntry[] {
  const passed = pipeline.runSync({ stream, block });
  return Array.from(passed.rows, (_, index) => {
    const { labels, metadata, parsed } = passed.labelsOf(index);
    return { time: passed.time(index), line: passed.line(index), labels, metadata, parsed };
  });
}

/**
 * Flattens a backward query's result into entries, oldest first. Equal timestamps of one stream end
 * up in arrival order.
 */
function toTailEntries(result: QueryResult): TailEntry[] {
  if (result.kind !== "streams") return [];
  return result.streams
    .flatMap(({ labels, entries }) => entries.toReversed().map((entry) => ({ labels, ...entry })))
    .sort((a, b) => compareBigInts(a.time, b.time));
}

function getEntryKey({ time, labels, line }: TailEntry): string {
  return `${time} ${labelsKey(labels)} ${line}`;
}

/**
 * The lines of a metric query in parts: spans of all sources are cut into tasks of some megabytes, which run
 * side by side wherever there are workers, and what they collect is joined in a fixed order.
 */

import { BufferLoan } from "../bytes/spare.ts";
import { Pacer } from "../concurrency/pacer.ts";
import type { Places } from "../concurrency/places.ts";
import type { Gather, GatherContext } from "../logql/exec/context.ts";
import type { LeafRun } from "../logql/exec/leaf.ts";
import type { MetricPart, MetricWork } from "../logql/exec/metric-work.ts";
import { RowCounter } from "../logql/exec/row-counter.ts";
import { Corrupt } from "../model/errors.ts";
import type { Loan } from "../model/loan.ts";
import { addStats, addWarning, type ScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type { HeldBlock, Span, SpanData } from "../ports/log-source.ts";
import { batchesWithoutCopies } from "./batches-without-copies.ts";
import { countOutlines } from "./count-outlines.ts";
import { needlesOfWork, outlineNeedOf, pairsOfWork } from "./outline-need.ts";
import {
  inReadingOrder,
  lineBytesOf,
  type Part,
  type Piece,
  partsOf,
  type SpansInOrder,
} from "./pieces.ts";
import type { LineSource } from "./scan.ts";
import { joinStreams, type OrderedSpan } from "./scan-order.ts";
import { type MetricResult, PART_BYTES, type PartSpan, type PartWorkers } from "./tasks.ts";

export interface GatherParts {
  readonly tenant: Tenant;
  /** In the order in which data moves: an ingester before its store. */
  readonly sources: readonly LineSource[];
  readonly workers: PartWorkers;
  readonly memoryBytesMax: number;
  /** Bounds the parts of all queries that are under way. */
  readonly places?: Places | undefined;
  /** Bytes of lines that a part has; more only where they cannot be told apart. */
  readonly partBytes?: number;
}

/** Work without a turn for others before the next part is sent off, milliseconds. */
const POST_MS = 2;
/** What lies in memory is copied for another thread in one turn of this one: of such lines a part has a share. */
const HELD_SHARE = 1 / 4;
/** A part that fetches less waits for no place. */
const PLACED_BYTES = 256 << 10;

export function gatherOver(parts: GatherParts): Gather {
  return async function* (work, context, leaves) {
    const loan = new BufferLoan();
    try {
      yield* gather(work, { ...context, loan }, leaves, parts);
    } finally {
      loan.end();
    }
  };
}

async function* gather(
  work: MetricWork,
  { stats, signal: asked, search, clock, memory, loan }: GatherContext & { loan: Loan },
  leaves: readonly LeafRun[],
  { tenant, sources, workers, memoryBytesMax, places, partBytes = PART_BYTES }: GatherParts,
): AsyncGenerator<MetricPart> {
  const left = new AbortController();
  const signal = AbortSignal.any(asked === undefined ? [left.signal] : [asked, left.signal]);
  const window = { ...work.scan, direction: "forward" } as const;
  const answers = [];
  const need = outlineNeedOf(work);
  const manner = {
    needles: needlesOfWork(work),
    pairs: pairsOfWork(work),
    byStream: true,
    isCounting: need !== undefined,
  };
  for (const source of sources)
    answers.push(await source.streams({ tenant, ...window, stats, signal, loan, ...manner }));
  const dataOf = spanReader(stats);
  const run = async (part: Part): Promise<MetricResult> => {
    const { pieces, lineBytes } = part;
    const packed = packedBytes(part);
    memory?.hold(packed);
    const streams = await Promise.all(
      pieces.map(async ({ stream: { labels, fingerprint }, spans, ...bounds }) => ({
        stream: { labels, fingerprint },
        spans: (
          await Promise.all(inAge(spans).map((span) => fetched(span, bounds, dataOf)))
        ).flat(),
      })),
    );
    const claim = memory && { claim: memory.claim };
    const task = { kind: "metric", work, streams, lineBytes, memoryBytesMax, ...claim } as const;
    const result = (await workers.run(task, signal)) as MetricResult;
    memory?.release(packed);
    return result;
  };
  const take = async (running: Promise<MetricResult>): Promise<MetricPart> => {
    const result = await running;
    addStats(stats, result.stats);
    return result.part;
  };
  const running: Promise<MetricResult>[] = [];
  const pacer = new Pacer(clock, signal, POST_MS);
  try {
    const all = await joinStreams(answers, window, pacer);
    const counting = need && {
      need,
      counter: new RowCounter(work, need, { search, clock, leaves }),
      stats,
      pacer: new Pacer(clock, signal),
    };
    const unread: (readonly SpansInOrder[])[] = [];
    for await (const batch of batchesWithoutCopies(all, pacer))
      unread.push(counting === undefined ? batch : await countOutlines(batch, counting));
    const streams = unread.flat();
    const bounds = {
      bytes: lineBytesOf(streams),
      width: workers.width,
      bytesMax: partBytes,
      heldMax: HELD_SHARE * partBytes,
    };
    for (const part of partsOf(inReadingOrder(streams, partBytes), bounds)) {
      // One more than there are workers: its bytes are fetched while they work.
      if (running.length > workers.width) yield await take(running.shift()!);
      await pacer.step();
      const isFree = places === undefined || packedBytes(part) < PLACED_BYTES;
      const next = isFree ? run(part) : places.through(() => run(part), signal);
      // Whoever takes it sees the failure; until then it must not count as unhandled.
      next.catch(() => {});
      running.push(next);
    }
    while (running.length > 0) yield await take(running.shift()!);
  } finally {
    // After a failure nobody wants the others.
    left.abort();
  }
}

function packedBytes({ pieces }: Part): number {
  return pieces.flatMap(({ spans }) => spans).reduce((sum, { span }) => sum + span.bytes, 0);
}

function inAge(spans: readonly OrderedSpan[]): OrderedSpan[] {
  return spans.toSorted((a, b) => a.age - b.age);
}

/** `goesOn`: the next piece of its stream has the span too. */
type DataOf = (span: Span, goesOn: boolean) => Promise<SpanData | undefined>;

/** Fetches each span once, however many pieces it reaches into. */
function spanReader(stats: ScanStats): DataOf {
  const kept = new Map<Span, ReturnType<DataOf>>();
  return (span, goesOn) => {
    const data = kept.get(span) ?? span.data?.() ?? readHere(span, stats);
    if (goesOn) kept.set(span, data);
    else kept.delete(span);
    return data;
  };
}

async function fetched(
  { span, low, high }: OrderedSpan,
  piece: Pick<Piece, "minTime" | "maxTime">,
  dataOf: DataOf,
): Promise<PartSpan[]> {
  const data = await dataOf(span, piece.maxTime !== undefined && piece.maxTime < high);
  let [minTime, maxTime] = [low, high];
  if (piece.minTime !== undefined && piece.minTime > minTime) minTime = piece.minTime;
  if (piece.maxTime !== undefined && piece.maxTime < maxTime) maxTime = piece.maxTime;
  if (data === undefined || minTime > maxTime) return [];
  const isCut = minTime !== span.minTime || maxTime !== span.maxTime;
  return [{ minTime, maxTime, isFilling: span.isFilling ?? false, isCut, data }];
}

/** The rows of a source that has no other form of them. */
async function readHere(span: Span, stats: ScanStats): Promise<SpanData> {
  const blocks: HeldBlock[] = [];
  for (const { minTime, maxTime, rows, bytes, read } of await span.open()) {
    try {
      blocks.push({ minTime, maxTime, rows, bytes, content: await read() });
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      addWarning(stats, error.message);
    }
  }
  return { kind: "held", blocks };
}

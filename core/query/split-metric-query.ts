/**
 * The lines of a metric query in parts: spans of all sources are cut into tasks of some megabytes, which run
 * side by side wherever there are workers, and what they collect is joined in a fixed order.
 */

import { BufferLoan } from "../bytes/spare.ts";
import { Pacer } from "../concurrency/pacer.ts";
import type { Places } from "../concurrency/places.ts";
import { addStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import { countOutlines } from "./count-outlines.ts";
import { partFetcher } from "./exchange/fetch-part.ts";
import {
  cutToWindow,
  inReadingOrder,
  lineBytesOf,
  type Part,
  partsOf,
  type SpansInOrder,
} from "./exchange/partition.ts";
import { Delegation } from "./exchange/pushdown.ts";
import { type MetricResult, PART_BYTES, type PartWorkers } from "./exchange/tasks.ts";
import type { MetricPart, MetricWork } from "./metric-work.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import { needlesOfWork, outlineNeedOf, pairsOfWork } from "./outline-need.ts";
import { RowCounter } from "./row-counter.ts";
import type { Gather, GatherContext } from "./runtime/context.ts";
import { batchesWithoutCopies } from "./scan/batches-without-copies.ts";
import type { LineSource } from "./scan/ordered-scan.ts";
import { joinStreams } from "./scan/scan-order.ts";

export interface GatherParts extends ReadingParts {
  readonly tenant: Tenant;
  /** In the order in which data moves: an ingester before its store. */
  readonly sources: readonly LineSource[];
  /** Whether other processes may read the lines that they have. Then a query may end in ReaderLost. */
  readonly mayDelegate?: boolean;
}

interface ReadingParts {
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

/** The lines of the sources. */
export function gatherOver(parts: GatherParts): Gather {
  const { tenant, sources, mayDelegate = false } = parts;
  return async function* (work, context, leaves) {
    const { stats, clock } = context;
    const [loan, ended] = [new BufferLoan(), new AbortController()];
    const signal = AbortSignal.any([ended.signal, ...(context.signal ? [context.signal] : [])]);
    const window = { ...work.scan, direction: "forward" } as const;
    const select = {
      ...{ tenant, ...window, stats, signal, loan, byStream: true, mayDelegate },
      ...{ needles: needlesOfWork(work), pairs: pairsOfWork(work) },
      isCounting: outlineNeedOf(work) !== undefined,
    };
    try {
      const answers = [];
      for (const source of sources) answers.push(await source.streams(select));
      const streams = await joinStreams(answers, window, new Pacer(clock, signal, POST_MS));
      const gathering = { ...parts, work, leaves, context: { ...context, signal } };
      yield* gatherSpans(cutToWindow(streams, window), gathering);
    } finally {
      // After a failure nobody wants the other parts.
      ended.abort();
      loan.end();
    }
  };
}

export interface Gathering extends ReadingParts {
  readonly work: MetricWork;
  /** What is counted on this thread goes straight into them. */
  readonly leaves: readonly LeafRun[];
  /** Parts are under way until its signal is aborted, also after a failure. */
  readonly context: GatherContext & { readonly signal: AbortSignal };
}

/** The lines of these spans, each within its bounds. */
export async function* gatherSpans(
  all: readonly SpansInOrder[],
  gathering: Gathering,
): AsyncGenerator<MetricPart> {
  const { work, context, workers, memoryBytesMax, places, partBytes = PART_BYTES } = gathering;
  const { stats, signal, clock, memory } = context;
  const fetchPart = partFetcher(stats);
  const run = async (part: Part): Promise<MetricResult> => {
    const packed = packedBytes(part);
    memory?.hold(packed);
    const lines = { streams: await fetchPart(part), lineBytes: part.lineBytes };
    const claim = memory && { claim: memory.claim };
    const task = { kind: "metric", work, ...lines, memoryBytesMax, ...claim } as const;
    const result = (await workers.run(task, signal)) as MetricResult;
    memory?.release(packed);
    return result;
  };
  const take = async (running: Promise<MetricResult>): Promise<MetricPart> => {
    const result = await running;
    addStats(stats, result.stats);
    return result.part;
  };
  const pacer = new Pacer(clock, signal, POST_MS);
  const delegation = new Delegation();
  const streams = await toBeRead(all, gathering, delegation);
  const elsewhere = delegation.start(work).map(unheeded);
  const bounds = {
    bytes: lineBytesOf(streams),
    width: workers.width,
    bytesMax: partBytes,
    heldMax: HELD_SHARE * partBytes,
  };
  const running: Promise<MetricResult>[] = [];
  for (const part of partsOf(inReadingOrder(streams, partBytes), bounds)) {
    // One more than there are workers: its bytes are fetched while they work.
    if (running.length > workers.width) yield await take(running.shift()!);
    await pacer.step();
    const isFree = places === undefined || packedBytes(part) < PLACED_BYTES;
    running.push(unheeded(isFree ? run(part) : places.through(() => run(part), signal)));
  }
  running.push(...elsewhere.splice(0));
  while (running.length > 0) yield await take(running.shift()!);
}

/** What is no copy, is not left to another process, and cannot be counted without its text. The rest of that is counted. */
async function toBeRead(
  all: readonly SpansInOrder[],
  { work, leaves, context: { stats, signal, search, clock } }: Gathering,
  delegation: Delegation,
): Promise<SpansInOrder[]> {
  const need = outlineNeedOf(work);
  const pacer = new Pacer(clock, signal);
  const counter = need && new RowCounter(work, need, { search, clock, leaves });
  const unread: (readonly SpansInOrder[])[] = [];
  for await (const batch of batchesWithoutCopies(all, pacer)) {
    const own: SpansInOrder[] = [];
    for (const stream of batch) {
      const left = delegation.take(stream);
      if (left !== stream) await pacer.step();
      if (left.spans.length > 0) own.push(left);
    }
    unread.push(counter ? await countOutlines(own, { need, counter, stats, pacer }) : own);
  }
  return unread.flat();
}

/** Whoever takes it sees the failure; until then it must not count as unhandled. */
function unheeded<T>(running: Promise<T>): Promise<T> {
  running.catch(() => {});
  return running;
}

function packedBytes({ pieces }: Part): number {
  return pieces.flatMap(({ spans }) => spans).reduce((sum, { span }) => sum + span.bytes, 0);
}

/**
 * Lets a repeated metric query, such as a dashboard's, scan only what has changed.
 *
 * A range aggregation keeps one state per series and pane, which is the time between two window
 * boundaries, or a part of an instant query's window (see ../plan/reusable-panes.ts).
 * After a scan, these states are cached together with a record of their inputs. Stored chunks are
 * immutable, and each pane gets a digest of those that overlap it. For an ingester's chunks, see
 * chunk-progress.ts. The next query lists its own inputs as usual, reuses the longest sequence of panes
 * whose bounds and digests are unchanged, and scans the time before and after it.
 *
 * Nothing is ever invalidated. A late line, a processed delete or a different access policy changes
 * the inputs. A pane is "volatile", and never reused, if it overlaps data that has no identity: remote
 * lines, or a chunk with a pending delete.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import type { CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { NS_PER_SECOND } from "../../../model/time.ts";
import { withoutNotes } from "../../../model/warnings.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import {
  type PackedSeries,
  type PaneShift,
  packedBytes,
  shiftPanes,
} from "../operators/range/packed-series.ts";
import type { Panes } from "../operators/range/panes.ts";
import type { SavedValueCounts } from "../operators/range/value-counts.ts";
import type { MetricScan } from "../plan/physical.ts";
import { hasReusablePanes } from "../plan/reusable-panes.ts";
import { treeKey } from "../plan/scans.ts";
import type { ScanContext } from "../runtime/context.ts";
import {
  byLow,
  clipSpan,
  estimateLineBytes,
  type OrderedSpan,
  type ScanBounds,
} from "../spans/scan-order.ts";
import type { SpansInOrder } from "../spans/scan-ranges.ts";
import type { CachedColumns } from "./cached-columns.ts";
import {
  ChunkProgress,
  canResume,
  isCutAtEnd,
  isCutAtStart,
  ProgressComparison,
} from "./chunk-progress.ts";
import { RangeDigests } from "./range-digests.ts";
import type { CachedRows } from "./scanned-chunks.ts";

const REGION_BYTES = 64 << 20;
const COLUMNS_REGION_BYTES = 128 << 20;
const ROWS_REGION_BYTES = 32 << 20;
/** Larger states are not cached, because copying them would block the event loop. */
const MAX_STATE_BYTES = 8 << 20;
export const ENTRY_OVERHEAD_BYTES = 1024;
/** Scans that end in different hours get separate entries, so that time splits keep theirs. */
export const ENTRY_PERIOD_NS = 3600n * NS_PER_SECOND;
/** Bounds the error of subtracting two timestamps that were converted to doubles. */
const ROUNDING_NS = 4096;
const STREAMS_PER_STEP = 1024;
const STREAMS_PER_SAMPLE = 32;

interface CachedScan {
  readonly inputs: PaneInputs;
  /** The state of each leaf that the scan feeds. */
  readonly states: readonly PackedSeries[];
  /** The rest of the state of a query with a ranking, which has one leaf. */
  readonly valueCounts: SavedValueCounts | undefined;
}

export interface PartialResultRegion {
  readonly panes: CacheRegion<CachedScan>;
  /** See column-cache.ts. */
  readonly columns: CacheRegion<CachedColumns>;
  /** See ../operators/cached-rows.ts. */
  readonly rows: CacheRegion<CachedRows>;
}

export interface PartialResultCache {
  readonly region: PartialResultRegion;
  /** Names the tenants, shards and label policy of the query. */
  readonly scope: string;
}

export function createPartialResultRegion(cache: MemoryCache): PartialResultRegion {
  return {
    panes: cache.region("partial_results", { maxBytes: REGION_BYTES }),
    columns: cache.region("extracted_columns", { maxBytes: COLUMNS_REGION_BYTES }),
    rows: cache.region("matched_lines", { maxBytes: ROWS_REGION_BYTES }),
  };
}

interface CachedAggregation {
  readonly plan: MetricScan;
  readonly leaves: readonly LeafRun[];
  readonly cache: PartialResultCache | undefined;
  /** Adds the samples of some spans to the leaves. */
  readonly scan: (streams: readonly SpansInOrder[]) => Promise<void>;
}

/**
 * Adds the streams' samples to the query's range aggregations (`leaves`). Takes what it can from
 * the cache, and scans the remaining time ranges.
 */
export async function aggregateWithCache(
  streams: readonly SpansInOrder[],
  { plan, leaves: allLeaves, cache, scan }: CachedAggregation,
  context: ScanContext,
): Promise<void> {
  const leafIndexes = plan.consumers.flatMap((consumer) => consumer.leaves);
  const leaves = leafIndexes.map((index) => allLeaves[index]!);
  const { panes } = leaves[0]!;
  // A unit other than 1 ns means a very long range, whose timestamps are rounded.
  const isCacheable = panes.scale.unit === 1 && hasReusablePanes(plan);
  if (cache === undefined || context.bypassesCache || !isCacheable) return await scan(streams);
  if (!FAST_PATHS.paneReuse.isEnabled || areManyAndTiny(streams)) return await scan(streams);

  const pacer = new Pacer(context.clock, context.signal);
  const key = createKey(plan, cache.scope);
  const cached = cache.region.panes.get(key);
  const inputs = new PaneInputs(panes);
  const { unchanged, unreadFrom } = await inputs.collect(streams, cached?.inputs, pacer);
  if (cached === undefined || unchanged === undefined) {
    await scan(streams);
  } else {
    FAST_PATHS.paneReuse.uses++;
    if (cached.valueCounts) leaves[0]!.getValueCounts().restore(cached.valueCounts, unchanged);
    for (const [index, leaf] of leaves.entries())
      await leaf.merge(shiftPanes(cached.states[index]!, unchanged), pacer);
    const reused = cached.inputs.getTimeRange(unchanged);
    await scan(excludeTimeRange(streams, reused, plan.scan, unreadFrom));
  }

  // A warning means that some lines could not be read, which may succeed next time.
  if (withoutNotes(context.stats.warnings).length > 0) return;
  if (leaves.reduce((sum, leaf) => sum + leaf.stateBytes, 0) > MAX_STATE_BYTES) return;
  const valueCounts = leaves[0]!.valueCounts?.save();
  if (leaves[0]!.valueCounts && !valueCounts) return cache.region.panes.delete(key);
  const states = leaves.map((leaf) => leaf.pack());
  const fixedBytes =
    ENTRY_OVERHEAD_BYTES + 2 * key.length + inputs.bytes + (valueCounts?.bytes ?? 0);
  const bytes = states.reduce((sum, state) => sum + packedBytes(state), fixedBytes);
  cache.region.panes.set(key, { inputs, states, valueCounts }, bytes);
}

/** Estimates from a sample of the streams whether caching would cost more than it saves. */
function areManyAndTiny(streams: readonly SpansInOrder[]): boolean {
  if (streams.length < FAST_PATHS.paneReuse.thresholds.manyStreams) return false;
  let sampledBytes = 0;
  for (let index = 0; index < streams.length; index += STREAMS_PER_SAMPLE)
    for (const { span } of streams[index]!.spans) sampledBytes += estimateLineBytes(span);
  return (
    sampledBytes * STREAMS_PER_SAMPLE <
    FAST_PATHS.paneReuse.thresholds.tinyStreamBytes * streams.length
  );
}

/**
 * Scans have the same key if they differ only in their time range: by whole steps, or for a single
 * step, in any way that keeps the length of the panes.
 */
function createKey({ scan, leaves, steps, consumers }: MetricScan, scope: string): string {
  const isInstant = steps.count === 1;
  const pipelines = scan.reads.map(({ aggregation, output, leaves: indexes }) => ({
    aggregation: { ...aggregation, range: { ...aggregation.range, range: undefined } },
    output,
    leaves: indexes.map((index) => ({ ...leaves[index]!, ...(isInstant && { range: undefined }) })),
  }));
  if (isInstant)
    return treeKey({ scope, pipelines, isRanked: consumers[0]!.ranking !== undefined });
  const { step, first } = steps;
  const period = scan.through / ENTRY_PERIOD_NS;
  return treeKey({ scope, pipelines, step, phase: first % step, period });
}

/**
 * Returns the parts of each stream before and after a time range, as separate streams. For the spans
 * in `unreadFrom`, the range ends early.
 */
function excludeTimeRange(
  streams: readonly SpansInOrder[],
  excluded: ScanBounds,
  { from, through }: MetricScan["scan"],
  unreadFrom: ReadonlyMap<OrderedSpan, bigint>,
): SpansInOrder[] {
  const before = { low: from, high: excluded.low - 1n };
  const after = { low: excluded.high + 1n, high: through - 1n };
  const findEnd = (span: OrderedSpan) => {
    const low = unreadFrom.get(span);
    if (low === undefined) return after;
    return { low: maxBigInt(excluded.low, minBigInt(low, after.low)), high: after.high };
  };
  const remaining: SpansInOrder[] = [];
  for (const findBounds of [() => before, findEnd]) {
    for (const { stream, spans } of streams) {
      const clipped = spans.flatMap((span) => clipSpan(span, findBounds(span)));
      if (clipped.length > 0) remaining.push({ stream, spans: clipped.sort(byLow) });
    }
  }
  return remaining;
}

/** The inputs of a scan's panes. Pane p is the time (edges[p − 1], edges[p]]. */
class PaneInputs {
  readonly #edges: Float64Array;
  /** The time from which `edges` count, in Unix nanoseconds. */
  readonly #baseTime: bigint;
  readonly #range: ScanBounds;
  readonly #roundedBaseTime: number;
  readonly #digests: RangeDigests;
  readonly #progress = new ChunkProgress();

  constructor({ edges, baseTime }: Panes) {
    this.#edges = edges;
    this.#baseTime = baseTime;
    this.#range = { low: baseTime + 1n, high: baseTime + BigInt(edges.at(-1)!) };
    this.#roundedBaseTime = Number(baseTime);
    this.#digests = this.#createDigests();
  }

  /** Records the spans, and finds what can be reused of an earlier scan. */
  async collect(streams: readonly SpansInOrder[], earlier: PaneInputs | undefined, pacer: Pacer) {
    const range = this.#range;
    // These leave out the stored chunks that the earlier scan read in memory.
    const comparable = this.#createDigests();
    const comparison = new ProgressComparison(
      earlier === undefined ? new ChunkProgress() : earlier.#progress,
      range,
      (low, high) => this.#add(comparable, low, high),
    );
    for (let index = 0; index < streams.length; index++) {
      const { spans } = streams[index]!;
      for (const span of spans) {
        if (canResume(span, range)) {
          this.#progress.add(span, range);
          if (earlier !== undefined) comparison.compareInMemory(span, spans);
          continue;
        }
        this.#addSpan(this.#digests, span);
        if (earlier !== undefined && !comparison.compareStored(span, spans))
          this.#addSpan(comparable, span);
      }
      if (index % STREAMS_PER_STEP === 0) await pacer.step();
    }
    for (const { low, high } of comparison.listMissing()) this.#add(comparable, low, high);
    this.#digests.finish();
    comparable.finish();
    const unchanged = earlier && this.#findUnchanged(comparable, earlier);
    return { unchanged, unreadFrom: comparison.unreadFrom };
  }

  get bytes(): number {
    return this.#edges.buffer.byteLength + this.#digests.bytes + this.#progress.bytes;
  }

  /** Returns the longest sequence of an earlier scan's panes that this scan can reuse. */
  #findUnchanged(digests: RangeDigests, earlier: PaneInputs): PaneShift | undefined {
    const edges = this.#edges;
    const elapsed = Number(this.#baseTime - earlier.#baseTime);
    let longest: PaneShift | undefined;
    let length = 0;
    for (let oldPane = 1; oldPane < earlier.#edges.length; oldPane++) {
      const start = earlier.#edges[oldPane - 1]! - elapsed;
      const end = earlier.#edges[oldPane]! - elapsed;
      const pane = lowerBound(edges, end, 1, edges.length);
      const hasSameBounds = edges[pane - 1] === start && edges[pane] === end;
      length = hasSameBounds && digests.equals(pane, earlier.#digests, oldPane) ? length + 1 : 0;
      const longestLength = longest === undefined ? 0 : longest.end - longest.first;
      if (length > longestLength)
        longest = { first: oldPane + 1 - length, end: oldPane + 1, shift: pane - oldPane };
    }
    return longest;
  }

  getTimeRange({ first, end }: PaneShift): ScanBounds {
    return {
      low: this.#baseTime + BigInt(this.#edges[first - 1]!) + 1n,
      high: this.#baseTime + BigInt(this.#edges[end - 1]!),
    };
  }

  /** The extra pane is for times after the last edge. */
  #createDigests(): RangeDigests {
    return new RangeDigests(this.#edges.length + 1);
  }

  #addSpan(digests: RangeDigests, ordered: OrderedSpan): void {
    const { span, low, high } = ordered;
    // The digests do not tell where within a pane a span is cut.
    if (isCutAtStart(ordered, this.#range)) this.#add(digests, low, low);
    if (isCutAtEnd(ordered, this.#range)) this.#add(digests, high, high);
    const ref = span.kind === "stored" && !span.hasDeletes ? span.chunk.ref : undefined;
    // The checksum covers the chunk's tenant and labels as well as its lines.
    this.#add(digests, low, high, ref && [ref.checksum, ref.fromMs, ref.throughMs]);
  }

  /** An input without an identity is volatile. */
  #add(digests: RangeDigests, low: bigint, high: bigint, identity?: readonly number[]): void {
    const first = this.#findPane(low, -ROUNDING_NS);
    digests.add(first, this.#findPane(high, ROUNDING_NS), identity);
  }

  /**
   * The margin widens an input's range, so that a rounding error cannot hide a pane that it
   * touches.
   */
  #findPane(time: bigint, marginNs: number): number {
    const sinceBase = Number(time) - this.#roundedBaseTime + marginNs;
    return lowerBound(this.#edges, sinceBase, 0, this.#edges.length);
  }
}

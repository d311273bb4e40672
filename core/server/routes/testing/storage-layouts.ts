/**
 * Test helpers for checking that query results do not depend on how lines are stored. A layout sets
 * the sizes of chunks and of their blocks, how many lines are flushed to the bucket, and whether
 * flushed chunks get index segments (summaries that let queries skip blocks). `createLayoutQuerier`
 * ingests entries in such a layout and returns a querier over them.
 */

import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { QueryResult } from "../../../model/result.ts";
import { SINGLE_TENANT, type Tenant } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { inlineWorkers } from "../../../ports/workers.ts";
import { runTask } from "../../../query/engine/exchange/run-task.ts";
import { toSharedTask } from "../../../query/engine/exchange/shared-task.ts";
import type { TaskWorkers } from "../../../query/engine/exchange/tasks.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { QueryMemory } from "../../../query/engine/runtime/query-memory.ts";
import { blockOf, type TestEntry } from "../../../query/engine/scan/memory-scanner.ts";
import { createPartialResultRegion } from "../../../query/engine/scan/partial-results.ts";
import { isClose } from "../../../query/engine/testing/float-equality.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";

export const SECOND = 1_000_000_000n;
/** The base time of the test entries, in Unix nanoseconds. */
export const EPOCH = 1_700_002_800n * SECOND;
const LIMITS = {
  forTenant: () => ({
    ...DEFAULT_LIMITS,
    allowStructuredMetadata: true,
    // Splitting would change the order of streams in a backward result.
    splitQueriesByIntervalMs: 0,
  }),
};

export interface StorageLayout {
  /** The ingester's block size in bytes. */
  readonly blockSize: number;
  /** The ingester's target chunk size in bytes. */
  readonly targetSize: number;
  /**
   * The share of the lines that is flushed, in tenths: 0 keeps all lines in memory, and 10 flushes
   * them all.
   */
  readonly flushedTenths: number;
  /**
   * The number of lines per flush. Each flush writes its own index segment. By default there is a
   * single flush.
   */
  readonly linesPerFlush?: number;
  /**
   * Whether the flushed lines are pushed again, so that they are both in the bucket and in memory.
   */
  readonly pushesFlushedAgain: boolean;
  /** Whether flushed chunks get index segments, so that queries can skip blocks. */
  readonly hasSegments: boolean;
  /** Pushes lines unsorted, so that blocks and chunks may overlap. */
  readonly keepsPushOrder?: boolean;
  /** Whether the ingester keeps its chunks in memory after flushing them. */
  readonly retainsFlushedChunks?: boolean;
  /** The memory for queries. By default it is unlimited. */
  readonly queryMemoryBytes?: number;
  /** Whether queries share partial results and extracted columns. */
  readonly cachesResults?: boolean;
}

/** The simplest layout: large blocks, with all lines still in the ingester's memory. */
export const MEMORY: StorageLayout = {
  blockSize: 1 << 20,
  targetSize: 1 << 20,
  flushedTenths: 0,
  pushesFlushedAgain: false,
  hasSegments: false,
};

/** All lines are flushed to the bucket and have index segments. */
export const INDEXED_LAYOUT: StorageLayout = { ...MEMORY, flushedTenths: 10, hasSegments: true };

/** Simulates three workers. They run tasks inline, but clone input and output as a thread would. */
export function createCloningWorkers(clock: SimClock): TaskWorkers {
  const tools = { codecs: portableCodecs, clock };
  return inlineWorkers(
    async (task, signal, read) =>
      structuredClone(await runTask(structuredClone(toSharedTask(task)), tools, signal, read)),
    3,
  );
}

/**
 * Creates a querier over the entries, stored in the given layout. By default it uses no workers.
 * With `taskBytes`, scans are split into tasks of that size and run on `workers`.
 */
export async function createLayoutQuerier(
  entries: readonly TestEntry[],
  layout: StorageLayout,
  taskBytes?: number,
  workers = createCloningWorkers,
): Promise<Querier> {
  const clock = new SimClock(EPOCH + 120n * SECOND);
  const deps = {
    schema: SIM_SCHEMA,
    limits: LIMITS,
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
  };
  const bucket = new Bucket({
    ...deps,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "m-1",
    ...(layout.hasSegments && {
      segments: { startBuild: () => startInlineBuild(portableCodecs) },
    }),
  });
  const { blockSize: chunkBlockSize, targetSize: chunkTargetSize } = layout;
  const chunkRetainPeriodMs = layout.retainsFlushedChunks ? 60_000 : 0;
  const settings = { ...DEFAULT_INGESTER, chunkBlockSize, chunkTargetSize, chunkRetainPeriodMs };
  const ingester = new Ingester({ ...deps, settings, meter: NOOP_METER });
  const flushedCount = Math.floor((entries.length * layout.flushedTenths) / 10);
  const flushedEntries = entries.slice(0, flushedCount);
  const linesPerFlush = layout.linesPerFlush ?? flushedCount;
  for (let position = 0; position < flushedCount; position += linesPerFlush) {
    await push(ingester, flushedEntries.slice(position, position + linesPerFlush), layout);
    await ingester.createFlusher(bucket).sweep({ force: true });
  }
  if (layout.pushesFlushedAgain) await push(ingester, flushedEntries, layout);
  const memory = new IngesterSource(ingester);
  await push(ingester, entries.slice(flushedCount), layout);
  // If all lines are flushed, omit the ingester as a source so that every line comes from the
  // bucket.
  const isStoreOnly =
    layout.flushedTenths === 10 && !layout.pushesFlushedAgain && !layout.retainsFlushedChunks;
  const sources = [...(isStoreOnly ? [] : [memory]), bucket.source];
  const taskOptions = taskBytes === undefined ? {} : { taskBytes, workers: workers(clock) };
  const { queryMemoryBytes } = layout;
  return new Querier({
    sources,
    limits: LIMITS,
    clock,
    ...taskOptions,
    ...(layout.cachesResults && { partialResults: createPartialResultRegion(new MemoryCache()) }),
    ...(queryMemoryBytes && {
      memory: createQueryMemory(new MemoryBudget(queryMemoryBytes), clock),
    }),
  });
}

export function createQueryMemory(budget: MemoryBudget, clock: SimClock): QueryMemory {
  const pool = budget.holder("queries");
  const process = { limit: Infinity, used: () => 0, collect: () => {} };
  return new QueryMemory({ pool, process, clock, meter: NOOP_METER, waitMs: 1000 });
}

/** Pushes lines in time order, unless `keepsPushOrder` is set. Equal timestamps keep their order. */
export async function push(
  ingester: Ingester,
  entries: readonly TestEntry[],
  {
    keepsPushOrder,
    tenant = SINGLE_TENANT,
  }: Pick<StorageLayout, "keepsPushOrder"> & { readonly tenant?: Tenant },
): Promise<void> {
  const streams = new Map<string, TestEntry[]>();
  for (const entry of entries) {
    const text = printLabels(entry.labels);
    streams.set(text, [...(streams.get(text) ?? []), entry]);
  }
  for (const [labelText, rows] of streams) {
    if (!keepsPushOrder) rows.sort((a, b) => Number(a.time - b.time));
    const { labels } = rows[0]!;
    await ingester.push(tenant, [{ labels, labelText, rows: blockOf(rows) }]);
  }
}

/** Turns the ingester's buffer into a part, and indexes all parts. */
export async function indexRecentLines(ingester: Ingester): Promise<void> {
  await ingester.seal();
  for (const tenant of ingester.tenants()) ingester.indexer!.noteQuery(tenant);
  await ingester.indexer!.update();
}

interface RangeQueryOptions {
  readonly start?: bigint;
  readonly end?: bigint;
  readonly direction?: "forward" | "backward";
  readonly limit?: number;
}

/** Runs a query, by default over the 61 seconds from `EPOCH`. Throws if the result has warnings. */
export async function runRangeQuery(
  querier: Querier,
  query: string,
  options: RangeQueryOptions = {},
): Promise<QueryResult> {
  const request = {
    kind: "range",
    query,
    start: EPOCH,
    end: EPOCH + 61n * SECOND,
    stepMs: 5000,
    interval: 0n,
    limit: 1000,
    direction: "forward",
    ...options,
  } as const;
  const prepared = querier.prepare([SINGLE_TENANT], request);
  const { result, warnings } = await prepared.run(new AbortController().signal);
  if (warnings.length > 0) throw new Error(`warnings: ${warnings.join()}`);
  return result;
}

/**
 * Whether two metric results have the same series, allowing for floating-point rounding
 * differences.
 */
export function isSameMatrix(a: QueryResult, b: QueryResult): boolean {
  if (a.kind !== "matrix" || b.kind !== "matrix" || a.series.length !== b.series.length)
    return false;
  return a.series.every(({ labels, times, values }, index) => {
    const other = b.series[index]!;
    return (
      printLabels(labels) === printLabels(other.labels) &&
      String(times) === String(other.times) &&
      values.every((value, position) => isClose(value, other.values[position]))
    );
  });
}

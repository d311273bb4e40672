/** Queriers over the same lines, kept in any way, and questions to them. */

import { Flusher } from "../../../ingest/ingester/flush.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { portableSearch } from "../../../lib/bytes/search.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { QueryResult } from "../../../model/result.ts";
import { SINGLE_TENANT, type Tenant } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { inlineWorkers } from "../../../ports/workers.ts";
import { runTask } from "../../../query/engine/exchange/run-task.ts";
import { sharedTask } from "../../../query/engine/exchange/shared-task.ts";
import type { TaskWorkers } from "../../../query/engine/exchange/tasks.ts";
import { blockOf, type TestEntry } from "../../../query/engine/scan/memory-scanner.ts";
import { Querier } from "../../../query/engine/service.ts";
import { isClose } from "../../../query/engine/testing/close.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";

export const SECOND = 1_000_000_000n;
export const EPOCH = 1_700_002_800n * SECOND;
const LIMITS = {
  of: () => ({
    ...DEFAULT_LIMITS,
    allowStructuredMetadata: true,
    // The order of streams in a backward answer tells how it was split; here only the lines count.
    splitQueriesByIntervalMs: 0,
  }),
};

/** How lines are kept. */
export interface Cut {
  /** Bytes of a block, and of a chunk. */
  readonly blockSize: number;
  readonly targetSize: number;
  /** So many tenths of the lines are flushed before the others come. */
  readonly flushed: number;
  /** Lines in each flush, which writes a segment of its own. */
  readonly flushLines?: number;
  /** Whether what is flushed stays in memory, too, so that both places have it. */
  readonly twice: boolean;
  /** Whether chunks have index segments. */
  readonly skips: boolean;
  /** Lines come in as they are given, so that blocks and chunks may overlap. */
  readonly asGiven?: boolean;
  /** Stored chunks stay in memory as they are. */
  readonly retained?: boolean;
}

export const MEMORY: Cut = {
  blockSize: 1 << 20,
  targetSize: 1 << 20,
  flushed: 0,
  twice: false,
  skips: false,
};

/** What parts are given and give goes through here as it would to another thread. */
export function elsewhere(clock: SimClock): TaskWorkers {
  const tools = { codecs: portableCodecs, search: portableSearch, clock };
  return inlineWorkers(
    async (task, signal) =>
      structuredClone(await runTask(structuredClone(sharedTask(task)), tools, signal)),
    3,
  );
}

/** A querier over lines that are kept in this way, and read in parts of so many bytes. */
export async function querierOf(
  given: readonly TestEntry[],
  cut: Cut,
  taskBytes?: number,
  workers = elsewhere,
): Promise<Querier> {
  const clock = new SimClock(EPOCH + 120n * SECOND);
  const parts = {
    schema: SIM_SCHEMA,
    limits: LIMITS,
    codecs: portableCodecs,
    clock,
    journal: NOOP_LOGGER,
  };
  const bucket = new Bucket({
    ...parts,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "m-1",
    ...(cut.skips && {
      segments: { startBuild: () => startInlineBuild(portableCodecs) },
    }),
  });
  const { blockSize: chunkBlockSize, targetSize: chunkTargetSize } = cut;
  const chunkRetainPeriodMs = cut.retained ? 60_000 : 0;
  const settings = { ...DEFAULT_INGESTER, chunkBlockSize, chunkTargetSize, chunkRetainPeriodMs };
  const ingester = new Ingester({ ...parts, settings, meter: NOOP_METER });
  const count = Math.floor((given.length * cut.flushed) / 10);
  const first = given.slice(0, count);
  const step = cut.flushLines ?? count;
  for (let at = 0; at < count; at += step) {
    await push(ingester, first.slice(at, at + step), cut);
    await new Flusher(ingester, bucket).sweep({ force: true });
  }
  if (cut.twice) await push(ingester, first, cut);
  const memory = new IngesterSource(ingester);
  await push(ingester, given.slice(count), cut);
  // What is flushed stays in memory for a while. Without it all lines come from the bucket.
  const isGone = cut.flushed === 10 && !cut.twice && !cut.retained;
  const sources = [...(isGone ? [] : [memory]), bucket.source];
  const inParts = taskBytes === undefined ? {} : { taskBytes, workers: workers(clock) };
  return new Querier({ sources, limits: LIMITS, clock, search: portableSearch, ...inParts });
}

/** Pushes lines in the order of time, so that those of one moment come in the order given. */
export async function push(
  ingester: Ingester,
  given: readonly TestEntry[],
  { asGiven, tenant = SINGLE_TENANT }: Pick<Cut, "asGiven"> & { readonly tenant?: Tenant },
): Promise<void> {
  const streams = new Map<string, TestEntry[]>();
  for (const entry of given) {
    const text = printLabels(entry.labels);
    streams.set(text, [...(streams.get(text) ?? []), entry]);
  }
  for (const [labelText, rows] of streams) {
    if (!asGiven) rows.sort((a, b) => Number(a.time - b.time));
    const { labels } = rows[0]!;
    await ingester.push(tenant, [{ labels, labelText, rows: blockOf(rows) }]);
  }
}

interface Options {
  readonly start?: bigint;
  readonly end?: bigint;
  readonly direction?: "forward" | "backward";
  readonly limit?: number;
}

export async function ask(
  querier: Querier,
  query: string,
  options: Options = {},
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
  const run = querier.prepare([SINGLE_TENANT], request);
  const { result, warnings } = await run.run(new AbortController().signal);
  if (warnings.length > 0) throw new Error(`warnings: ${warnings.join()}`);
  return result;
}

/** Whether two metric queries have the same series, up to the last bits of sums that were added in another order. */
export function isSameMatrix(a: QueryResult, b: QueryResult): boolean {
  if (a.kind !== "matrix" || b.kind !== "matrix" || a.series.length !== b.series.length)
    return false;
  return a.series.every(({ labels, times, values }, index) => {
    const other = b.series[index]!;
    return (
      printLabels(labels) === printLabels(other.labels) &&
      String(times) === String(other.times) &&
      values.every((value, at) => isClose(value, other.values[at]))
    );
  });
}

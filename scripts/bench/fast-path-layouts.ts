/** The ways in which fast-paths.ts stores its lines. Each runs queries in the calling process. */

import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openFiles } from "../../cmd/library/library.ts";
import { runtime } from "../../cmd/platform/runtime.ts";
import { queryWorkers } from "../../cmd/platform/workers.ts";
import { decodeProto } from "../../core/ingest/codec/decode-proto.ts";
import { Ingester } from "../../core/ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import { IngesterSource } from "../../core/ingest/ingester/source.ts";
import { MemoryCache } from "../../core/lib/cache/cache.ts";
import { snappyDecodeBlock } from "../../core/lib/compress/snappy.ts";
import { MemoryBudget } from "../../core/lib/concurrency/memory-budget.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import { NS_PER_SECOND } from "../../core/model/time.ts";
import type { LogSource } from "../../core/ports/log-source.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import { inlineExchange } from "../../core/query/engine/exchange/run-task.ts";
import { Querier, type QuerierDeps } from "../../core/query/engine/querier.ts";
import { createPartialResultRegion } from "../../core/query/engine/scan/partial-results.ts";
import { SCHEMA_V13, TestIngesters } from "../../core/server/grpc/testing/ingesters.ts";
import { SimClock } from "../../core/sim/clock.ts";
import { MemoryObjectStore } from "../../core/sim/store.ts";
import { Bucket } from "../../core/storage/store/bucket.ts";
import { startInlineBuild } from "../../core/storage/store/segments/build.ts";
import { encodePushes } from "./fleet/pushes.ts";
import type { Query } from "./fleet/queries.ts";
import { type Entry, START_SECONDS } from "./fleet/workload.ts";

export type RunQuery = (query: Query) => Promise<unknown>;

interface Layout {
  create(): Promise<RunQuery>;
  hasQuery(family: string): boolean;
}

/** A search uses a second core only after tens of megabytes. */
const FILE_BYTES = 256 << 20;
const WIDE_STREAMS = 20_000;
/** Each flush writes a segment. */
const FLUSHES = 6;
const NOW = BigInt(START_SECONDS + 86_400) * NS_PER_SECOND;
const LIMITS = {
  ...DEFAULT_LIMITS,
  allowStructuredMetadata: true,
  perStreamRateLimit: 0,
  maxGlobalStreamsPerUser: 0,
};
const { codecs } = runtime;
const deps = {
  codecs,
  clock: new SimClock(NOW, 0),
  logger: NOOP_LOGGER,
  meter: NOOP_METER,
  schema: SCHEMA_V13,
  limits: { forTenant: () => LIMITS },
  settings: { ...DEFAULT_INGESTER, chunkEncoding: "snappy" },
} as const;

export function createLayouts(entries: readonly Entry[]): Record<string, Layout> {
  const wide = entries.slice(-2 * WIDE_STREAMS).map((entry, index) => ({
    ...entry,
    seconds: START_SECONDS + 86_000,
    labels: `{cluster="prod", namespace="n${index % 5}", pod="p${index % WIDE_STREAMS}"}`,
  }));
  // As in log files, there are few streams and no metadata.
  const bare = entries.map((entry) => ({
    ...entry,
    labels: entry.labels.replace(/ pod="[^"]*",/, ""),
    metadata: {},
  }));
  // OpenTelemetry's collectors add many attributes to each line.
  const attributes = Object.fromEntries(
    Array.from({ length: 16 }, (_, index) => [`attribute_${index}`, `value-${index}`]),
  );
  const withAttributes = () =>
    entries.map((entry) => ({ ...entry, metadata: { ...entry.metadata, ...attributes } }));
  const indexed = once(() => store(entries, { hasSegments: true }));
  const bareText = once(() => store(bare, { hasSegments: false }));
  // The lines are too few to start worker threads by themselves.
  process.env["LOKITS_THREAD_START_BYTES"] = "0";
  const partialResults = createPartialResultRegion(new MemoryCache());
  // The other panels of a dashboard share no results with this one, but only its columns.
  const noPanes: typeof partialResults.panes = new MemoryCache().region("panes", { maxBytes: 0 });
  return {
    wide: layout(() => holdInMemory(wide, true)),
    indexed: layout(indexed),
    refresh: layout(indexed, { partialResults }),
    panels: layout(indexed, {
      partialResults: { ...partialResults, panes: noPanes },
    }),
    dense: layout(() => store(bare, { hasSegments: true })),
    bare: layout(bareText),
    text: layout(() => store(entries, { hasSegments: false })),
    attributes: layout(() => store(withAttributes(), { hasSegments: false })),
    "wide-text": layout(() => holdInMemory(wide, false)),
    threads: layout(bareText, {
      workers: queryWorkers(runtime),
    }),
    replicas: layout(() => store(bare, { hasSegments: true, copies: 2 })),
    cluster: layout(() => replicate(bare)),
    files: {
      create: async () => writeFile(entries),
      hasQuery: isFileQuery,
    },
  };
}

function layout(open: () => Promise<LogSource>, options: Partial<QuerierDeps> = {}): Layout {
  const workers = inlineExchange(deps);
  const create = async (): Promise<RunQuery> => {
    const querier = new Querier({ ...deps, workers, ...options, sources: [await open()] });
    return (query) =>
      querier.prepare([SINGLE_TENANT], toRequest(query)).run(new AbortController().signal);
  };
  return { create, hasQuery: (family) => !isFileQuery(family) };
}

function isFileQuery(family: string): boolean {
  return family.startsWith("file_");
}

function toRequest(query: Query) {
  const start = BigInt(query.start) * NS_PER_SECOND;
  const end = BigInt(query.end) * NS_PER_SECOND;
  const range = query.instant
    ? ({ kind: "instant", time: end } as const)
    : ({ kind: "range", start, end, stepMs: 1000 * query.stepSeconds, interval: 0n } as const);
  return { ...range, query: query.logql, limit: 1000, direction: "backward" } as const;
}

/** Writes the JSON lines to a file. Queries on it have no time range. */
function writeFile(entries: readonly Entry[]): RunQuery {
  const folder = mkdtempSync(join(tmpdir(), "lokits-bench-"));
  process.on("exit", () => rmSync(folder, { recursive: true }));
  const lines = entries.map(({ line }) => line).filter((line) => line.startsWith('{"time"'));
  const copies = Math.ceil(FILE_BYTES / lines.reduce((sum, line) => sum + line.length, 0));
  const path = join(folder, "app.log");
  for (const line of lines) appendFileSync(path, `${line}\n`.repeat(copies));
  const logs = openFiles(path);
  return ({ logql }) =>
    logql.startsWith("{") ? Array.fromAsync(logs.lines(logql)) : logs.series(logql);
}

function once<T>(create: () => T): () => T {
  let value: T | undefined;
  return () => (value ??= create());
}

async function holdInMemory(entries: readonly Entry[], isIndexed: boolean): Promise<LogSource> {
  const indexMemory = isIndexed ? new MemoryBudget().holder("live_segments") : undefined;
  const ingester = new Ingester({ ...deps, indexMemory });
  await push([ingester], entries);
  await deps.clock.advance(61_000);
  await ingester.seal();
  for (const tenant of ingester.tenants()) ingester.indexer?.noteQuery(tenant);
  await ingester.indexer?.update();
  return new IngesterSource(ingester);
}

async function store(
  entries: readonly Entry[],
  { hasSegments, copies = 1 }: { hasSegments: boolean; copies?: number },
): Promise<LogSource> {
  const bucket = new Bucket({
    ...deps,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "bench",
    ...(hasSegments && { segments: { startBuild: () => startInlineBuild(codecs) } }),
  });
  for (let copy = 0; copy < copies; copy++) {
    const ingester = new Ingester(deps);
    // Copies have different chunk boundaries.
    const size = Math.ceil(entries.length / (FLUSHES - copy));
    for (let first = 0; first < entries.length; first += size) {
      await push([ingester], entries.slice(first, first + size));
      await ingester.createFlusher(bucket).sweep({ force: true });
    }
  }
  await bucket.uploadIndex();
  return bucket.source;
}

async function replicate(entries: readonly Entry[]): Promise<LogSource> {
  const settings = { ...deps.settings, isReplicated: true };
  const { members, source } = new TestIngesters(3, { now: NOW, codecs, settings });
  await push(
    members.map(({ ingester }) => ingester),
    entries,
  );
  return source;
}

async function push(ingesters: readonly Ingester[], entries: readonly Entry[]): Promise<void> {
  for (const body of encodePushes(entries)) {
    const streams = decodeProto(snappyDecodeBlock(body, Infinity)).map((stream) => ({
      labelText: stream.labelText,
      rows: stream.rows,
      labels: [...stream.labelText.matchAll(/(\w+)="(.*?)"/g)].map(
        ([, name, value]) => [name!, value!] as const,
      ),
    }));
    for (const ingester of ingesters) await ingester.push(SINGLE_TENANT, streams);
  }
}

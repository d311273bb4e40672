/**
 * Warms up a new server by running common kinds of queries on synthetic lines. The runtime compiles
 * only code that has run often, so the first real queries would otherwise take about 50% longer.
 * The lines go into a temporary ingester and bucket. No data, cache or metric of the server is
 * touched.
 */

import { Ingester } from "../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { Random } from "../../lib/bytes/random.ts";
import { MemoryCache } from "../../lib/cache/cache.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { VolatileObjectStore } from "../../lib/in-memory/object-store.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { Entry } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { inlineExchange, type TaskDeps } from "../../query/engine/exchange/run-task.ts";
import { Querier } from "../../query/engine/querier.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import { createPartialResultRegion } from "../../query/engine/scan/partial-results.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { startInlineBuild } from "../../storage/store/segments/build.ts";
import { createQueryLog } from "../http/query-log.ts";
import { QueryTracker } from "../http/query-tracker.ts";
import { mountRoutes } from "../http/router.ts";
import { RunningQueries } from "../http/running-queries.ts";
import { DEFAULT_HTTP_SETTINGS } from "../http/services.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { createRequestObserver } from "../telemetry/request-observer.ts";
import { queryRoutes } from "./query-routes.ts";

const STREAMS = 48;
/** Each stream has one stored chunk and one in memory. */
const LINES_PER_CHUNK = 30;
const CHUNK_MS = 600_000;
const STEP_SECONDS = 10;
const LINE_LIMIT = 200;
const ROUNDS = 3;
const TENANT_LIMITS = { ...DEFAULT_LIMITS, allowStructuredMetadata: true };
const LIMITS = { forTenant: () => TENANT_LIMITS };

const FORMATS = ["json", "logfmt", "text"] as const;
const LEVELS = ["info", "info", "debug", "warn", "error"];
const MESSAGES = ["request done", "cache miss", "Timeout reached", "user signed in", "retrying"];
/** The id of the first line of the first stream's chunks. */
const SEARCHED_ID = "5f2c91d07be34a68";

const RANGE_QUERIES = [
  '{format="json"}',
  `{pod=~".+"} |= "${SEARCHED_ID}"`,
  `{pod=~".+"} | trace_id="${SEARCHED_ID}"`,
  '{format=~"json|text"} |~ "(?i)timeout" != "debug"',
  '{format="json"} | json | __error__="" | http_size > 900',
  '{format="logfmt"} | logfmt | level="error"',
  'sum by (detected_level) (count_over_time({pod=~".+"} | drop __error__ [10s]))',
  'sum by (format) (rate({pod=~".+"} |~ "miss|retrying" [1m]))',
  'sum by (level) (count_over_time({pod=~".+"} | json | logfmt | drop __error__ | level!="" [10s]))',
  'max_over_time({format="json"} | json size="http.size" | unwrap size [10s]) by (pod)',
  'quantile_over_time(0.9, {format="logfmt"} | logfmt | unwrap duration(took) [1m]) by (level)',
  'sum by (word) (bytes_over_time({format="text"} | regexp " (?P<word>[a-z]+) " [10s]))',
];
const INSTANT_QUERY = 'topk(5, sum by (user) (count_over_time({format="json"} | json [15m])))';

/** A lull is a period of this length in which the process uses at most this much CPU time. */
const LULL_MS = 1000;
const MAX_LULL_CPU_MS = 150;
const MAX_LULL_WAIT_MS = 60_000;

/**
 * Waits until the process is nearly idle, for a minute at most. Log agents send their backlog to a
 * server that has just started, and a warm-up would slow that down and add to its peak memory.
 */
export async function waitForLull(
  clock: Clock,
  readCpuMs: () => number,
  signal: AbortSignal,
): Promise<void> {
  for (let waitedMs = 0; waitedMs < MAX_LULL_WAIT_MS && !signal.aborted; waitedMs += LULL_MS) {
    const cpuBeforeMs = readCpuMs();
    await clock.sleep(LULL_MS, signal);
    if (readCpuMs() - cpuBeforeMs <= MAX_LULL_CPU_MS) return;
  }
}

/** Yields the body of each response. The caller ends the warm-up early by ending the iteration. */
export async function* runWarmUpQueries(deps: TaskDeps): AsyncGenerator<string> {
  const pacer = new Pacer(deps.clock, undefined, "background");
  const startMs = Math.floor(deps.clock.nowMs()) - 2 * CHUNK_MS;
  const app = createApp(await createQuerier(deps, startMs, pacer), deps);
  for (let round = 0; round < ROUNDS; round++) {
    // Responses have two formats. Grafana asks for the second.
    const headers = {
      "X-Loki-Response-Encoding-Flags": round % 2 === 1 ? "categorize-labels" : "",
    };
    for (const path of listPaths(startMs, round)) {
      await pacer.step();
      const response = await app.request(path, { headers });
      yield await response.text();
    }
  }
}

/** Each round changes the time range and the query texts a little, so that no cache answers. */
function listPaths(startMs: number, round: number): string[] {
  const start = `${msToNs(startMs - round)}`;
  const end = `${msToNs(startMs - round + 2 * CHUNK_MS)}`;
  const range = { start, end, step: `${STEP_SECONDS}`, limit: `${LINE_LIMIT}` };
  const formatPath = (route: string, query: string, params: Record<string, string>) =>
    `/loki/api/v1/${route}?${new URLSearchParams({ ...params, query: query + " ".repeat(round) })}`;
  return [
    ...RANGE_QUERIES.map((query) => formatPath("query_range", query, range)),
    formatPath("query", INSTANT_QUERY, { time: end }),
  ];
}

/** Returns an HTTP app that has only the query routes. It listens on no port. */
function createApp(querier: Querier, { clock }: TaskDeps) {
  const settings = { ...DEFAULT_HTTP_SETTINGS, authEnabled: false };
  const telemetry = { clock, logger: NOOP_LOGGER, meter: new Metrics() };
  const log = createQueryLog({ ...telemetry, slowMs: 0, explain: querier.explain.bind(querier) });
  const tracker = new QueryTracker({ log, running: new RunningQueries(clock) });
  const services = {
    clock,
    limits: LIMITS,
    metrics: telemetry.meter,
    responseMemory: new MemoryBudget().holder("queries"),
  };
  const routes = queryRoutes({ getQueryService: () => querier, services, settings }, tracker);
  const observer = createRequestObserver({ ...telemetry, logAtInfo: false });
  return mountRoutes(routes, { prefix: "", observer, tenantSettings: settings });
}

async function createQuerier(deps: TaskDeps, startMs: number, pacer: Pacer): Promise<Querier> {
  const { clock, codecs, search } = deps;
  const schema: Schema = [
    {
      fromMs: 0,
      schema: "v13",
      store: "tsdb",
      objectStore: "memory",
      indexPrefix: "index_",
      tableMs: DAY_MS,
    },
  ];
  const common = { clock, codecs, limits: LIMITS, schema, logger: NOOP_LOGGER };
  const bucket = new Bucket({
    ...common,
    objects: new VolatileObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "warm-up",
    segments: { startBuild: () => startInlineBuild(codecs) },
  });
  const ingester = new Ingester({
    ...common,
    meter: NOOP_METER,
    // The small block size gives each chunk both compressed blocks and an open one.
    settings: {
      ...DEFAULT_INGESTER,
      chunkBlockSize: 2048,
      chunkEncoding: "snappy",
      chunkRetainPeriodMs: 0,
    },
    indexMemory: new MemoryBudget().holder("live_segments"),
  });
  await pushChunks(ingester, startMs, pacer);
  await ingester.createFlusher(bucket).sweep({ force: true });
  await bucket.uploadIndex();
  await pushChunks(ingester, startMs + CHUNK_MS, pacer);
  await ingester.liveIndex?.update();
  return new Querier({
    sources: [new IngesterSource(ingester), bucket.source],
    limits: LIMITS,
    clock,
    search,
    workers: inlineExchange(deps),
    partialResults: createPartialResultRegion(new MemoryCache()),
  });
}

async function pushChunks(ingester: Ingester, startMs: number, pacer: Pacer): Promise<void> {
  const random = new Random(1);
  for (let stream = 0; stream < STREAMS; stream++) {
    const format = FORMATS[stream % FORMATS.length]!;
    const labels = createLabels({ format, pod: `pod-${stream}` });
    const entries = Array.from({ length: LINES_PER_CHUNK }, (_, line) => {
      // Lines are spread evenly over the chunk, and each stream is offset by another millisecond.
      const time = msToNs(startMs + (line * CHUNK_MS) / LINES_PER_CHUNK + stream);
      const id = stream === 0 && line === 0 ? SEARCHED_ID : createRandomId(random);
      return createEntry(format, time, id, random);
    });
    const rows = blockOf(entries);
    await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
    await pacer.step();
  }
}

function createRandomId(random: Random): string {
  const hexDigits = random.int(0, 2 ** 30).toString(16);
  return hexDigits.repeat(2);
}

function createEntry(
  format: (typeof FORMATS)[number],
  time: bigint,
  id: string,
  random: Random,
): Entry {
  const level = random.pick(LEVELS);
  const msg = random.pick(MESSAGES);
  const size = random.int(0, 10_000) / 10;
  const lines = {
    json: JSON.stringify({ level, msg, id, user: `u${random.int(0, 500)}`, http: { size } }),
    logfmt: `level=${level} msg="${msg}" id=${id} took=${size}ms`,
    text: `${level} ${msg} (${id})`,
  };
  return {
    time,
    line: lines[format],
    metadata: createLabels({ detected_level: level, trace_id: id }),
  };
}

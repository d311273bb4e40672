/**
 * Assembles lokits for serverless platforms such as Cloudflare Workers. Queries read the bucket
 * directly. Pushes are staged as objects in the bucket, where queries read them until scheduled jobs
 * turn them into chunks.
 * Each isolate creates one service on its first request.
 */

import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import type { Config } from "../../core/config/config.ts";
import type { LoadedConfig } from "../../core/config/load.ts";
import { Distributor } from "../../core/ingest/distributor/distributor.ts";
import { Inbox } from "../../core/ingest/inbox/inbox.ts";
import { createInboxSource } from "../../core/ingest/inbox/inbox-source.ts";
import { MemoryCache } from "../../core/lib/cache/cache.ts";
import { MemoryBudget } from "../../core/lib/concurrency/memory-budget.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import type { QueryService } from "../../core/ports/query-service.ts";
import { inlineExchange } from "../../core/query/engine/exchange/run-task.ts";
import { limitPageBytes } from "../../core/query/engine/pagination.ts";
import { Querier } from "../../core/query/engine/querier.ts";
import type { Admin, IngesterAdmin, Services } from "../../core/server/http/services.ts";
import { createHttpApp } from "../../core/server/routes/app.ts";
import { deleteRoutes } from "../../core/server/routes/delete-routes.ts";
import { httpSettings } from "../../core/server/settings/http-settings.ts";
import { createLimitsPage } from "../../core/server/settings/limits-page.ts";
import { TenantLimits } from "../../core/server/settings/tenant-limits.ts";
import { createLogger, type LineLogger } from "../../core/server/telemetry/logger.ts";
import { FAMILIES } from "../../core/server/telemetry/metric-families.ts";
import { Metrics } from "../../core/server/telemetry/metrics.ts";
import { ActiveDeletes } from "../../core/storage/deletes/active-deletes.ts";
import { BucketDeleteRequests } from "../../core/storage/deletes/bucket-request-store.ts";
import { hideDeletedLines } from "../../core/storage/deletes/filtered-source.ts";
import { Bucket } from "../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../core/storage/store/index/discover-schema.ts";
import { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { BUILD } from "../platform/version.ts";
import { createUiSource } from "../server/ui-files.ts";
import { createEdgeAuth } from "./auth.ts";
import { type Bindings, createBindingReader } from "./bindings.ts";
import { codecs } from "./codecs.ts";
import { loadEdgeConfig } from "./config.ts";
import type { InFlightOperations } from "./in-flight.ts";
import { keepAliveStore } from "./keep-alive-store.ts";
import {
  CACHE_BYTES,
  EdgeLimits,
  INDEX_BYTES,
  LISTING_TTL_MS,
  MAX_PUSH_BYTES,
  MAX_QUERIED_BACKLOG,
  MAX_QUERY_PAGE_BYTES,
  PREFETCH_LIMITS,
} from "./limits.ts";
import { runScheduledJobs } from "./scheduled-jobs.ts";
import { openStore } from "./store.ts";

export interface EdgeService {
  fetch(request: Request): Promise<Response>;
  /**
   * Turns staged pushes into chunks. With `compacts`, it also compacts the index and applies
   * retention.
   */
  runJobs(options: { readonly compacts: boolean }): Promise<void>;
}

/** Builds the service from the worker's bindings: its variables, secrets and attached bucket. */
export async function openEdgeService(
  bindings: Bindings,
  inFlight: InFlightOperations,
): Promise<EdgeService> {
  const { loaded, schema } = await loadEdgeConfig(bindings);
  const { config } = loaded;
  const tenantLimits = new TenantLimits(loaded, createBindingReader(bindings));
  await tenantLimits.reload();
  const metrics = new Metrics(FAMILIES);
  const logger = createConsoleLogger(config);
  const store = keepAliveStore(await openStore(bindings, logger), inFlight);
  const settings = {
    ...httpSettings(loaded),
    maxPushBytes: MAX_PUSH_BYTES,
    maxDecompressedPushBytes: MAX_PUSH_BYTES,
    maxInflightPushBytes: 2 * MAX_PUSH_BYTES,
  };
  const authMiddleware = await createEdgeAuth(bindings, {
    config,
    tenants: settings,
    logger,
    meter: metrics,
  });

  // Discovering the schema requires an open bucket, so the bucket gets limits that ignore the
  // schema. The limits for everything else also forbid metadata that the schema cannot store.
  const bucketLimits = new EdgeLimits(tenantLimits);
  const cache = new MemoryCache(CACHE_BYTES + INDEX_BYTES);
  metrics.onPrint((meter) => cache.report(meter));
  const schemaless = openBucket(store, config, cache, { limits: bucketLimits, logger, metrics });
  const discoveredSchema = schema === undefined ? await discoverSchema(schemaless) : undefined;
  const bucket = schemaless.withSchema(schema ?? discoveredSchema!);
  const limits = new EdgeLimits(tenantLimits, discoveredSchema);

  const deleteRequests = new BucketDeleteRequests({ objects: store, clock, logger });
  const sharedDeps = { limits, clock, logger, metrics };
  const activeDeletes = new ActiveDeletes({
    ...sharedDeps,
    requests: deleteRequests,
    meter: metrics,
  });
  const querier = createQuerier(bucket, cache, activeDeletes, limits);
  const jobDeps = { config, bucket, requests: deleteRequests, limits, logger, meter: metrics };
  const runJobs: EdgeService["runJobs"] = (options) => runScheduledJobs(jobDeps, options);

  const services: Services = {
    ...sharedDeps,
    codecs,
    authMiddleware,
    distributor: createDistributor(store, sharedDeps),
    query: withPagination(querier),
    // The platform limits the memory of a worker, so this only counts.
    responseMemory: new MemoryBudget().holder("queries"),
    listTenants: () => new Buckets([bucket]).tenants(),
    ingester: createIngesterAdmin(runJobs),
    limitsPage: createLimitsPage(loaded, tenantLimits),
    ...(config.bool("page.enabled") && { page: createUiSource(config, logger) }),
    admin: createAdmin(loaded, logger),
  };
  const routes = deleteRoutes({
    requests: deleteRequests,
    listActive: (tenant) => activeDeletes.listActive(tenant),
    onChange: () => activeDeletes.changed(),
    maxIntervalMs: config.ms("compactor.delete_max_interval"),
    cancelPeriodMs: config.ms("compactor.delete_request_cancel_period"),
    services: sharedDeps,
    settings,
  });
  const app = createHttpApp(services, settings, routes);
  return {
    // Copy the request: the platform's headers are immutable, and authentication sets the tenant
    // header.
    fetch: async (request) => await app.fetch(new Request(request)),
    runJobs,
  };
}

interface SharedDeps {
  readonly limits: EdgeLimits;
  readonly logger: LineLogger;
  readonly metrics: Metrics;
}

function createConsoleLogger(config: Config): LineLogger {
  return createLogger({
    clock,
    level: config.text("server.log_level") as "info",
    format: config.text("server.log_format") as "logfmt",
    write: (line) => console.log(line),
  });
}

/** Opens the bucket with its caches. It is read-only until it is given a schema. */
function openBucket(
  store: ObjectStore,
  config: Config,
  memory: MemoryCache,
  { limits, logger, metrics }: SharedDeps,
): Bucket {
  return new Bucket({
    objects: store,
    codecs,
    clock,
    limits,
    logger,
    meter: metrics,
    // Chunk keys are used as object names without encoding.
    form: "plain",
    indexPrefix: "index/",
    uploader: `worker-${clock.now()}`,
    memory,
    segments: { enabled: config.bool("storage_config.index_segments"), cacheBytes: CACHE_BYTES },
    cacheBytes: CACHE_BYTES,
    keeping: { readersBytes: INDEX_BYTES, listingMs: LISTING_TTL_MS },
  });
}

function createQuerier(
  bucket: Bucket,
  cache: MemoryCache,
  activeDeletes: ActiveDeletes,
  limits: EdgeLimits,
): Querier {
  const inbox = createInboxSource({
    objects: bucket.objects,
    schema: bucket.schema!,
    codecs,
    clock,
    limits,
    cache,
    maxBacklog: MAX_QUERIED_BACKLOG,
    expireListings: () => bucket.files.expireListings(),
  });
  return new Querier({
    sources: [inbox, bucket.source].map((source) => hideDeletedLines(source, activeDeletes)),
    limits,
    clock,
    fetch: PREFETCH_LIMITS,
    taskBytes: PREFETCH_LIMITS.bytes / 2,
    workers: inlineExchange({ codecs, clock }),
  });
}

/** Creates a distributor that stages pushes in the bucket instead of sending them to ingesters. */
function createDistributor(
  store: ObjectStore,
  { limits, logger, metrics }: SharedDeps,
): Distributor {
  return new Distributor({
    pusher: new Inbox({ objects: store, clock, random: systemRandom }),
    limits,
    clock,
    codecs,
    logger,
    meter: metrics,
    maxDecompressedBytes: MAX_PUSH_BYTES,
  });
}

/** There is no real ingester: a flush stores the staged pushes, and a shutdown does nothing. */
function createIngesterAdmin(runJobs: EdgeService["runJobs"]): IngesterAdmin {
  return {
    flush: async () => {
      await runJobs({ compacts: false });
      return "done";
    },
    shutdown: async () => false,
  };
}

function createAdmin(loaded: LoadedConfig, logger: LineLogger): Admin {
  return {
    ready: () => ({ ok: true, text: "ready" }),
    config: loaded.text,
    services: () => [],
    logLevel: () => logger.level,
    setLogLevel: (level) => {
      logger.level = level;
    },
    build: BUILD,
  };
}

/** Wraps the querier so that a query that reads too much returns a partial page with a cursor. */
function withPagination(query: Querier): QueryService {
  return {
    restrict: (policy) => withPagination(query.restrict(policy)),
    prepare: limitPageBytes({ query, clock, maxBytes: MAX_QUERY_PAGE_BYTES }),
    lines: (...args) => query.lines(...args),
    count: (...args) => query.count(...args),
    analyze: (...args) => query.analyze(...args),
    explain: (...args) => query.explain(...args),
    context: (...args) => query.context(...args),
    labelNames: (...args) => query.labelNames(...args),
    labelValues: (...args) => query.labelValues(...args),
    series: (...args) => query.series(...args),
    indexStats: (...args) => query.indexStats(...args),
    volume: (...args) => query.volume(...args),
    tail: (...args) => query.tail(...args),
  };
}

/**
 * Provides delete requests to a process that does not run the compactor. They are fetched from the
 * compactor if its address is configured. Otherwise, or until it responds, they are read from the
 * bucket.
 */

import type { Config } from "../../../core/config/config.ts";
import { onceSuccessful } from "../../../core/lib/concurrency/once.ts";
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { GenerationLookup } from "../../../core/query/frontend/cache-generation.ts";
import {
  type CompactorClientOptions,
  createCompactorClient,
  createGrpcCompactorTransport,
  createHttpCompactorTransport,
} from "../../../core/server/grpc/compactor/compactor-client.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import { requestKey, ZERO_COUNTS } from "../../../core/storage/deletes/request.ts";
import { systemFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth } from "../auth/cluster-auth.ts";
import { createGrpcDialer } from "../cluster/grpc.ts";
import type { AppSettings } from "../config.ts";
import {
  createActiveDeletes,
  type Deletes,
  openBucketRequests,
  openPausedDeletes,
  resolveDeleteRequestStore,
  withoutCompactor,
} from "./deletes.ts";
import { readLokiDeleteRequests } from "./loki-deletes.ts";

/** Returns undefined if no compactor address is configured. */
async function openCompactorClient(
  config: Config,
  { logger, signal }: { readonly logger: Logger; readonly signal: AbortSignal },
  openStored?: CompactorClientOptions["openStored"],
) {
  const transport = await openCompactorTransport(config, signal);
  const { clock } = runtime;
  return transport && createCompactorClient({ transport, openStored, clock, logger });
}

async function openCompactorTransport(config: Config, signal: AbortSignal) {
  const address = config.text("common.compactor_grpc_address");
  const url = config.text("common.compactor_address");
  const { headers } = await getClusterAuth(config);
  const fetchAsMember = (request: Request) => {
    for (const [name, value] of Object.entries(headers())) request.headers.set(name, value);
    return systemFetch(request.url, { headers: request.headers, signal: request.signal });
  };
  if (address === "")
    return url === "" ? undefined : createHttpCompactorTransport(url, fetchAsMember);
  // Its messages are a few delete requests at a time, so they are not charged.
  const peer = (await createGrpcDialer(config, "compactor_grpc_client", undefined)).connect(
    address,
  );
  signal.addEventListener("abort", () => peer.close(), { once: true });
  return createGrpcCompactorTransport(peer);
}

/**
 * Sets up the filtering of deleted lines at query time. The result has no request store or HTTP
 * routes, since those belong to the compactor.
 */
export async function openRemoteDeletes(
  settings: AppSettings,
  deps: { readonly logger: Logger; readonly metrics: Metrics; readonly signal: AbortSignal },
): Promise<Deletes> {
  const { config } = settings.loaded;
  if (!config.bool("compactor.retention_enabled"))
    return await openPausedDeletes(settings, deps.logger);
  const { logger, metrics: meter } = deps;
  const openStored = onceSuccessful(() => openStoredFilters(settings, { logger, meter }));
  const filters =
    (await openCompactorClient(config, deps, openStored)) ??
    createActiveDeletes(settings, await openBucketRequests(settings, logger), { logger, meter });
  return withGeneration(filters);
}

/** A read-only server reads Loki's requests where they are, because an import would write. */
export async function openReadOnlyDeletes(
  settings: AppSettings,
  telemetry: { readonly logger: Logger; readonly meter: Meter },
): Promise<Deletes> {
  return withGeneration(await openStoredFilters(settings, telemetry));
}

function withGeneration(filters: NonNullable<Deletes["filters"]>): Deletes {
  return { ...withoutCompactor(filters), filters, generation: (ids) => filters.generation(ids) };
}

/** Returns the filters of the requests that lokits and Loki have stored. It writes nothing. */
async function openStoredFilters(
  settings: AppSettings,
  telemetry: { readonly logger: Logger; readonly meter: Meter },
): Promise<ActiveDeletes> {
  const { clock } = runtime;
  const { objects } = await resolveDeleteRequestStore(settings);
  const own = await openBucketRequests(settings, telemetry.logger);
  // A processed request must outlast cached index files, but Loki does not record when it finished.
  const lastPendingMs = new Map<string, number>();
  const withReceipt = (request: DeleteRequest): DeleteRequest => {
    const key = requestKey(request);
    if (request.status === "received") {
      lastPendingMs.set(key, clock.nowMs());
      return request;
    }
    return { ...request, receipt: { ...ZERO_COUNTS, processedMs: lastPendingMs.get(key) ?? 0 } };
  };
  const requests = {
    list: async () => [
      ...(await own.list()),
      ...((await readLokiDeleteRequests(settings, objects)) ?? []).map(withReceipt),
    ],
    listUnreadable: () => own.listUnreadable(),
  };
  return new ActiveDeletes({ ...telemetry, requests, limits: settings.limits, clock });
}

/**
 * Returns a lookup of the cache generation: the part of a frontend's cache keys that changes when
 * delete requests change. Returns undefined if none is needed, as when retention is off.
 */
export async function openCacheGenerationLookup(
  settings: AppSettings,
  deps: { readonly logger: Logger; readonly meter: Meter; readonly signal: AbortSignal },
): Promise<GenerationLookup | undefined> {
  const { config } = settings.loaded;
  const { logger } = deps;
  if (!config.bool("compactor.retention_enabled")) return undefined;
  const compactor = await openCompactorClient(config, deps);
  if (compactor !== undefined) return (tenants) => compactor.generation(tenants);
  // A frontend without any results cache needs no generation.
  if (!config.bool("query_range.cache_results")) {
    const caches = ["label", "series", "index_stats", "volume"];
    if (caches.every((name) => config.isDefaultBelow(`query_range.${name}_results_cache.cache`)))
      return undefined;
  }
  logger.log(
    "warn",
    "the frontend needs the object store to keep deleted lines out of its caches",
    {
      hint: "set common.compactor_grpc_address to ask the compactor instead",
    },
  );
  const active = createActiveDeletes(settings, await openBucketRequests(settings, logger), deps);
  return (tenants) =>
    active.generation(tenants).catch((err) => {
      logger.log("warn", "failed to read delete requests, bypassing the results cache", { err });
      // No querier reports this generation, so no result is ever cached under it.
      return "unknown";
    });
}

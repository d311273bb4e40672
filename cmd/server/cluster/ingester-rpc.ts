/**
 * Gives queries access to recent logs, which only the ingesters have. For an ingester, this file
 * creates the gRPC handlers that serve its logs. For a querier, it creates the clients that query
 * and tail the ingesters and list their tenants.
 */

import { INGESTER_TENANTS } from "../../../core/cluster/rpc/methods.ts";
import { Quorum } from "../../../core/cluster/rpc/quorum.ts";
import { hashesSampleLabels } from "../../../core/config/compatibility.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Schema } from "../../../core/model/schema.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { RpcHandlers } from "../../../core/ports/rpc.ts";
import { PLAN_VERSION } from "../../../core/query/engine/plan/message.ts";
import type { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import type { PartialResultRegion } from "../../../core/query/engine/scan/partial-results.ts";
import type { SubscribeToTail } from "../../../core/query/engine/tail.ts";
import { chooseSliceBytes, IngestersSource } from "../../../core/query/remote/ingesters-source.ts";
import { tailIngesters } from "../../../core/query/remote/tail-ingesters.ts";
import { serveIngester } from "../../../core/server/grpc/ingester-server/service.ts";
import type { ListTenants } from "../../../core/server/http/tenant.ts";
import type { AvailableSources } from "../../../core/server/settings/querier-sources.ts";
import { withIngesterChunks } from "../../../core/storage/store/chunks/ingester-chunks.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import type { LocalIngester } from "../ingest/ingester.ts";
import type { Cluster } from "./cluster.ts";

/** Returns the gRPC handlers through which other processes call this process's ingester. */
export function createIngesterHandlers(
  { ingester, source, uploaded, buckets, logger }: LocalIngester,
  { limits, schema, target, loaded: { config } }: AppSettings,
  memory: QueryMemory,
  partialResults: PartialResultRegion,
): RpcHandlers {
  const { search, clock, codecs, workers } = runtime;
  const snapshots = { release: PLAN_VERSION, codecs, workers, memory, partialResults };
  const readsStore =
    target.includes("all") || config.ms("ingester.query_store_max_look_back_period") !== 0;
  const store = readsStore ? buckets.source : undefined;
  const includesLabelsInHash = createSampleHashPolicy(config, logger);
  return serveIngester(
    ingester,
    { source, store, schema, limits, search, clock, uploaded, includesLabelsInHash },
    snapshots,
  );
}

/**
 * Returns a function that decides whether sample hashes include the labels, as they do since Loki
 * 3.6. Queriers deduplicate replicas by these hashes, so all ingesters must compute them alike.
 * Unless the configuration names a Loki release, the function guesses: a request with a query plan
 * comes from Loki 3, which is assumed to be 3.6 or later.
 */
function createSampleHashPolicy(config: Config, logger: Logger): (hasPlan: boolean) => boolean {
  const configured = hashesSampleLabels(config);
  if (configured !== undefined) return () => configured;
  let hasWarned = false;
  return (hasPlan) => {
    if (hasPlan && !hasWarned) {
      hasWarned = true;
      logger.log(
        "warn",
        "a Loki 3 querier is assumed to be 3.6 or later; 3.0 to 3.5 would count lines twice",
        {
          hint: "name the release, for example -compatibility=3.5",
        },
      );
    }
    return hasPlan;
  };
}

interface StoreDeps {
  readonly buckets: Buckets;
  /** The store's index, read locally or through index gateways. */
  readonly index: LogSource;
  readonly schema: Schema;
  /** Ingesters are queried only for data this recent (`querier.query_ingesters_within`). */
  readonly withinMs: number;
  /** The most memory that all queries may use. */
  readonly maxQueryBytes: number;
}

/**
 * Builds the sources that a querier can read: the ingesters, the store, and the store extended with
 * the recently flushed chunks that ingesters report. A standalone process reads its own ingester
 * directly, without gRPC.
 */
export function createQuerySources(
  localIngester: LocalIngester | undefined,
  { rings, peers }: Cluster,
  { buckets, index, withinMs, schema, maxQueryBytes }: StoreDeps,
): AvailableSources {
  const store = index;
  const ring = rings.ring("ingester");
  const ringIngesters = new IngestersSource({
    ring,
    peers,
    schema,
    clock: runtime.clock,
    release: PLAN_VERSION,
    withinMs,
    sliceBytes: chooseSliceBytes(maxQueryBytes),
  });
  const storeWithRecentChunks = withIngesterChunks({
    buckets,
    index,
    names: (select) => ringIngesters.chunkNames(select),
  });
  if (localIngester === undefined) return { ingester: ringIngesters, store, storeWithRecentChunks };
  const localSource = localIngester.source;
  if (!rings.isShared) return { ingester: localSource, store, storeWithRecentChunks: store };
  const isAlone = () => rings.history?.isStandalone;
  return {
    ingester: dynamicSource(() => (isAlone() ? localSource : ringIngesters)),
    store,
    storeWithRecentChunks: dynamicSource(() => (isAlone() ? store : storeWithRecentChunks)),
  };
}

/** Chooses the source anew for each request. */
function dynamicSource(choose: () => LogSource): LogSource {
  return {
    streams: (select, hints) => choose().streams(select, hints),
    labelNames: (select) => choose().labelNames(select),
    labelValues: (select, name) => choose().labelValues(select, name),
    series: (select) => choose().series(select),
    volume: (select) => choose().volume(select),
  };
}

/** Tails the local ingester, or every ingester of a shared ring. */
export function createTailSource(
  localIngester: LocalIngester | undefined,
  { rings, peers }: Cluster,
): SubscribeToTail {
  if (localIngester !== undefined && !rings.isShared) {
    const { tailers } = localIngester.ingester;
    return (tenant, matchers) => tailers.follow(tenant, matchers);
  }
  return tailIngesters({ ring: rings.ring("ingester"), peers, clock: runtime.clock });
}

/**
 * Returns a function that lists all tenants, sorted. It asks the ingesters before the store, so
 * that a flush in between cannot hide a tenant.
 */
export function createTenantLister(
  localIngester: LocalIngester | undefined,
  { rings, peers }: Cluster,
  buckets: Buckets,
): ListTenants {
  const ring = rings.ring("ingester");
  const network = { peers, clock: runtime.clock };

  async function listIngesterTenants(signal: AbortSignal): Promise<string[]> {
    const isAlone = !rings.isShared || rings.history?.isStandalone;
    if (localIngester !== undefined && isAlone) return localIngester.ingester.tenants();
    const quorum = new Quorum(() => ring.allReplicas("read"), network, { signal });
    return (await quorum.unary(INGESTER_TENANTS, {})).flatMap(({ values }) => values);
  }

  return async (signal) => {
    const recent = await listIngesterTenants(signal);
    const stored = await buckets.tenants();
    return [...new Set([...recent, ...stored])].sort();
  };
}

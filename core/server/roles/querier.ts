/** The querier role: the query engine over the recent logs of the ingesters and the stored ones. */

import { INGESTER_TENANTS } from "../../cluster/rpc/methods.ts";
import { Quorum } from "../../cluster/rpc/quorum.ts";
import type { Config } from "../../config/config.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";
import { Querier } from "../../query/engine/querier.ts";
import type { FetchBounds } from "../../query/engine/spans/prefetch.ts";
import { FETCH_BOUNDS } from "../../query/engine/spans/prefetch.ts";
import type { SubscribeToTail } from "../../query/engine/tail.ts";
import { createClusterSource, createStandaloneSource } from "../../query/remote/cluster-source.ts";
import { chooseSliceBytes, IngestersSource } from "../../query/remote/ingesters-source.ts";
import { RingQueriers, serveShares } from "../../query/remote/peer-queriers.ts";
import { tailIngesters } from "../../query/remote/tail-ingesters.ts";
import { listIndexPeriods } from "../../storage/store/index/index-periods.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { ListTenants } from "../http/tenant.ts";
import type { AvailableSources } from "../settings/querier-sources.ts";
import { querierSources } from "../settings/querier-sources.ts";
import type { RoleContext } from "./context.ts";
import type { IngesterRole } from "./ingester.ts";
import { withLossCheck } from "./loss-check.ts";
import type { ClusterAccess } from "./rings.ts";
import { withStoreCheck } from "./store-check.ts";

export interface QuerierPorts extends ClusterAccess {
  /** The local ingester, if any. */
  readonly ingester: IngesterRole | undefined;
  readonly buckets: Buckets;
  /** The store's index, read locally or through index gateways. */
  readonly index: LogSource;
  readonly withoutDeletedLines: (source: LogSource) => LogSource;
}

export function createQuerierRole(context: RoleContext, ports: QuerierPorts): Querier {
  const { config, schema, limits, clock, workers, partialResults } = context;
  const { rings, peers } = ports;
  const binding = ports.ingester?.storeBinding;
  const index = binding ? withStoreCheck(ports.index, binding) : ports.index;
  const sources = querierSources(config, createQuerySources(context, { ...ports, index }));
  return new Querier({
    sources: sources.map(ports.withoutDeletedLines),
    follow: createTailSource(context, ports),
    peers: rings.isShared
      ? new RingQueriers({
          ring: rings.ring("querier"),
          self: rings.lifecycler("querier").identity,
          peers,
          clock,
        })
      : undefined,
    memory: context.queryMemory,
    fetch: readFetchBounds(config),
    schema,
    limits,
    clock,
    workers,
    partialResults,
  });
}

/**
 * Lets other queriers pass shares of their queries to this one. Call `join` once the handlers are
 * served. It may fail, as with a read-only token for the ring's store, and queries work without it.
 */
export function createShareService(
  context: RoleContext,
  { rings, buckets }: Pick<QuerierPorts, "rings" | "buckets">,
) {
  if (!rings.isShared) return undefined;
  const lifecycler = rings.lifecycler("querier");
  const warn = (err: unknown) =>
    context.logger.log("warn", "failed to update the queriers' ring", { err });
  return {
    handlers: serveShares({ ...context, buckets }),
    join: () => void lifecycler.join().catch(warn),
    leave: () => lifecycler.leave().catch(warn),
  };
}

/** A standalone process reads its own ingester directly, without gRPC. */
function createQuerySources(
  { config, schema, clock, memory }: RoleContext,
  { ingester: localIngester, rings, peers, buckets, index }: QuerierPorts,
): AvailableSources {
  const store = index;
  const local =
    localIngester &&
    withLossCheck(localIngester.source, () => localIngester.lifecycle.losses?.current);
  if (local !== undefined && !rings.isShared)
    return { ingester: local, store, both: [local, store] };
  const ring = rings.ring("ingester");
  const ringIngesters = new IngestersSource({
    ring,
    peers,
    schema,
    clock,
    replication: rings.config("ingester").lookup,
    indexes: listIndexPeriods(buckets),
    expireListings: () => buckets.expireListings(),
    withinMs: config.ms("querier.query_ingesters_within"),
    sliceBytes: chooseSliceBytes(memory.holder("queries").maxBytes),
  });
  const cluster = createClusterSource(ringIngesters, { buckets, index, clock });
  if (local === undefined) return { ingester: ringIngesters, store, both: [cluster] };
  const standalone = createStandaloneSource(local, store);
  const isAlone = () => rings.history?.isStandalone;
  return {
    ingester: wrapSource((read) => read(isAlone() ? local : ringIngesters)),
    store,
    both: [wrapSource((read) => read(isAlone() ? standalone : cluster))],
  };
}

/** Tails the local ingester, or every ingester of a shared ring. */
function createTailSource(
  { clock, memory }: RoleContext,
  { ingester: localIngester, rings, peers }: QuerierPorts,
): SubscribeToTail {
  if (localIngester !== undefined && !rings.isShared) {
    const { tailers } = localIngester.ingester;
    return (tenant, matchers) => tailers.follow(tenant, matchers);
  }
  return tailIngesters({
    ring: rings.ring("ingester"),
    peers,
    clock,
    memory: memory.holder("queries"),
  });
}

/**
 * Returns a function that lists all tenants, sorted. It asks the ingesters before the store, so
 * that a flush in between cannot hide a tenant.
 */
export function createTenantLister(
  { clock, config }: RoleContext,
  {
    ingester: localIngester,
    rings,
    peers,
    buckets,
  }: Omit<QuerierPorts, "index" | "withoutDeletedLines">,
): ListTenants {
  const ring = rings.ring("ingester");
  const network = { peers, clock };

  async function listIngesterTenants(signal: AbortSignal): Promise<string[]> {
    const isAlone = !rings.isShared || rings.history?.isStandalone;
    if (localIngester !== undefined && isAlone) return localIngester.ingester.tenants();
    const quorum = new Quorum(() => ring.allReplicas("read"), network, { signal });
    return (await quorum.unary(INGESTER_TENANTS, {})).flatMap(({ values }) => values);
  }

  return async (signal) => {
    const recent = config.bool("querier.query_store_only") ? [] : await listIngesterTenants(signal);
    const stored = await buckets.tenants();
    return [...new Set([...recent, ...stored])].sort();
  };
}

/**
 * Returns how many bytes and concurrent reads (`spans`) one query may have in flight. Concurrency
 * is capped, because a low value suffices for any store and keeps cancellation fast.
 */
function readFetchBounds(config: Config): FetchBounds {
  const parallel = config.number("storage_config.max_parallel_get_chunk");
  return {
    bytes: config.bytes("storage_config.max_bytes_in_flight"),
    spans: Math.max(1, Math.min(FETCH_BOUNDS.spans, parallel)),
  };
}

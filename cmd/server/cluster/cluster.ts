/**
 * Connects this process to its cluster at startup: it joins the rings of its roles and opens gRPC
 * connections to the ingesters. A ring is the list of the processes that run one role.
 *
 * Processes share their rings through memberlist (gossip), Consul or etcd. A standalone process
 * keeps them in memory instead, and connects to nobody.
 */

import { recordRingMetrics } from "../../../core/cluster/ring/metrics.ts";
import type { Role } from "../../../core/config/targets.ts";
import type { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { RingName } from "../../../core/ports/ring.ts";
import type { RpcHandlers, RpcListener } from "../../../core/ports/rpc.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { PeerHistory, type SeedStatus } from "../../../core/server/roles/peer-history.ts";
import type { ClusterAccess, Rings } from "../../../core/server/roles/rings.ts";
import {
  createClusterAccess,
  createRings,
  INGESTER_CLIENT_BLOCK,
  STANDALONE_DIALER,
} from "../../../core/server/roles/rings.ts";
import { memberlistRoutes } from "../../../core/server/routes/memberlist-routes.ts";
import { usesSchedulerRing } from "../../../core/server/settings/queue-config.ts";
import { isSelfContained, sharesRings } from "../../../core/server/settings/ring-settings.ts";
import type { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import type { Gossip } from "./gossip.ts";
import { createGrpcDialer, serveGrpc } from "./grpc.ts";
import { resolveIdentity } from "./member-address.ts";
import { openPeerMarker } from "./peer-marker.ts";
import type { RingStores } from "./ring-stores.ts";
import { openTokensFile } from "./tokens-file.ts";

export interface Cluster extends ClusterAccess {
  /** The HTTP routes of the memberlist status page. Empty without gossip. */
  readonly routes: readonly Route[];
  /** Starts the gRPC server. Returns undefined if no other process would call it. */
  serve(handlers: RpcHandlers): Promise<RpcListener | undefined>;
  close(): Promise<void>;
}

interface ClusterDeps {
  readonly memory: MemoryBudget;
  readonly logger: Logger;
  readonly meter: Metrics;
  readonly roles: readonly Role[];
  readonly signal: AbortSignal;
}

/**
 * Opens the ring stores, joins the rings of this process's roles and starts the connection pool.
 */
export async function openCluster(settings: AppSettings, deps: ClusterDeps): Promise<Cluster> {
  const { config } = settings.loaded;
  const { logger, roles } = deps;
  const hasSharedRings = roles.length > 0 && sharesRings(config);
  const history =
    hasSharedRings && roles.includes("ingester")
      ? new PeerHistory(config, openPeerMarker(config, logger), logger)
      : undefined;
  let stores: RingStores | undefined;
  if (hasSharedRings) {
    const { openRingStores } = await import("./ring-stores.ts");
    const onSeedStatus = (status: SeedStatus) => history?.noteSeeds(status);
    stores = await openRingStores(config, { ...deps, onSeedStatus });
  }
  const gossip = stores?.gossip;
  const rings = createRings(
    { ...runtime, config, logger },
    {
      shared: stores?.store,
      history,
      identify: (self) => resolveIdentity(self, config.number("server.grpc_listen_port")),
      openTokensFile: (path) => openTokensFile(path, logger),
    },
  );
  // A lifecycler registers this process in one ring and sends its heartbeats. The ingester joins
  // its ring separately, after the WAL replay.
  const lifecyclers = ringsToJoin(settings, roles).map((name) => rings.lifecycler(name));
  await Promise.all(lifecyclers.map((lifecycler) => lifecycler.join()));
  const dialer = rings.isShared
    ? await createGrpcDialer(config, INGESTER_CLIENT_BLOCK, deps.memory.holder("grpc"))
    : STANDALONE_DIALER;
  const { peers, calls } = createClusterAccess({ ...runtime, config, roles }, rings, dialer);
  // The connections have their own signal because in-flight requests need them during shutdown.
  const shutdown = new AbortController();
  void peers.run(shutdown.signal);
  if (hasSharedRings || roles.includes("ingester"))
    deps.meter.onPrint((meter) => updateClusterGauges(meter, rings, gossip));
  return {
    rings,
    peers,
    calls,
    routes: gossip === undefined ? [] : memberlistRoutes(gossip, runtime.clock),
    serve: async (handlers) =>
      hasSharedRings || !roles.includes("distributor")
        ? await serveGrpc(config, { handlers, calls }, deps, deps.memory.holder("grpc"))
        : undefined,
    close: async () => {
      shutdown.abort();
      await Promise.all(lifecyclers.map((lifecycler) => lifecycler.leave()));
      await stores?.close();
    },
  };
}

function updateClusterGauges(meter: Meter, rings: Rings, gossip: Gossip | undefined): void {
  if (gossip !== undefined) {
    meter.gauge("loki_memberlist_client_cluster_members_count", gossip.member.nodes().length);
    meter.gauge("loki_memberlist_client_cluster_node_health_score", gossip.member.healthScore);
    meter.gauge("loki_memberlist_client_kv_store_count", gossip.store.keys().length);
  }
  const nowMs = runtime.clock.nowMs();
  for (const name of new Set<RingName>(["ingester", ...rings.lifecyclers().keys()])) {
    const { heartbeatTimeoutMs } = rings.config(name).lookup;
    recordRingMetrics(meter, name, rings.members(name), { nowMs, heartbeatTimeoutMs });
  }
}

/** Returns the rings that this process joins, apart from the ingester ring. */
export function ringsToJoin(
  { loaded: { config } }: AppSettings,
  roles: readonly Role[],
): RingName[] {
  const usesGlobalRateLimit = config.text("limits_config.ingestion_rate_strategy") === "global";
  const actsAsScheduler =
    (isSelfContained(roles) && config.bool("query_scheduler.use_scheduler_ring")) ||
    (roles.includes("query-scheduler") && usesSchedulerRing(config));
  const actsAsIndexGateway = isSelfContained(roles) || roles.includes("index-gateway");
  const names: RingName[] = [];
  if (roles.includes("distributor") && usesGlobalRateLimit) names.push("distributor");
  if (roles.includes("compactor")) names.push("compactor");
  if (actsAsScheduler) names.push("query-scheduler");
  if (actsAsIndexGateway && config.text("index_gateway.mode") === "ring")
    names.push("index-gateway");
  return names;
}

/** Builds the distributor, which forwards pushes to the local ingester or to those of the ring. */

import { callUnary } from "../../cluster/rpc/call.ts";
import { HEALTH } from "../../cluster/rpc/methods.ts";
import { Distributor } from "../../ingest/distributor/distributor.ts";
import { createRemotePushers } from "../../ingest/distributor/push-client.ts";
import { RateStore } from "../../ingest/distributor/rate-store.ts";
import { remoteRates } from "../../ingest/distributor/rates-client.ts";
import { RingPusher } from "../../ingest/distributor/ring-pusher.ts";
import type { Ingester } from "../../ingest/ingester/ingester.ts";
import { countLineBytes } from "../../model/row-range.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { StreamRateSource } from "../../ports/stream-rates.ts";
import { teePatterns } from "../grpc/patterns/tee.ts";
import type { RoleContext } from "./context.ts";
import { withAppendCounters, withPushDurations } from "./local-push-metrics.ts";
import type { ClusterAccess } from "./rings.ts";

export interface DistributorPorts extends ClusterAccess {
  /** The local ingester, if any. */
  readonly ingester: Ingester | undefined;
  readonly maxDecompressedBytes: number;
  /** Stops the polling of stream rates. */
  readonly signal: AbortSignal;
}

/** How the distributor reaches the ingesters. */
interface Forwarding {
  readonly pusher: Pusher;
  /** Returns the ingesters to poll for per-stream ingestion rates, which drive stream sharding. */
  readonly listRateSources: () => readonly StreamRateSource[];
  /** The number of distributors that share each tenant's rate limit. */
  readonly distributors: () => number;
}

export function createDistributorRole(context: RoleContext, ports: DistributorPorts): Distributor {
  const { config, clock, codecs, meter, logger } = context;
  const { pusher, listRateSources, distributors } = openForwarding(context, ports);
  const replicationFactor = config.number("ingester.lifecycler.ring.replication_factor");
  const streamRates = new RateStore({
    sources: listRateSources,
    replicationFactor,
    clock,
    meter,
    logger,
    intervalMs: config.ms("distributor.rate_store.stream_rate_update_interval"),
    isNeeded: () => !ports.rings.isShared || context.limits.anyTenantShardsStreams,
  });
  void streamRates.run(ports.signal);
  return new Distributor({
    pusher,
    distributors,
    streamRates,
    memory: context.memory.holder("pushes"),
    remoteReplicas: ports.rings.isShared ? replicationFactor : 0,
    limits: context.limits,
    maxDecompressedBytes: ports.maxDecompressedBytes,
    maxChunkAgeMs: config.ms("ingester.max_chunk_age"),
    clock,
    codecs,
    meter,
    logger,
  });
}

/** A standalone process calls its own ingester. In a cluster, pushes are replicated over gRPC. */
function openForwarding(context: RoleContext, ports: DistributorPorts): Forwarding {
  const { ingester, rings, peers } = ports;
  const { config, clock, meter } = context;
  const localPusher = ingester && withPushDurations(ingester, meter, clock);
  const standalonePusher = localPusher && withAppendCounters(localPusher, meter);
  if (!rings.isShared && ingester !== undefined)
    return {
      pusher: standalonePusher!,
      listRateSources: () => [ingester.rates],
      distributors: () => 1,
    };

  const ring = rings.ring("ingester");
  const lifecycler = ingester && rings.lifecycler("ingester");
  const timeoutMs = config.ms("ingester_client.remote_timeout");
  const compresses = config.text("ingester_client.grpc_client_config.grpc_compression") === "gzip";
  const getRemotePusher = createRemotePushers(clock, timeoutMs, compresses);
  // The other replicas gather pushes themselves, so only the local copy waits here.
  const localReplica: Pusher | undefined = localPusher && {
    async push(tenant, streams) {
      await localPusher.gather?.(streams.reduce((sum, stream) => sum + countLineBytes(stream), 0));
      await localPusher.push(tenant, streams);
    },
  };
  const ringPusher = new RingPusher({
    ring,
    remainingRing: ring.withoutLeaving(),
    clock,
    meter,
    memory: context.memory.holder("pushes"),
    retryMs: timeoutMs,
    getPusher: ({ id, address }) =>
      localReplica !== undefined && id === lifecycler?.id
        ? localReplica
        : getRemotePusher(peers.getPeer(address, id), address),
  });
  // Connects in advance so that the first push does not wait.
  const preconnect = () => {
    peers.removeStale();
    for (const { address } of ring.healthy("write"))
      void callUnary(peers.getPeer(address), HEALTH.check, {}, { timeoutMs }).catch(() => {});
  };
  ring.watch(preconnect);
  preconnect();
  const ratesTimeoutMs = config.ms("distributor.rate_store.ingester_request_timeout");
  const distributorRing = rings.ring("distributor");
  const pusher: Pusher = {
    gather: (bytes) => (rings.history?.isStandalone ? localPusher?.gather?.(bytes) : undefined),
    // A standalone ingester cannot reach a quorum, so it stores a single replica locally.
    push: (tenant, streams) =>
      standalonePusher !== undefined && rings.history?.isStandalone
        ? standalonePusher.push(tenant, streams)
        : ringPusher.push(tenant, streams),
  };
  return {
    pusher: config.bool("pattern_ingester.enabled")
      ? teePatterns(pusher, { ring: rings.ring("pattern-ingester"), peers, meter, timeoutMs })
      : pusher,
    listRateSources: () =>
      context.limits.anyTenantShardsStreams
        ? ring
            .healthy("read")
            .map(({ id, address }) => remoteRates(peers.getPeer(address, id), ratesTimeoutMs))
        : [],
    distributors: () => Math.max(1, distributorRing.healthy("reporting").length),
  };
}

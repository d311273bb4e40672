/** Builds the distributor, which forwards pushes to the local ingester or to those of the ring. */

import { callUnary } from "../../../core/cluster/rpc/call.ts";
import { HEALTH } from "../../../core/cluster/rpc/methods.ts";
import type { PeerPool } from "../../../core/cluster/rpc/peer-pool.ts";
import { Distributor } from "../../../core/ingest/distributor/distributor.ts";
import { remotePusher } from "../../../core/ingest/distributor/push-client.ts";
import { RateStore } from "../../../core/ingest/distributor/rate-store.ts";
import { remoteRates } from "../../../core/ingest/distributor/rates-client.ts";
import { RingPusher } from "../../../core/ingest/distributor/ring-pusher.ts";
import type { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { Pusher } from "../../../core/ports/pusher.ts";
import type { StreamRateSource } from "../../../core/ports/stream-rates.ts";
import { teePatterns } from "../../../core/server/grpc/patterns/tee.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Rings } from "../cluster/rings.ts";
import type { AppSettings } from "../config.ts";
import { withAppendCounters, withPushDurations } from "../telemetry/metrics.ts";

export interface DistributorDeps {
  /** The local ingester, if any. */
  readonly ingester: Ingester | undefined;
  readonly rings: Rings;
  readonly peers: PeerPool;
  readonly memory: MemoryHolder;
  readonly meter: Meter;
  readonly logger: Logger;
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

export function openDistributor(settings: AppSettings, deps: DistributorDeps): Distributor {
  const { clock, codecs } = runtime;
  const { config } = settings.loaded;
  const { meter, logger, signal } = deps;
  const { pusher, listRateSources, distributors } = openForwarding(settings, deps);
  const replicationFactor = config.number("ingester.lifecycler.ring.replication_factor");
  const streamRates = new RateStore({
    sources: listRateSources,
    replicationFactor,
    clock,
    meter,
    logger,
    intervalMs: config.ms("distributor.rate_store.stream_rate_update_interval"),
  });
  void streamRates.run(signal);
  return new Distributor({
    pusher,
    distributors,
    streamRates,
    memory: deps.memory,
    remoteReplicas: deps.rings.isShared ? replicationFactor : 0,
    limits: settings.limits,
    maxDecompressedBytes: settings.http.maxDecompressedPushBytes,
    maxChunkAgeMs: config.ms("ingester.max_chunk_age"),
    clock,
    codecs,
    meter,
    logger,
  });
}

/** A standalone process calls its own ingester. In a cluster, pushes are replicated over gRPC. */
function openForwarding(settings: AppSettings, deps: DistributorDeps): Forwarding {
  const { ingester, rings, peers, meter } = deps;
  const localPusher = ingester && withPushDurations(ingester, meter);
  const standalonePusher = localPusher && withAppendCounters(localPusher, meter);
  if (!rings.isShared && ingester !== undefined)
    return {
      pusher: standalonePusher!,
      listRateSources: () => [ingester.rates],
      distributors: () => 1,
    };

  const { config } = settings.loaded;
  const ring = rings.ring("ingester");
  const lifecycler = ingester && rings.lifecycler("ingester");
  const timeoutMs = config.ms("ingester_client.remote_timeout");
  const ringPusher = new RingPusher({
    ring,
    clock: runtime.clock,
    meter,
    memory: deps.memory,
    retryMs: timeoutMs,
    getPusher: ({ id, address }) =>
      localPusher !== undefined && id === lifecycler?.id
        ? localPusher
        : remotePusher(peers.getPeer(address), timeoutMs),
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
      settings.limits.anyTenantShardsStreams
        ? ring
            .healthy("read")
            .map(({ address }) => remoteRates(peers.getPeer(address), ratesTimeoutMs))
        : [],
    distributors: () => Math.max(1, distributorRing.healthy("reporting").length),
  };
}

/**
 * Chooses where a querier looks up the index. Index gateways are processes that serve such lookups
 * over gRPC, so that queriers need not download index files. They are found by a configured address
 * or through their ring.
 */

import { PeerPool } from "../../../core/cluster/rpc/peer-pool.ts";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import { isBolt } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { IndexGatewaysSource } from "../../../core/query/remote/index-gateways-source.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { addressLookup } from "../../platform/address-lookup.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import type { Cluster } from "./cluster.ts";
import { createGrpcDialer } from "./grpc.ts";

interface IndexDeps {
  readonly memory: MemoryHolder;
  readonly buckets: Buckets;
  readonly logger: Logger;
  /** Closes the connections when aborted. */
  readonly signal: AbortSignal;
}

const DNS_LOOKUP_INTERVAL_MS = 10_000;
/**
 * Health checks are frequent: there is often one gateway, and queries block until a hang is
 * detected.
 */
const HEALTH_CHECKS = { checkIntervalMs: 2000, checkTimeoutMs: 2000 };

/** Returns an index source backed by the gateways, or the local index if none is configured. */
export async function openIndexSource(
  settings: AppSettings,
  cluster: Cluster,
  { buckets, logger, signal, memory }: IndexDeps,
): Promise<LogSource> {
  const { config } = settings.loaded;
  const usesBolt = isBolt(settings.schema.at(-1)!);
  const clientBlock = `storage_config.${usesBolt ? "boltdb_shipper" : "tsdb_shipper"}.index_gateway_client`;
  const gateways = await discoverGateways(settings, cluster, { clientBlock, logger, signal });
  if (gateways === undefined) return buckets.source;
  const { clock, random } = runtime;
  const grpcBlock = `${clientBlock}.grpc_client_config`;
  const dialer = cluster.calls.wrapDialer(
    await createGrpcDialer(config, grpcBlock, memory),
    grpcBlock,
  );
  const peers = new PeerPool({ dialer, clock, ...HEALTH_CHECKS });
  void peers.run(signal);
  // Starting at a random gateway spreads the load.
  const rotateRandomly = (tenant: Tenant) => {
    const all = gateways(tenant);
    const first = all.length > 1 ? random.int(0, all.length) : 0;
    return [...all.slice(first), ...all.slice(0, first)];
  };
  return new IndexGatewaysSource({ gateways: rotateRandomly, peers, buckets, clock, logger });
}

/**
 * Returns a function that lists a tenant's gateway addresses, or undefined if no gateway is
 * configured. `clientBlock` is the path of the client's configuration block.
 */
async function discoverGateways(
  { loaded: { config }, limits }: AppSettings,
  { rings }: Cluster,
  { clientBlock, logger, signal }: { clientBlock: string; logger: Logger; signal: AbortSignal },
): Promise<((tenant: Tenant) => readonly string[]) | undefined> {
  if (rings.isShared && config.text("index_gateway.mode") === "ring") {
    const ring = rings.ring("index-gateway");
    const replicas = rings.config("index-gateway").lookup.replicationFactor;
    return (tenant) =>
      ring
        // A shard size of 0 falls back to the replication factor.
        .shard(tenant, limits.forTenant(tenant).indexGatewayShardSize || replicas)
        .healthy("read")
        .map(({ address }) => address);
  }
  const names = config.text(`${clientBlock}.server_address`);
  if (names === "") return undefined;
  let addresses: readonly string[] = [];
  const lookup = addressLookup(names, logger);
  const refresh = async () => {
    try {
      addresses = await lookup();
    } catch (err) {
      logger.log("warn", "index gateways not found", { names, err });
    }
  };
  await refresh();
  void (async () => {
    while (!signal.aborted) {
      await runtime.clock.sleep(DNS_LOOKUP_INTERVAL_MS, signal);
      if (!signal.aborted) await refresh();
    }
  })();
  return () => addresses;
}

/** The index gateways that a querier asks, by address or by their ring; none where the configuration names none. */

import { PeerPool } from "../../../core/cluster/rpc/peer-pool.ts";
import { isBolt } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import { IndexGatewaysSource } from "../../../core/query/remote/index-gateways-source.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { addressLookup } from "../../platform/names.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import type { Cluster } from "./cluster.ts";
import { grpcDialer } from "./grpc.ts";

interface Told {
  readonly buckets: Buckets;
  readonly journal: Journal;
  /** Ends the connections. */
  readonly signal: AbortSignal;
}

/** Names are looked up so often. */
const LOOKUP_MS = 10_000;
/** Often there is one gateway, and queries wait until it is found to hang. */
const CHECKS = { checkMs: 2000, checkTimeoutMs: 2000 };

/** The index as a querier reads it: by gateways, or in this process. */
export async function openIndex(
  settings: AppSettings,
  cluster: Cluster,
  { buckets, journal, signal }: Told,
): Promise<LogSource> {
  const { config } = settings.loaded;
  const isOlder = isBolt(settings.schema.at(-1)!);
  const client = `storage_config.${isOlder ? "boltdb_shipper" : "tsdb_shipper"}.index_gateway_client`;
  const gateways = await gatewaysOf(settings, cluster, { client, journal, signal });
  if (gateways === undefined) return buckets.source;
  const { clock, random } = runtime;
  const dialer = await grpcDialer(config, `${client}.grpc_client_config`);
  const peers = new PeerPool({ dialer, clock, ...CHECKS });
  void peers.run(signal);
  const inTurn = (tenant: Tenant) => {
    const all = gateways(tenant);
    const first = all.length > 1 ? random.int(0, all.length) : 0;
    return [...all.slice(first), ...all.slice(0, first)];
  };
  return new IndexGatewaysSource({ gateways: inTurn, peers, buckets, clock, journal });
}

async function gatewaysOf(
  { loaded: { config }, limits }: AppSettings,
  { rings }: Cluster,
  { client, journal, signal }: { client: string; journal: Journal; signal: AbortSignal },
): Promise<((tenant: Tenant) => readonly string[]) | undefined> {
  if (rings.isShared && config.text("index_gateway.mode") === "ring") {
    const ring = rings.ring("index-gateway");
    const replicas = rings.config("index-gateway").lookup.replicationFactor;
    return (tenant) =>
      ring
        .shard(tenant, limits.of(tenant).indexGatewayShardSize || replicas)
        .healthy("read")
        .map(({ address }) => address);
  }
  const names = config.text(`${client}.server_address`);
  if (names === "") return undefined;
  let known: readonly string[] = [];
  const lookup = addressLookup(names, journal);
  const look = async () => {
    try {
      known = await lookup();
    } catch (err) {
      journal.log("warn", "index gateways not found", { names, err });
    }
  };
  await look();
  void (async () => {
    while (!signal.aborted) {
      await runtime.clock.sleep(LOOKUP_MS, signal);
      if (!signal.aborted) await look();
    }
  })();
  return () => known;
}

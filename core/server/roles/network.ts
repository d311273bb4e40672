/** How a role reaches processes that the configuration names, rather than the ingester ring. */

import { PeerPool, POOL_CHECKS } from "../../cluster/rpc/peer-pool.ts";
import { createMemberLookup } from "../../lib/net/discovery.ts";
import type { Resolver } from "../../ports/resolver.ts";
import type { RpcDialer } from "../../ports/rpc.ts";
import type { RoleContext } from "./context.ts";

export interface NetworkPorts {
  readonly resolver: Resolver;
  /** Creates a dialer from a configuration block such as `frontend.grpc_client_config`. */
  readonly openDialer: (clientBlock: string) => Promise<RpcDialer>;
}

const GRPC_PORT = 9095;

/** Returns a function that resolves names such as `dns:///frontend:9095` to `host:port` addresses. */
export function createAddressLookup(
  { logger }: Pick<RoleContext, "logger">,
  { resolver }: NetworkPorts,
  names: string,
): () => Promise<readonly string[]> {
  return createMemberLookup(names, { resolver, port: GRPC_PORT, logger });
}

/**
 * Opens a connection pool that lives until the signal aborts. `checkIntervalMs` is the health check
 * interval; 0 leaves only gRPC keepalives.
 */
export async function openPeerPool(
  { clock }: Pick<RoleContext, "clock">,
  { openDialer }: NetworkPorts,
  clientBlock: string,
  { signal, checkIntervalMs = 0 }: { signal: AbortSignal; checkIntervalMs?: number },
): Promise<PeerPool> {
  const dialer = await openDialer(clientBlock);
  const pool = new PeerPool({ dialer, clock, ...POOL_CHECKS, checkIntervalMs });
  void pool.run(signal);
  return pool;
}

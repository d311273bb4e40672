/** Resolves the configured addresses of other cluster components through DNS. */
import { systemResolver } from "../../adapters/cluster/dns/resolver.ts";
import { createMemberLookup } from "../../core/lib/net/discovery.ts";
import type { Logger } from "../../core/ports/logger.ts";

const GRPC_PORT = 9095;

/**
 * Returns a function that resolves names such as `dns:///frontend:9095` or
 * `dnssrv+_grpc._tcp.frontend` to `host:port` addresses. `port` applies to names without one.
 */
export function addressLookup(
  names: string,
  logger: Logger,
  port = GRPC_PORT,
): () => Promise<readonly string[]> {
  return createMemberLookup(names, { resolver: systemResolver, port, logger });
}

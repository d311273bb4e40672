/** Other processes by the names that the configuration gives them, looked up again and again. */
import { systemResolver } from "../../adapters/cluster/dns/resolver.ts";
import { memberLookup } from "../../core/lib/net/members.ts";
import type { Journal } from "../../core/ports/logger.ts";

const GRPC_PORT = 9095;

/** Gives `host:port` of all that a list of names stands for: `dns:///frontend:9095`, `dnssrv+_grpc._tcp.frontend`. */
export function addressLookup(
  names: string,
  journal: Journal,
  port = GRPC_PORT,
): () => Promise<readonly string[]> {
  return memberLookup(names, { resolver: systemResolver, port, journal });
}

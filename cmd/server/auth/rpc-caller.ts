/**
 * Identifies the sender of an HTTP request that was tunneled over gRPC, so that the HTTP
 * authentication middleware can check it like any other request.
 */
import { MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import type { Config } from "../../../core/config/config.ts";
import type { ServerCallContext } from "../../../core/ports/rpc.ts";
import { getClusterAuth, hasGrpcMtls } from "./cluster-auth.ts";

export class RpcCaller {
  /** The sender's network address, if known. */
  readonly peer: string | undefined;
  /** Whether the sender is trusted as a cluster member. */
  readonly isMember: boolean;

  constructor(peer: string | undefined, isMember: boolean) {
    this.peer = peer;
    this.isMember = isMember;
  }
}

/**
 * The caller for requests taken from the query queue. A frontend has already authenticated the
 * user. The user's address is unknown, so the request is never treated as coming from localhost.
 */
export const QUERY_QUEUE_CALLER = new RpcCaller(undefined, true);

/** Returns a function that determines the caller of each tunneled request. */
export async function createRpcCallerResolver(
  config: Config,
  { isFrontend }: { readonly isFrontend: boolean },
) {
  const auth = await getClusterAuth(config);
  const requiresClientCert = hasGrpcMtls(config);
  const servesRulers = isFrontend || config.text("ruler.evaluation.mode") === "remote";
  return (request: Request, { peer, metadata }: ServerCallContext): RpcCaller => {
    const isVerified = requiresClientCert || auth.verify(metadata[MEMBER_HEADER]);
    // An unverified call reaches this point only if the gRPC port requires no authentication.
    // Rulers then have no credentials, so rule queries are trusted in order to keep alerting
    // working.
    return new RpcCaller(peer, isVerified || (servesRulers && isRuleQuery(request)));
  };
}

function isRuleQuery({ method, url, headers }: Request): boolean {
  return (
    method === "POST" &&
    /^\/loki\/api\/v1\/query(_range)?$/.test(new URL(url).pathname) &&
    /\bruler\b/.test(headers.get("x-query-tags") ?? "")
  );
}

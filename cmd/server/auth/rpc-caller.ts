/** Identifies the sender of an HTTP request that arrived over gRPC, so that it passes the checks of the HTTP port. */
import { MEMBER_HEADER } from "../../../core/cluster/rpc/cluster-secret.ts";
import type { Config } from "../../../core/config/config.ts";
import type { ServerCallContext } from "../../../core/ports/rpc.ts";
import { clusterAuth, hasGrpcMtls } from "./cluster-auth.ts";

export class RpcCaller {
  readonly peer: string | undefined;
  readonly isMember: boolean;

  constructor(peer: string | undefined, isMember: boolean) {
    this.peer = peer;
    this.isMember = isMember;
  }
}

/** A frontend has authenticated the user. The origin is unknown, so the request never counts as local. */
export const QUERY_QUEUE = new RpcCaller(undefined, true);

export async function rpcCallers(config: Config, { isFrontend }: { readonly isFrontend: boolean }) {
  const auth = await clusterAuth(config);
  const hasCertificate = hasGrpcMtls(config);
  const servesRulers = isFrontend || config.text("ruler.evaluation.mode") === "remote";
  return (request: Request, { peer, metadata }: ServerCallContext): RpcCaller => {
    const isVerified = hasCertificate || auth.verify(metadata[MEMBER_HEADER]);
    // An unverified call gets here only on an open port, where rulers have no credential to show and alerts must go on.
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

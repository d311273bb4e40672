/** `evaluation.mode: remote`: rules ask a frontend, by `httpgrpc.HTTP/Handle` with a form. */
import { utf8 } from "../bytes/text.ts";
import { headerMessages } from "../frontend/http-messages.ts";
import { QuerierApi } from "../frontend/querier-api.ts";
import type { Queriers } from "../frontend/queriers.ts";
import { BadRequest, LimitExceeded, Unavailable } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { QueryAnswer, QueryRequest } from "../ports/query-service.ts";
import { asTenant } from "../roles/caller.ts";
import { ask } from "../rpc/call.ts";
import { HTTP } from "../rpc/methods.ts";
import type { PeerPool } from "../rpc/peer-pool.ts";
import type { TenantRuling } from "./settings.ts";

export interface RemoteQueriesParts {
  readonly peers: Pick<PeerPool, "at">;
  readonly signal: AbortSignal;
  frontends(): Promise<readonly string[]>;
  tenantOf(tenant: Tenant): TenantRuling;
}

/** Frontends are asked in turn, and the next one where one does not answer. */
export function remoteQueries({
  peers,
  frontends,
  tenantOf,
  signal,
}: RemoteQueriesParts): (tenant: Tenant, request: QueryRequest) => Promise<QueryAnswer> {
  let turn = 0;
  const askOne: Queriers["ask"] = async (tenant, { url = "" }) => {
    const { remoteTimeoutMs: timeoutMs, remoteBytesMax } = tenantOf(tenant as Tenant);
    const [path = "", form = ""] = url.split("?");
    const headers = headerMessages({
      "Content-Type": "application/x-www-form-urlencoded",
      "X-Query-Tags": "source=ruler",
      "X-Scope-Orgid": tenant,
    });
    const request = { method: "POST", url: path, headers, body: utf8(form) };
    const all = await frontends();
    const first = turn++ % all.length;
    let failure: unknown = new Unavailable(
      "ruler.evaluation.query_frontend.address stands for no frontend",
    );
    for (const address of [...all.slice(first), ...all.slice(0, first)]) {
      try {
        const answer = await ask(
          peers.at(address),
          HTTP.handle,
          request,
          asTenant(tenant, { signal, timeoutMs }),
        );
        if (remoteBytesMax <= 0 || answer.body.length <= remoteBytesMax) return answer;
        const limit = "ruler_remote_evaluation_max_response_size";
        throw new LimitExceeded(
          limit,
          `${answer.body.length} bytes exceeds response size limit of ${remoteBytesMax} (defined by ${limit})`,
        );
      } catch (error) {
        if (error instanceof BadRequest) throw error;
        failure = error;
      }
    }
    throw failure;
  };
  const api = new QuerierApi({ queriers: { ask: askOne }, triesMax: 1 });
  return (tenant, request) => api.query(request, { tenants: [tenant], signal });
}

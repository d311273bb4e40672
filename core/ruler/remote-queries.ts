/**
 * Runs the ruler's queries on a query frontend instead of in the ruler's own process
 * (`ruler.evaluation.mode: remote`). As in Loki, each is an HTTP request wrapped in a gRPC call.
 */

import { callUnary } from "../cluster/rpc/call.ts";
import { asTenant } from "../cluster/rpc/call-metadata.ts";
import { HTTP } from "../cluster/rpc/methods.ts";
import type { PeerPool } from "../cluster/rpc/peer-pool.ts";
import { utf8 } from "../lib/bytes/text.ts";
import { unlimitedMemory } from "../lib/concurrency/memory-budget.ts";
import { RULER_TAG } from "../lib/concurrency/scheduler.ts";
import { BadRequest, LimitExceeded, Unavailable } from "../model/errors.ts";
import type { Tenant } from "../model/tenant.ts";
import type { QueryOutput, QueryRequest } from "../ports/query-service.ts";
import { headerMessages } from "../query/frontend/http-messages.ts";
import { QuerierApi } from "../query/frontend/querier-api.ts";
import type { Queriers } from "../query/frontend/queriers.ts";
import type { TenantRulerSettings } from "./settings.ts";

export interface RemoteQueryDeps {
  readonly peers: Pick<PeerPool, "getPeer">;
  readonly signal: AbortSignal;
  frontends(): Promise<readonly string[]>;
  getTenantSettings(tenant: Tenant): TenantRulerSettings;
}

/** Uses the frontends round-robin, and fails over to the next if one is unavailable. */
export function createRemoteQuerier({
  peers,
  frontends,
  getTenantSettings,
  signal,
}: RemoteQueryDeps): (tenant: Tenant, request: QueryRequest) => Promise<QueryOutput> {
  let nextIndex = 0;
  const send: Queriers["sendRequest"] = async (tenant, { url = "" }) => {
    const { remoteTimeoutMs: timeoutMs, maxRemoteResponseBytes } = getTenantSettings(
      tenant as Tenant,
    );
    // `QuerierApi` builds a GET URL. Its query string is sent as the form body of a POST instead.
    const [path = "", form = ""] = url.split("?");
    const headers = headerMessages({
      "Content-Type": "application/x-www-form-urlencoded",
      "X-Query-Tags": RULER_TAG,
      "X-Scope-Orgid": tenant,
    });
    const request = { method: "POST", url: path, headers, body: utf8(form) };
    const addresses = await frontends();
    const first = nextIndex++ % addresses.length;
    let failure: unknown = new Unavailable(
      "ruler.evaluation.query_frontend.address resolves to no frontend",
    );
    for (const address of [...addresses.slice(first), ...addresses.slice(0, first)]) {
      try {
        const response = await callUnary(
          peers.getPeer(address),
          HTTP.handle,
          request,
          asTenant(tenant, { signal, timeoutMs }),
        );
        if (maxRemoteResponseBytes <= 0 || response.body.length <= maxRemoteResponseBytes)
          return response;
        const limit = "ruler_remote_evaluation_max_response_size";
        throw new LimitExceeded(
          limit,
          `${response.body.length} bytes exceeds response size limit of ${maxRemoteResponseBytes} (defined by ${limit})`,
        );
      } catch (error) {
        if (error instanceof BadRequest) throw error;
        failure = error;
      }
    }
    throw failure;
  };
  const api = new QuerierApi({ queriers: { sendRequest: send }, maxAttempts: 1 });
  return (tenant, request) =>
    api.query(request, { memory: unlimitedMemory(), tenants: [tenant], signal });
}

/**
 * Reads and writes the gRPC metadata that names a call's tenant and says whether the caller is a
 * lokits querier.
 */

import { assignOwner } from "../../lib/concurrency/scheduler.ts";
import { BadRequest } from "../../model/errors.ts";
import { POLICY_HEADER } from "../../model/label-policy.ts";
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import type { CallOptions, ServerCallContext } from "../../ports/rpc.ts";

const TENANT_KEY = "x-scope-orgid";

const POLICY_KEY = POLICY_HEADER.toLowerCase();

/**
 * Returns the tenant whose data a call reads. Rejects a call that carries a label policy (a limit
 * on the streams that a user may read). Loki's queriers expect the called member to enforce the
 * policy, but lokits enforces it only in the querier.
 */
export function getCallTenant(call: ServerCallContext): Tenant {
  if (POLICY_KEY in call.metadata) {
    throw new BadRequest("label policies need lokits queriers: replace Loki's queriers first");
  }
  const tenant = getPushTenant(call);
  // The work of the call takes turns with that of other tenants.
  assignOwner(call.signal, [tenant]);
  return tenant;
}

/** Throws BadRequest (401) if the call has no tenant. Label policies do not apply to pushes. */
export function getPushTenant({ metadata }: ServerCallContext): Tenant {
  const id = metadata[TENANT_KEY];
  if (id === undefined) throw new BadRequest("no org id", { status: 401 });
  return literalTenant(id);
}

/** Returns the call options with the tenant added to their metadata. */
export function asTenant(tenant: string, options: CallOptions = {}): CallOptions {
  return { ...options, metadata: { ...options.metadata, [TENANT_KEY]: tenant } };
}

/** The metadata key that marks a lokits querier. Loki's ingesters ignore it. */
export const LOKITS_QUERIER_KEY = "x-lokits-querier";
/** The value of `LOKITS_QUERIER_KEY` for a querier that sorts and deduplicates lines itself. */
export const MERGING = "merging";

export function isLokitsQuerier({ metadata }: ServerCallContext): boolean {
  return LOKITS_QUERIER_KEY in metadata;
}

/** The metadata key whose value changes whenever a querier needs new listings of the index. */
export const LISTING_GENERATION_KEY = "x-lokits-listing-generation";

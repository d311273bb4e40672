/** Who calls, and for whom: what calls between roles carry beside their messages. */
import { BadRequest } from "../../model/errors.ts";
import { literalTenant, type Tenant } from "../../model/tenant.ts";
import type { CallOptions, ServerCallContext } from "../../ports/rpc.ts";

const TENANT = "x-scope-orgid";

/** Throws BadRequest where the call names nobody. */
export function tenantOfCall({ metadata }: ServerCallContext): Tenant {
  const id = metadata[TENANT];
  if (id === undefined) throw new BadRequest("no org id", { status: 401 });
  return literalTenant(id);
}

export function asTenant(tenant: string, options: CallOptions = {}): CallOptions {
  return { ...options, metadata: { ...options.metadata, [TENANT]: tenant } };
}

/** In the metadata of our queriers' calls. Loki's ingesters pass over it. */
export const OUR_QUERIER = "x-lokits-querier";
/** Its value from one that puts lines in order and drops repeats itself. */
export const MERGING = "merging";

export function isOurQuerier({ metadata }: ServerCallContext): boolean {
  return OUR_QUERIER in metadata;
}

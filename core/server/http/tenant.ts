/** Parses the tenant header. */
import { BadRequest } from "../../model/errors.ts";
import { checkTenant, literalTenant, SINGLE_TENANT, type Tenant } from "../../model/tenant.ts";

export const TENANT_HEADER = "X-Scope-OrgID";

export interface TenantSettings {
  readonly authEnabled: boolean;
  /** The tenant of every request when `authEnabled` is false. Defaults to `fake`, as in Loki. */
  readonly noAuthTenant?: Tenant;
  readonly multiTenantQueries: boolean;
}

/** Returns one tenant or, with multi-tenant queries, the sorted tenants of `a|b`. */
export function resolveTenants(header: string | null, settings: TenantSettings): readonly Tenant[] {
  if (!settings.authEnabled) return [settings.noAuthTenant ?? SINGLE_TENANT];
  if (header === null || header === "") throw new BadRequest("no org id", { status: 401 });
  if (!settings.multiTenantQueries) return [literalTenant(header)];
  return [...new Set(header.split("|").map(checkTenant))].sort();
}

/** Returns the tenant of a single-tenant request, such as a push, tail or delete. */
export function resolveTenant(header: string | null, settings: TenantSettings): Tenant {
  const [tenant, ...others] = resolveTenants(header, settings);
  if (others.length > 0) throw new BadRequest("multiple org IDs present");
  return tenant!;
}

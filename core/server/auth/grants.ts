/**
 * Authorization: the tenants that a credential may read, write and administer, and the streams to
 * which its reads are limited.
 */
import type { Selector } from "../../model/label-policy.ts";

/**
 * `admin` covers deleting a tenant's lines and its rules. Granted for all tenants, it also covers
 * process-wide routes.
 */
export type Access = "read" | "write" | "admin";

/** For each kind of access, the permitted tenant IDs. `*` permits every tenant. */
export interface Grants extends Readonly<Record<Access, readonly string[]>> {
  /** The tenant of requests that name none. If undefined, such requests have no tenant. */
  readonly defaultTenant: string | undefined;
  /** The permissions that these grants combine, such as one for each of a user's groups. */
  readonly permissions: readonly Permission[];
}

/** What the configuration gives to one credential or group. */
export interface Permission extends Readonly<Record<Access, readonly string[]>> {
  /** If not empty, `read` covers only the streams that match one of these selectors. */
  readonly selectors?: readonly Selector[];
  /** The rules of these namespaces may be changed in the tenants of `read`, without `admin`. */
  readonly ruleNamespaces?: readonly string[];
  readonly defaultTenant?: string | undefined;
}

export const EVERY_TENANT = "*";

/** Whether the grants allow this access to every one of the tenants. */
export function permits(
  grants: Permission,
  { access, tenants }: { access: Access; tenants: readonly string[] },
): boolean {
  const list = grants[access];
  return list.includes(EVERY_TENANT) || tenants.every((tenant) => list.includes(tenant));
}

/** Whether the grants include `admin` on all tenants, which process-wide routes require. */
export function administersAll(grants: Grants): boolean {
  return grants.admin.includes(EVERY_TENANT);
}

/** Reading this otherwise unused tenant lets a scraper see all metrics without any logs. */
const METRICS_TENANT = "lokits-metrics";

/** Whether the grants allow the tenant's metrics, which describe all of its streams. */
export function permitsMetrics(grants: Grants, tenant: string): boolean {
  return (
    permits(grants, { access: "admin", tenants: [tenant] }) ||
    [tenant, METRICS_TENANT].some(
      (name) =>
        permits(grants, { access: "read", tenants: [name] }) &&
        grantedSelectors(grants, name) === undefined,
    )
  );
}

/**
 * Returns the selectors to which reads of the tenant are limited, or undefined if there are none.
 * Permissions add up, so one that has no selectors lifts the limits of the others.
 */
export function grantedSelectors(grants: Grants, tenant: string): readonly Selector[] | undefined {
  const applicable = grants.permissions.filter((permission) =>
    permits(permission, { access: "read", tenants: [tenant] }),
  );
  if (applicable.length === 0 || !applicable.every(hasSelectors)) return undefined;
  return applicable.flatMap(({ selectors = [] }) => selectors);
}

export function grantedRuleNamespaces(grants: Grants, tenants: readonly string[]): string[] {
  const applicable = grants.permissions.filter((permission) =>
    permits(permission, { access: "read", tenants }),
  );
  return [...new Set(applicable.flatMap(({ ruleNamespaces = [] }) => ruleNamespaces))];
}

function hasSelectors({ selectors = [] }: Permission): boolean {
  return selectors.length > 0;
}

/** Combines permissions. If they name exactly one tenant, it becomes the default tenant. */
export function createGrants(...permissions: readonly Permission[]): Grants {
  const read = listTenants(permissions, "read");
  const write = listTenants(permissions, "write");
  // Rules and deletes act on all of a tenant's streams, so selectors exclude `admin`.
  const unrestricted = permissions.filter((permission) => !hasSelectors(permission));
  const admin = listTenants(unrestricted, "admin");
  const named = new Set([...read, ...write, ...admin]);
  const [first] = named;
  const soleTenant = named.size === 1 && first !== EVERY_TENANT ? first : undefined;
  const configured = permissions.find((permission) => permission.defaultTenant !== undefined);
  return {
    read,
    write,
    admin,
    permissions,
    defaultTenant: configured?.defaultTenant ?? soleTenant,
  };
}

function listTenants(permissions: readonly Permission[], access: Access): string[] {
  return [...new Set(permissions.flatMap((permission) => permission[access]))];
}

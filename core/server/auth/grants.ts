/** Authorisation: the tenants that a credential may read, write and administer. */

/**
 * `admin` covers deleting a tenant's lines and its rules. Granted for all tenants, it also covers
 * process-wide routes.
 */
export type Access = "read" | "write" | "admin";

/** For each kind of access, the permitted tenant IDs. `*` permits every tenant. */
export interface Grants extends Readonly<Record<Access, readonly string[]>> {
  /** The tenant of requests that name none. If undefined, such requests have no tenant. */
  readonly defaultTenant: string | undefined;
}

const EVERY_TENANT = "*";

/** Whether the grants allow this access to every one of the tenants. */
export function permits(
  grants: Grants,
  { access, tenants }: { access: Access; tenants: readonly string[] },
): boolean {
  const list = grants[access];
  return list.includes(EVERY_TENANT) || tenants.every((tenant) => list.includes(tenant));
}

/** Whether the grants include `admin` on all tenants, which process-wide routes require. */
export function administersAll(grants: Grants): boolean {
  return grants.admin.includes(EVERY_TENANT);
}

/** If the lists name exactly one tenant, it becomes the default tenant. */
export function createGrants(lists: {
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly admin: readonly string[];
  readonly defaultTenant?: string | undefined;
}): Grants {
  const { read, write, admin } = lists;
  const named = new Set([...read, ...write, ...admin]);
  const [only] = named;
  const single = named.size === 1 && only !== EVERY_TENANT ? only : undefined;
  return { read, write, admin, defaultTenant: lists.defaultTenant ?? single };
}

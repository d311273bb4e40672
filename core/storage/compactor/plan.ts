/** Plans the compaction of a table into one file per tenant. */
import type { Tenant } from "../../model/tenant.ts";

/** The keys of the index files of a table. */
export interface TableFiles {
  /** Files with the series of all tenants. */
  readonly common: readonly string[];
  /** Files of one tenant each. */
  readonly own: ReadonlyMap<Tenant, readonly string[]>;
}

/** A tenant whose own files are merged with its series from the multi-tenant files. */
export interface TenantJob {
  readonly tenant: Tenant;
  readonly own: readonly string[];
}

/** A tenant with a single file of its own and nothing in the common files is left alone. */
export function planTable(files: TableFiles, tenantsInCommon: Iterable<Tenant>): TenantJob[] {
  const touched = new Set(tenantsInCommon);
  for (const [tenant, own] of files.own) if (own.length > 1) touched.add(tenant);
  return [...touched].sort().map((tenant) => ({ tenant, own: files.own.get(tenant) ?? [] }));
}

export function newestFirst<T extends { readonly number: number }>(tables: readonly T[]): T[] {
  return tables.toSorted((a, b) => b.number - a.number);
}

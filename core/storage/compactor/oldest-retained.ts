/**
 * Tracks each tenant's oldest retained timestamp. Compacted files have it in their names. Other
 * files must be read, which is done only for a tenant's oldest table.
 */

import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { type Table, tenantMatcher } from "../tsdb/table.ts";
import { fetchIndex, type IndexDeps } from "./index-io.ts";
import type { TableFiles } from "./plan.ts";

export class OldestRetained {
  readonly #oldestMs = new Map<Tenant, number>();
  readonly #unread = new Map<Table, { readonly files: TableFiles; readonly tenants: Tenant[] }>();

  record(tenant: Tenant, fromMs: number): void {
    if (fromMs < (this.#oldestMs.get(tenant) ?? Infinity)) this.#oldestMs.set(tenant, fromMs);
  }

  /** Records a fully retained table whose oldest timestamp is not yet known. */
  recordUnread(table: Table, files: TableFiles, tenant: Tenant): void {
    const existing = this.#unread.get(table);
    if (existing === undefined) this.#unread.set(table, { files, tenants: [tenant] });
    else existing.tenants.push(tenant);
  }

  /** Returns Unix milliseconds by tenant, reading index files where necessary. */
  async resolve(deps: IndexDeps): Promise<ReadonlyMap<Tenant, number>> {
    const unread = [...this.#unread].sort(([a], [b]) => a.fromMs - b.fromMs);
    for (const [table, { files, tenants }] of unread) {
      const wanted = tenants.filter(
        (tenant) => table.fromMs < (this.#oldestMs.get(tenant) ?? Infinity),
      );
      try {
        await this.#read(files, wanted, deps);
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        // Retention did not need this file, so the table does not count as failed.
        deps.logger.log("error", "oldest line is not known", {
          "table-name": table.name,
          err: error.message,
        });
      }
    }
    return this.#oldestMs;
  }

  async #read(
    { common, own }: TableFiles,
    tenants: readonly Tenant[],
    deps: IndexDeps,
  ): Promise<void> {
    for (const key of tenants.length > 0 ? common : []) {
      const reader = await fetchIndex(key, deps);
      for (const tenant of tenants) {
        for (const { chunks } of reader.wholeSeries([tenantMatcher(tenant)])) {
          for (const { fromMs } of chunks) this.record(tenant, fromMs);
        }
      }
    }
    for (const tenant of tenants) {
      for (const key of own.get(tenant) ?? []) {
        this.record(tenant, (await fetchIndex(key, deps)).fromMs);
      }
    }
  }
}

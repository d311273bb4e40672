/**
 * Retention and deletes over the index of one bucket, newest table first. A table that must be gone
 * through is compacted before, so a tenant has one index file there. A failure ends its table, and the
 * others go on.
 */

import { atLeast } from "../deletes/cutoffs.ts";
import { type Table, TENANT_LABEL } from "../index/table.ts";
import { storedTenant, type Tenant } from "../model/tenant.ts";
import type { Expired } from "./expire.ts";
import { fetchIndex } from "./index-set.ts";
import { listTable } from "./list-table.ts";
import { OldestKept } from "./oldest.ts";
import type { TableFiles } from "./plan.ts";
import type { RetentionOptions } from "./retention-options.ts";
import { TableVisit } from "./retention-table.ts";
import { planRules } from "./rules-plan.ts";
import { tablesOf } from "./run.ts";
import { sizeCutoff } from "./size-cutoff.ts";

export interface RetentionReport {
  /** Indexes that were rewritten, and that were deleted as nothing was left. */
  readonly modified: number;
  readonly deleted: number;
  /** No rules were ever applied to this bucket before. */
  readonly isFirst: boolean;
  /** Why new rules have to be confirmed. */
  readonly shrinkages: readonly string[];
  /** First moment of what is kept, Unix milliseconds. */
  readonly oldestMs: ReadonlyMap<Tenant, number>;
  readonly failures: readonly { readonly table: string; readonly error: unknown }[];
}

export async function applyRetention(options: RetentionOptions): Promise<RetentionReport> {
  const run = new RetentionRun(options);
  return await run.all();
}

class RetentionRun {
  readonly #options: RetentionOptions;
  readonly oldest = new OldestKept();
  readonly #failures: { table: string; error: unknown }[] = [];
  readonly #actions = { none: 0, modified: 0, deleted: 0 };

  constructor(options: RetentionOptions) {
    this.#options = options;
  }

  async all(): Promise<RetentionReport> {
    const { retention } = this.#options;
    const listed: Listed[] = [];
    for (const table of await tablesOf(this.#options)) {
      await this.#each(table, async () => listed.push(await this.#list(table)));
    }
    const tenants = new Set(listed.flatMap((each) => each.tenants));
    const own = { ...this.#options, store: this.#options.objects };
    const plan = await planRules(tenants, retention, own);
    const sizeMs = await sizeCutoff(plan.sizeBytes, own);
    const withheldMs = await sizeCutoff(plan.withheldSizeBytes, own);
    const cutoffs = (tenant: Tenant) => atLeast(plan.of(tenant), sizeMs);
    const withheld = (tenant: Tenant) => {
      const rules = plan.withheld(tenant);
      return rules && atLeast(rules, withheldMs);
    };
    const wanted = { cutoffs, withheld };
    for (const [index, { table, files, tenants }] of listed.entries()) {
      const visit = new TableVisit(this.#options, table, wanted, this);
      await this.#each(table, () => visit.go(files, tenants));
      this.#options.onTable?.(index + 1, listed.length, "retention");
    }
    return {
      modified: this.#actions.modified,
      deleted: this.#actions.deleted,
      isFirst: plan.isFirst,
      shrinkages: plan.shrinkages,
      failures: this.#failures,
      oldestMs: await this.oldest.all(this.#options),
    };
  }

  /** A failure is of this table alone. */
  async #each(table: Table, work: () => Promise<unknown>): Promise<void> {
    const { signal, journal } = this.#options;
    signal?.throwIfAborted();
    try {
      await work();
    } catch (error) {
      if (signal?.aborted) throw error;
      const err = error instanceof Error ? error.message : String(error);
      journal.log("error", "failed to apply retention", { "table-name": table.name, err });
      this.#failures.push({ table: table.name, error });
    }
  }

  /** Common files are of a dry run, of a table that was left out of compaction, or came just now. */
  async #list(table: Table): Promise<Listed> {
    const { store, prefix, journal } = this.#options;
    const files = await listTable(store, prefix, table.name, journal);
    const tenants = new Set(files.own.keys());
    for (const key of files.common) {
      for (const id of (await fetchIndex(key, this.#options)).labelValues(TENANT_LABEL)) {
        const tenant = storedTenant(id);
        if (tenant !== undefined) tenants.add(tenant);
      }
    }
    const only = this.#options.preview?.tenant;
    return { table, files, tenants: [...tenants].filter((each) => each === (only ?? each)) };
  }

  /** An index was gone through. */
  visited(table: Table, tenant: Tenant, expired: Expired, spentMs: number): void {
    const { meter } = this.#options;
    this.#actions[expired.action]++;
    this.oldest.kept(tenant, expired.oldestMs);
    const labels = { table: table.name, user: tenant };
    const name = "loki_boltdb_shipper_retention_marker";
    meter.count(`${name}_count_total`, expired.dropped, { table: table.name });
    meter.count(`${name}_table_processed_total`, 1, { ...labels, action: expired.action });
    meter.observe(`${name}_table_processed_duration_seconds`, spentMs / 1000, {
      ...labels,
      status: "success",
    });
  }
}

interface Listed {
  readonly table: Table;
  readonly files: TableFiles;
  readonly tenants: readonly Tenant[];
}

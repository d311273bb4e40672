/**
 * Removes expired and deleted logs from the index of one bucket, as part of a compactor pass.
 *
 * 1. List the index tables. There is usually one for each day.
 * 2. Compute each tenant's cutoffs: the times before which its chunks expire.
 * 3. Visit the affected tables, newest first. Compact each into one file per tenant, then rewrite
 *    those files. A failure stops no other table or tenant.
 *
 * A policy that retains less than the previous one takes effect only once the operator confirms it.
 * Until then, the extra data that it would remove is only counted.
 */

import type { Scratch } from "../../lib/spill/scratch.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Random } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { type Cutoffs, withMinimumCutoff } from "../deletes/retention-cutoffs.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import { parseFileName, type Table, TENANT_LABEL, tenantMatcher } from "../tsdb/table.ts";
import { type CompactOptions, compactTable, listSchemaTables } from "./compact-table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { expireTenant } from "./expire-chunks.ts";
import type { TableFailure } from "./failure.ts";
import {
  type IndexDeps,
  listTable,
  readTenantIndex,
  type TableFiles,
  withIndex,
} from "./index-io.ts";
import { Marker, type SizeCutoff } from "./marks.ts";
import type { RemovalStats } from "./removal-stats.ts";
import { planRetention, type RetentionPlanDeps } from "./retention-policy.ts";
import { computeSizeCutoff } from "./retention-size.ts";
import { withScratch } from "./task-memory.ts";

export interface RetentionSettings {
  /** Whether the retention periods in the tenant limits are enforced. */
  readonly enabled: boolean;
  /** The maximum bucket size in bytes; 0 for no limit. */
  readonly sizeBytes: number;
  /** Whether a policy that retains less than the previous one may be applied. */
  readonly confirmed: boolean;
  /** The same for one pass only, however long it stays set. */
  readonly confirmsOnce?: boolean;
  /** How long one table may take; 0 for no limit. */
  readonly tableTimeoutMs: number;
  /** Whether a pass without retention records that, so that a first period needs confirmation. */
  readonly recordsKeepAll?: boolean;
  /** Set for a command without a configuration. The sweep then follows the recorded policy. */
  readonly isUnknown?: boolean;
}

export interface RetentionOptions
  extends CompactOptions,
    Pick<RetentionPlanDeps, "measureDisk" | "previousPass" | "rulesAtStart"> {
  /** Holds the chunks and the compactor's state. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly tenantLimits: LimitsProvider;
  readonly random: Random;
  readonly meter: Meter;
  readonly retention: RetentionSettings;
  /** The current delete run. The caller finishes it after all buckets are processed. */
  readonly deletes?: DeleteRun;
  /** Limits a dry run to one tenant and evaluates it `aheadMs` in the future. */
  readonly preview?: { readonly tenant: Tenant; readonly aheadMs: number } | undefined;
  /** Accumulates statistics about the removed data. */
  readonly removals: RemovalStats;
  /**
   * Accumulates statistics about data whose removal awaits confirmation of a shortened retention.
   */
  readonly withheldRemovals: RemovalStats;
}

export interface RetentionReport {
  /** The numbers of indexes rewritten, and deleted because they became empty. */
  readonly modified: number;
  readonly deleted: number;
  /** No rules were ever applied to this bucket before. */
  readonly isFirst: boolean;
  /** Describes each retention reduction that needs confirmation. */
  readonly unconfirmedReductions: readonly string[];
  /** The oldest retained timestamp of each tenant, in Unix milliseconds. */
  readonly oldestMs: ReadonlyMap<Tenant, number>;
  readonly failures: readonly TableFailure[];
}

export async function applyRetention(options: RetentionOptions): Promise<RetentionReport> {
  return await new RetentionRun(options).run();
}

interface ListedTable {
  readonly table: Table;
  readonly files: TableFiles;
  readonly tenants: readonly Tenant[];
}

/** The cutoffs to enforce, and those that would apply once the policy is confirmed. */
interface TenantCutoffs {
  readonly size: SizeCutoff | undefined;
  readonly cutoffs: (tenant: Tenant) => Cutoffs;
  readonly unconfirmedCutoffs: (tenant: Tenant) => Cutoffs | undefined;
}

interface TenantVisit extends Omit<ListedTable, "tenants"> {
  readonly tenant: Tenant;
  readonly scratch: Scratch;
  /** Throws once the table has timed out. */
  readonly checkTime: () => void;
}

class RetentionRun {
  readonly #options: RetentionOptions;
  readonly #oldest = new OldestTimestampTracker();
  readonly #failures: TableFailure[] = [];
  readonly #actions = { none: 0, modified: 0, deleted: 0 };

  constructor(options: RetentionOptions) {
    this.#options = options;
  }

  async run(): Promise<RetentionReport> {
    const { retention } = this.#options;
    const listed: ListedTable[] = [];
    for (const table of await listSchemaTables(this.#options)) {
      await this.#attempt(table, async () => listed.push(await this.#list(table)));
    }
    const tenants = new Set(listed.flatMap((entry) => entry.tenants));
    const stateOptions = { ...this.#options, store: this.#options.objects };
    const plan = await planRetention(tenants, retention, stateOptions);
    const sizeCutoffMs = await computeSizeCutoff(plan.sizeBytes, stateOptions);
    const unconfirmedSizeCutoffMs = await computeSizeCutoff(
      plan.unconfirmedSizeBytes,
      stateOptions,
    );
    const cutoffs = (tenant: Tenant) => withMinimumCutoff(plan.enforced(tenant), sizeCutoffMs);
    const unconfirmedCutoffs = (tenant: Tenant) => {
      const rules = plan.unconfirmed(tenant);
      return rules && withMinimumCutoff(rules, unconfirmedSizeCutoffMs);
    };
    const size = Number.isFinite(sizeCutoffMs)
      ? { limitBytes: plan.sizeBytes, cutoffMs: sizeCutoffMs }
      : undefined;
    for (const [index, entry] of listed.entries()) {
      await this.#attempt(entry.table, () =>
        this.#visit(entry, { cutoffs, unconfirmedCutoffs, size }),
      );
      this.#options.onTable?.(index + 1, listed.length, "retention");
    }
    return {
      modified: this.#actions.modified,
      deleted: this.#actions.deleted,
      isFirst: plan.isFirst,
      unconfirmedReductions: plan.unconfirmedReductions,
      failures: this.#failures,
      oldestMs: await this.#oldest.resolve(this.#options),
    };
  }

  /** Runs `work` and records a failure instead of throwing it. */
  async #attempt(table: Table, work: () => Promise<unknown>, tenant?: Tenant): Promise<void> {
    const { signal, logger } = this.#options;
    signal?.throwIfAborted();
    try {
      await work();
    } catch (error) {
      if (signal?.aborted) throw error;
      const err = error instanceof Error ? error.message : String(error);
      logger.log("error", "failed to apply retention", { "table-name": table.name, err });
      this.#failures.push({ table: table.name, error, tenant, range: table });
    }
  }

  /**
   * Lists a table's files and tenants. Multi-tenant files must be read to find their tenants; they
   * exist in a dry run, in a table excluded from compaction, or after a recent upload.
   */
  async #list(table: Table): Promise<ListedTable> {
    const { store, prefix, logger } = this.#options;
    const files = await listTable(store, prefix, table.name, logger);
    const tenants = new Set(files.tenantFiles.keys());
    for (const key of files.multiTenantFiles) {
      const ids = await withIndex(key, this.#options, (reader) => reader.labelValues(TENANT_LABEL));
      for (const id of ids) {
        const tenant = storedTenant(id);
        if (tenant !== undefined) tenants.add(tenant);
      }
    }
    const previewTenant = this.#options.preview?.tenant;
    return {
      table,
      files,
      tenants: [...tenants].filter(
        (tenant) => previewTenant === undefined || tenant === previewTenant,
      ),
    };
  }

  /** Applies retention and deletes to every tenant of one table. */
  async #visit({ table, files, tenants }: ListedTable, policy: TenantCutoffs): Promise<void> {
    const { clock, retention, dryRun } = this.#options;
    const startMs = clock.ticksMs();
    const checkTime = () => {
      const spentMs = clock.ticksMs() - startMs;
      if (retention.tableTimeoutMs > 0 && spentMs > retention.tableTimeoutMs) {
        throw new Unavailable(
          `table took ${Math.round(spentMs)} ms, retention_table_timeout is ${retention.tableTimeoutMs} ms`,
        );
      }
    };
    const mayHaveRemovals = (tenant: Tenant): boolean =>
      this.#mayHaveRemovals(table, tenant, files, policy);
    const isCompact =
      files.multiTenantFiles.length === 0 &&
      [...files.tenantFiles.values()].every((keys) => keys.length === 1);
    if (!isCompact && !dryRun && tenants.some(mayHaveRemovals)) {
      files = await this.#compact(table);
      tenants = [...files.tenantFiles.keys()];
    }
    for (const tenant of tenants) {
      checkTime();
      if (mayHaveRemovals(tenant)) {
        const work = () =>
          withScratch(this.#options, (scratch) =>
            this.#processTenant({ table, tenant, files, scratch, checkTime }, policy),
          );
        await this.#attempt(table, work, tenant);
      } else {
        const { fromMs } = boundsFromFileNames(table, files, tenant);
        // The file names give no time range, so the files may have to be read later.
        if (fromMs === -Infinity) this.#oldest.deferLookup(table, files, tenant);
        else this.#oldest.record(tenant, fromMs);
      }
    }
  }

  #mayHaveRemovals(
    table: Table,
    tenant: Tenant,
    files: TableFiles,
    policy: TenantCutoffs,
  ): boolean {
    const { cutoffs, unconfirmedCutoffs } = policy;
    const latestMs = Math.max(
      cutoffs(tenant).latestMs,
      unconfirmedCutoffs(tenant)?.latestMs ?? -Infinity,
    );
    if (table.fromMs < latestMs) return true;
    // A long chunk is also in later tables. Lines that are not compacted yet wait for the next pass.
    const compacted = boundsFromFileNames(table, { ...files, multiTenantFiles: [] }, tenant);
    if (Number.isFinite(compacted.fromMs) && compacted.fromMs < latestMs) return true;
    const { fromMs, throughMs } = boundsFromFileNames(table, files, tenant);
    return this.#options.deletes?.getFilter(tenant, fromMs, throughMs) !== undefined;
  }

  async #compact(table: Table): Promise<TableFiles> {
    const { store, prefix, logger } = this.#options;
    const options = { ...this.#options, verifyAllIndexes: false, table: table.name };
    // If one tenant's file is the cause, splitting succeeds, and only that tenant fails later.
    await compactTable(options).catch(() => compactTable({ ...options, onlySplits: true }));
    return await listTable(store, prefix, table.name, logger);
  }

  async #processTenant(
    { table, tenant, files, scratch, checkTime }: TenantVisit,
    policy: TenantCutoffs,
  ): Promise<void> {
    const options = this.#options;
    const { clock, meter } = options;
    const startMs = clock.ticksMs();
    const tenantFiles = files.tenantFiles.get(tenant) ?? [];
    const sources = { table, tenant, multiTenantFiles: files.multiTenantFiles, tenantFiles };
    const reader = await readTenantIndex(sources, scratch, options);
    if (reader === undefined) return;
    const unconfirmed = policy.unconfirmedCutoffs(tenant);
    const job = {
      ...sources,
      reader,
      scratch,
      cutoffs: policy.cutoffs(tenant),
      size: policy.size,
      ...(unconfirmed && {
        unconfirmed: { cutoffs: unconfirmed, removals: options.withheldRemovals },
      }),
    };
    const marker = new Marker({ ...options, store: options.objects });
    const { action, dropped, oldestMs } = await expireTenant(job, {
      ...options,
      marker,
      checkTime,
    });
    this.#actions[action]++;
    this.#oldest.record(tenant, oldestMs);
    const labels = { table: table.name, user: tenant };
    const name = "loki_boltdb_shipper_retention_marker";
    const seconds = (clock.ticksMs() - startMs) / 1000;
    meter.count(`${name}_count_total`, dropped, { table: table.name });
    meter.count(`${name}_table_processed_total`, 1, { ...labels, action });
    meter.observe(`${name}_table_processed_duration_seconds`, seconds, {
      ...labels,
      status: "success",
    });
  }
}

/**
 * Returns the time range in the names of a tenant's files, or an unbounded range if any name lacks
 * one.
 */
function boundsFromFileNames(
  table: Table,
  { tenantFiles, multiTenantFiles }: TableFiles,
  tenant: Tenant,
): { fromMs: number; throughMs: number } {
  let fromMs = Infinity;
  let throughMs = -Infinity;
  for (const key of tenantFiles.get(tenant) ?? []) {
    const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
    if (name?.kind !== "compacted") return { fromMs: -Infinity, throughMs: Infinity };
    fromMs = Math.min(fromMs, name.fromMs);
    throughMs = Math.max(throughMs, name.throughMs);
  }
  if (multiTenantFiles.length > 0) return { fromMs: -Infinity, throughMs: Infinity };
  return fromMs <= throughMs ? { fromMs, throughMs } : table;
}

/**
 * Tracks each tenant's oldest retained timestamp. Compacted files have it in their names. Other
 * files must be read, which is done only for a tenant's oldest table.
 */
class OldestTimestampTracker {
  readonly #oldestMs = new Map<Tenant, number>();
  readonly #deferredTables = new Map<
    Table,
    { readonly files: TableFiles; readonly tenants: Tenant[] }
  >();

  record(tenant: Tenant, fromMs: number): void {
    if (fromMs < (this.#oldestMs.get(tenant) ?? Infinity)) this.#oldestMs.set(tenant, fromMs);
  }

  /** Records a fully retained table whose oldest timestamp is not yet known. */
  deferLookup(table: Table, files: TableFiles, tenant: Tenant): void {
    this.#deferredTables.getOrInsert(table, { files, tenants: [] }).tenants.push(tenant);
  }

  /** Returns Unix milliseconds by tenant, reading index files where necessary. */
  async resolve(deps: IndexDeps): Promise<ReadonlyMap<Tenant, number>> {
    const oldestFirst = [...this.#deferredTables].sort(([a], [b]) => a.fromMs - b.fromMs);
    for (const [table, { files, tenants }] of oldestFirst) {
      const possiblyOlderTenants = tenants.filter(
        (tenant) => table.fromMs < (this.#oldestMs.get(tenant) ?? Infinity),
      );
      try {
        await this.#read(files, possiblyOlderTenants, deps);
      } catch (error) {
        if (!(error instanceof Corrupt || error instanceof Unavailable)) throw error;
        // Retention did not need this file, so the table does not count as failed.
        deps.logger.log("error", "failed to find the oldest line", {
          "table-name": table.name,
          err: error.message,
        });
      }
    }
    return this.#oldestMs;
  }

  async #read(
    { multiTenantFiles, tenantFiles }: TableFiles,
    tenants: readonly Tenant[],
    deps: IndexDeps,
  ): Promise<void> {
    for (const key of tenants.length > 0 ? multiTenantFiles : []) {
      await withIndex(key, deps, (reader) => {
        for (const tenant of tenants) {
          for (const { chunks } of reader.wholeSeries([tenantMatcher(tenant)])) {
            for (const { fromMs } of chunks) this.record(tenant, fromMs);
          }
        }
      });
    }
    for (const tenant of tenants) {
      for (const key of tenantFiles.get(tenant) ?? []) {
        this.record(tenant, await withIndex(key, deps, (reader) => reader.fromMs));
      }
    }
  }
}

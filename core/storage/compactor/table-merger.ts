/** The steps of one table's compaction. `compactTable` runs them in a crash-safe order. */
import { release } from "../../lib/bytes/release.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { printByteSize } from "../../lib/go/byte-size.ts";
import { printGoDuration } from "../../lib/go/duration.ts";
import { getIndexVersion, isBolt, type Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Table } from "../tsdb/table.ts";
import type { WrittenIndex } from "../tsdb/write-merged.ts";
import {
  compressMergedIndex,
  fetchIndexBytes,
  type IndexDeps,
  removeIndex,
  uploadIndex,
  withFileContext,
} from "./index-io.ts";
import { type AddedFile, IndexMerge } from "./merge-index.ts";
import type { TenantJob } from "./plan.ts";

export interface TableOptions extends IndexDeps {
  readonly schema: Schema;
  /** Reads and merges, but leaves the store as it is. */
  readonly dryRun?: boolean;
}

export interface CompactReport {
  /** The number of tables processed successfully. */
  readonly tables: number;
  /** Tenants whose files were merged. */
  readonly tenants: number;
  /** Files that were replaced, and files that replace them. */
  readonly filesIn: number;
  readonly filesOut: number;
  /** Bytes of the new files, compressed; 0 when none were made. */
  readonly bytes: number;
}

export const EMPTY_REPORT: CompactReport = {
  tables: 0,
  tenants: 0,
  filesIn: 0,
  filesOut: 0,
  bytes: 0,
};

const CONCURRENT_DOWNLOADS = 4;

const LOGGED_TENANTS_MAX = 5;

export class TableMerger {
  readonly #table: Table;
  readonly #options: TableOptions;
  readonly #merge = new IndexMerge();
  /** Whether every series in the multi-tenant files has an invalid tenant name. */
  #hasOnlyStrays = false;
  /** The counts of each tenant's own file, if it has exactly one. */
  readonly #singleFiles = new Map<Tenant, AddedFile>();

  constructor(table: Table, options: TableOptions) {
    this.#table = table;
    this.#options = options;
  }

  /** The tenants found in the files added so far. */
  get tenants(): Iterable<Tenant> {
    return [...this.#merge.tenants.keys()];
  }

  async addCommon(keys: readonly string[]): Promise<void> {
    await this.#download(keys, (bytes) => this.#merge.addCommon(bytes));
    this.#hasOnlyStrays = this.#merge.tenants.size === 0;
  }

  async addOwn({ tenant, own }: TenantJob): Promise<void> {
    await this.#download(own, (bytes) => {
      const added = this.#merge.addOwn(bytes, tenant);
      if (own.length === 1) this.#singleFiles.set(tenant, added);
    });
  }

  /** Replaces a tenant's own files and its share of the multi-tenant files with one file. */
  async replace({ tenant, own }: TenantJob): Promise<CompactReport> {
    const { signal, dryRun, codecs, schema } = this.#options;
    signal?.throwIfAborted();
    const table = this.#table;
    // A BoltDB index is always read as version 2.
    const version = isBolt(table.period) ? 2 : getIndexVersion(table.period);
    const merged = this.#merge.tenants.get(tenant);
    if (merged === undefined || merged.seriesCount === 0) {
      await this.remove(own, tenant);
      return { ...EMPTY_REPORT, tenants: 1, filesIn: own.length };
    }
    const packed = await compressMergedIndex(merged, { table, schema, tenant }, codecs);
    // Free the merged series early, since they use a lot of memory.
    this.#merge.forget(tenant);
    // Fast path: an interrupted run already wrote this tenant's file.
    if (isAlreadyMerged(this.#singleFiles.get(tenant), packed.written, version))
      return { ...EMPTY_REPORT, tenants: 1 };
    const report = { tables: 0, tenants: 1, filesIn: own.length, filesOut: 1 };
    if (dryRun) return { ...report, bytes: 0 };
    await uploadIndex({ table, tenant, own, packed }, this.#options);
    await this.remove(own, tenant);
    return { ...report, bytes: packed.stored.length };
  }

  /**
   * Moves series with invalid tenant names to a new multi-tenant file so that the inputs can be
   * deleted. Returns true if the only input holds nothing else and must be kept.
   */
  async keepStrays(common: readonly string[]): Promise<boolean> {
    const { strays, strayTenants } = this.#merge;
    if (strays.seriesCount === 0) return false;
    const table = this.#table;
    this.#options.logger.log("warn", "left alone series whose tenant cannot be a folder's name", {
      "table-name": table.name,
      series: strays.seriesCount,
      tenants: strayTenants.slice(0, LOGGED_TENANTS_MAX).join(", "),
    });
    if (common.length === 1 && this.#hasOnlyStrays) return true;
    if (this.#options.dryRun) return false;
    const { schema, codecs } = this.#options;
    const packed = await compressMergedIndex(strays, { table, schema }, codecs);
    await uploadIndex({ table, own: common, packed }, this.#options);
    return false;
  }

  /** Downloads files concurrently and passes each to `add`. */
  async #download(keys: readonly string[], add: (bytes: Uint8Array) => unknown): Promise<void> {
    const { logger, clock } = this.#options;
    await mapConcurrent(keys, CONCURRENT_DOWNLOADS, async (key) => {
      const startMs = clock.ticksMs();
      const bytes = await fetchIndexBytes(key, this.#options);
      // Loki formats sizes as `13 kB`.
      const size = printByteSize(bytes.length).replace(/(?=[A-Za-z]+$)(?<=\d)/, " ");
      withFileContext(key, () => add(bytes));
      // The merge has copied what it needs.
      release(bytes);
      logger.log("info", "downloaded file", {
        "table-name": this.#table.name,
        "file-name": key.slice(key.lastIndexOf("/") + 1),
        size,
        total_time: printGoDuration(BigInt(Math.round((clock.ticksMs() - startMs) * 1e6))),
      });
    });
  }

  async remove(keys: readonly string[], tenant?: Tenant): Promise<void> {
    if (this.#options.dryRun) return;
    const owner = tenant === undefined ? {} : { tenant };
    await removeIndex({ table: this.#table, keys, ...owner }, this.#options);
  }
}

/** The file is a subset of the merge result, so equal counts mean equal contents. */
function isAlreadyMerged(file: AddedFile | undefined, all: WrittenIndex, version: 2 | 3): boolean {
  return file?.version === version && file.series === all.series && file.chunks === all.chunks;
}

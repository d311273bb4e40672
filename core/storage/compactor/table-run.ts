/** The steps of one table's compaction. `run.ts` has their order, and why a kill between them loses nothing. */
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
  /** Tables that were gone through without a failure. */
  readonly tables: number;
  /** Tenants whose files were merged. */
  readonly tenants: number;
  /** Files that were replaced, and files that replace them. */
  readonly filesIn: number;
  readonly filesOut: number;
  /** Bytes of the new files, compressed; 0 when none were made. */
  readonly bytes: number;
}

export const NOTHING: CompactReport = { tables: 0, tenants: 0, filesIn: 0, filesOut: 0, bytes: 0 };

/** Files that are fetched at a time. */
const DOWNLOADS = 4;

/** Strange names that one line of the log has. */
const TENANTS_TOLD = 5;

export class TableRun {
  readonly #table: Table;
  readonly #options: TableOptions;
  readonly #merge = new IndexMerge();
  /** Whether the common files have no other series. */
  #hasOnlyStrays = false;
  /** What the only own file of a tenant brought. */
  readonly #only = new Map<Tenant, AddedFile>();

  constructor(table: Table, options: TableOptions) {
    this.#table = table;
    this.#options = options;
  }

  /** Those that common files have series of. */
  get tenants(): Iterable<Tenant> {
    return [...this.#merge.tenants.keys()];
  }

  async addCommon(keys: readonly string[]): Promise<void> {
    await this.#each(keys, (bytes) => this.#merge.addCommon(bytes));
    this.#hasOnlyStrays = this.#merge.tenants.size === 0;
  }

  async addOwn({ tenant, own }: TenantJob): Promise<void> {
    await this.#each(own, (bytes) => {
      const added = this.#merge.addOwn(bytes, tenant);
      if (own.length === 1) this.#only.set(tenant, added);
    });
  }

  /** Puts one file in the place of a tenant's own files and its part of the common ones. */
  async replace({ tenant, own }: TenantJob): Promise<CompactReport> {
    const { signal, dryRun, codecs, schema } = this.#options;
    signal?.throwIfAborted();
    const table = this.#table;
    // Of an older index what is read is always of this version.
    const version = isBolt(table.period) ? 2 : getIndexVersion(table.period);
    const merged = this.#merge.tenants.get(tenant);
    if (merged === undefined || merged.seriesCount === 0) {
      await this.remove(own, tenant);
      return { ...NOTHING, tenants: 1, filesIn: own.length };
    }
    const packed = await compressMergedIndex(merged, { table, schema, tenant }, codecs);
    // It takes much memory, and nobody asks again.
    this.#merge.forget(tenant);
    // Fast path: a run that ended before the common files went has done this tenant already.
    if (isAll(this.#only.get(tenant), packed.written, version)) return { ...NOTHING, tenants: 1 };
    const report = { tables: 0, tenants: 1, filesIn: own.length, filesOut: 1 };
    if (dryRun) return { ...report, bytes: 0 };
    await uploadIndex({ table, tenant, own, packed }, this.#options);
    await this.remove(own, tenant);
    return { ...report, bytes: packed.stored.length };
  }

  /**
   * Puts series of tenants that cannot have a folder into a common file of their own, so that the others
   * can go. True when the only common file has nothing else and stays.
   */
  async keepStrays(common: readonly string[]): Promise<boolean> {
    const { strays, strayTenants } = this.#merge;
    if (strays.seriesCount === 0) return false;
    const table = this.#table;
    this.#options.journal.log("warn", "left alone series whose tenant cannot be a folder's name", {
      "table-name": table.name,
      series: strays.seriesCount,
      tenants: strayTenants.slice(0, TENANTS_TOLD).join(", "),
    });
    if (common.length === 1 && this.#hasOnlyStrays) return true;
    if (this.#options.dryRun) return false;
    const { schema, codecs } = this.#options;
    const packed = await compressMergedIndex(strays, { table, schema }, codecs);
    await uploadIndex({ table, own: common, packed }, this.#options);
    return false;
  }

  /** Fetches files and adds them one by one; a few are under way at a time. */
  async #each(keys: readonly string[], add: (bytes: Uint8Array) => unknown): Promise<void> {
    const { journal, clock } = this.#options;
    await mapConcurrent(keys, DOWNLOADS, async (key) => {
      const startMs = clock.ticksMs();
      const bytes = await fetchIndexBytes(key, this.#options);
      // `13 kB`, as Loki says it.
      const size = printByteSize(bytes.length).replace(/(?=[A-Za-z]+$)(?<=\d)/, " ");
      withFileContext(key, () => add(bytes));
      // What is kept of it are copies.
      release(bytes);
      journal.log("info", "downloaded file", {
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

/** Whether a file has everything that was merged: it is a part of it, so it is all when it has as much. */
function isAll(file: AddedFile | undefined, all: WrittenIndex, version: 2 | 3): boolean {
  return file?.version === version && file.series === all.series && file.chunks === all.chunks;
}

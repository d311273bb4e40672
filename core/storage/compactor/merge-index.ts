/**
 * Merges index files into one for each tenant, in bounded memory. An added file is no longer
 * needed, and series in several files keep the chunks of all.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { runStepsPaced } from "../../lib/concurrency/steps.ts";
import type { ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { Corrupt } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { IndexVersion } from "../tsdb/layout.ts";
import { SeriesSorter, type SortedSeries } from "../tsdb/series-sorter.ts";
import { type RawSeries, walkFile } from "../tsdb/series-walk.ts";
import type { SymbolTable } from "../tsdb/symbols.ts";
import { TENANT_LABEL } from "../tsdb/table.ts";
import { type WrittenIndex, writeIndex } from "../tsdb/write-merged.ts";

/** The number of series and chunk references in an added file. */
export interface AddedFile {
  readonly version: IndexVersion;
  readonly series: number;
  readonly chunks: number;
}

/** The group of the series whose tenant is not a valid folder name. They keep their tenant label. */
const INVALID_TENANTS = 2 ** 30;
const ITEMS_PER_PAUSE = 256;

export class IndexMerge {
  readonly #scratch: Scratch;
  readonly #pacer: Pacer;
  readonly #sorter: SeriesSorter;
  readonly #groups = new Map<Tenant, number>();
  readonly #invalidTenants = new Set<string>();
  #sorted: SortedSeries | undefined;
  /** A failed write may have lost sorted series, so every later write fails with it. */
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(scratch: Scratch, deps: { readonly clock: Clock; readonly signal?: AbortSignal }) {
    this.#pacer = new Pacer(deps.clock, deps.signal, "background");
    this.#scratch = scratch;
    this.#sorter = new SeriesSorter(scratch);
  }

  /** The tenants of the added files, in the order in which they must be written. */
  get tenants(): readonly Tenant[] {
    return [...this.#groups.keys()];
  }

  get invalidTenants(): readonly string[] {
    return [...this.#invalidTenants];
  }

  /**
   * Adds a multi-tenant file, or only one tenant's series in it. Throws Corrupt if a series has no
   * tenant, because it would be lost.
   */
  async addMultiTenant(bytes: ReadableBytes, onlyTenant?: Tenant): Promise<void> {
    await this.#add(bytes, (series, symbols) => {
      const { labelSymbols, labelCount } = series;
      let index = 0;
      while (index < 2 * labelCount && symbols.text(labelSymbols[index]!) !== TENANT_LABEL)
        index += 2;
      if (index === 2 * labelCount) throw new Corrupt("a series of a common file has no tenant");
      const name = symbols.text(labelSymbols[index + 1]!);
      if (onlyTenant !== undefined && name !== onlyTenant) return undefined;
      const group = this.#groups.get(name as Tenant) ?? this.#addGroup(name);
      if (group === INVALID_TENANTS) return group;
      // Removes the tenant label.
      labelSymbols.copyWithin(index, index + 2, 2 * series.labelCount--);
      return group;
    });
  }

  /** Adds a file of one tenant. `edit` may change a series' chunks, or return false to drop it. */
  addSingleTenant(
    bytes: ReadableBytes,
    tenant: Tenant,
    edit?: (series: RawSeries) => boolean,
  ): Promise<AddedFile> {
    const group = this.#getGroup(tenant);
    return this.#add(bytes, (series) => (edit?.(series) === false ? undefined : group));
  }

  /**
   * Writes the files one at a time, in the order of `tenants`. Undefined comes last, and stands for
   * the invalid tenants. No file can be added afterwards.
   */
  write(tenant: Tenant | undefined, version: 2 | 3): Promise<WrittenIndex> {
    const group = tenant === undefined ? INVALID_TENANTS : this.#getGroup(tenant);
    const options = { version, scratch: this.#scratch };
    const written = this.#lastWrite.then(async () => {
      this.#sorted ??= await runStepsPaced(this.#sorter.finish(), this.#pacer);
      return await runStepsPaced(writeIndex(this.#sorted, group, options), this.#pacer);
    });
    this.#lastWrite = written;
    return written;
  }

  #addGroup(name: string): number {
    const tenant = storedTenant(name);
    if (tenant !== undefined) return this.#getGroup(tenant);
    this.#invalidTenants.add(name);
    return INVALID_TENANTS;
  }

  #getGroup(tenant: Tenant): number {
    return this.#groups.getOrInsertComputed(tenant, () => this.#groups.size);
  }

  /** Adds each series of a file to the group that `chooseGroup` returns, if any. */
  async #add(
    bytes: ReadableBytes,
    chooseGroup: (series: RawSeries, symbols: SymbolTable) => number | undefined,
  ): Promise<AddedFile> {
    const { version, symbols, series: allSeries } = walkFile(bytes);
    // Symbols are read in order, because the file may be on disk.
    const ids = new Uint32Array(symbols.count);
    for (let index = 0; index < ids.length; index++) {
      ids[index] = this.#sorter.intern(symbols.textAt(index));
      if (index % ITEMS_PER_PAUSE === 0) await this.#pacer.step();
    }
    const added = { version, series: 0, chunks: 0 };
    for (const series of allSeries) {
      added.chunks += series.chunkCount;
      if (++added.series % ITEMS_PER_PAUSE === 0) await this.#pacer.step();
      const group = chooseGroup(series, symbols);
      if (group === undefined) continue;
      const { labelSymbols, labelCount } = series;
      for (let index = 0; index < 2 * labelCount; index++)
        labelSymbols[index] = ids[symbols.indexOf(labelSymbols[index]!)]!;
      this.#sorter.add(group, series);
    }
    return added;
  }
}

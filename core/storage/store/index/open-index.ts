/**
 * Wraps the reader of one index file with tenant filtering and a cache of the series that queries
 * have decoded.
 */

import type { CompiledMatcher } from "../../../lib/labels/matcher.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Window } from "../../tsdb/chunk-list.ts";
import type { IndexReader } from "../../tsdb/reader.ts";
import type { IndexedSeries, SeriesCache } from "../../tsdb/series-cache.ts";
import { TENANT_LABEL, tenantMatcher } from "../../tsdb/table.ts";

export interface IndexSelect extends Window {
  readonly tenant: Tenant;
  readonly matchers: readonly CompiledMatcher[];
}

export class OpenIndex {
  readonly reader: IndexReader;
  /** Whether the file holds all tenants, distinguished by a tenant label. */
  readonly isMultiTenant: boolean;
  readonly #series: SeriesCache;

  /** `bytesMax` limits the combined memory of the file and its cached series. */
  constructor(
    reader: IndexReader,
    { isMultiTenant, bytesMax }: { isMultiTenant: boolean; bytesMax: number },
  ) {
    this.reader = reader;
    this.isMultiTenant = isMultiTenant;
    this.#series = reader.seriesCache(bytesMax, isMultiTenant ? TENANT_LABEL : undefined);
  }

  /** Memory in use, which grows as the file is queried. */
  get bytes(): number {
    return this.reader.heldBytes + this.#series.bytes;
  }

  /**
   * Whether all of the file's chunks are inside the window. Label queries can then be answered
   * without decoding series.
   */
  isWithin({ fromMs, throughMs }: Window): boolean {
    return this.reader.fromMs >= fromMs && this.reader.throughMs < throughMs;
  }

  /** Returns the query's matchers, plus one for the tenant if the file is multi-tenant. */
  matchers({ tenant, matchers }: IndexSelect): readonly CompiledMatcher[] {
    return this.isMultiTenant ? [tenantMatcher(tenant), ...matchers] : matchers;
  }

  /**
   * Appends the matching series to `found`. On corruption it throws Corrupt, leaving the series
   * found so far.
   */
  find(select: IndexSelect, found: IndexedSeries[]): void {
    this.#series.read(this.reader.select(this.matchers(select)), select, found);
  }

  /**
   * Adds the label names of the matching series. It stops early once all of the file's names have
   * been found.
   */
  addLabelNames(select: IndexSelect, names: Set<string>): void {
    const missing = new Set(this.reader.labelNames().filter((name) => !names.has(name)));
    if (this.matchers(select).length === 0 && this.isWithin(select)) {
      for (const name of missing) names.add(name);
      return;
    }
    const found: IndexedSeries[] = [];
    try {
      if (missing.size > 0) this.find(select, found);
    } finally {
      for (const { stream } of found) {
        for (const label of stream.labels) if (missing.delete(label[0])) names.add(label[0]);
        if (missing.size === 0) break;
      }
    }
  }
}

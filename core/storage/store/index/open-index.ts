/** An open index file, with the series that queries have decoded so far. */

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
  /** A file of all tenants together. */
  readonly common: boolean;
  readonly #series: SeriesCache;

  /** Series are cached until the file takes `bytesMax` with them. */
  constructor(reader: IndexReader, { common, bytesMax }: { common: boolean; bytesMax: number }) {
    this.reader = reader;
    this.common = common;
    this.#series = reader.seriesCache(bytesMax, common ? TENANT_LABEL : undefined);
  }

  /** Memory in use, which grows as the file is queried. */
  get bytes(): number {
    return this.reader.heldBytes + this.#series.bytes;
  }

  /** Whether every chunk is in the window, so that the postings alone can answer for labels. */
  isWithin({ fromMs, throughMs }: Window): boolean {
    return this.reader.fromMs >= fromMs && this.reader.throughMs < throughMs;
  }

  matchers({ tenant, matchers }: IndexSelect): readonly CompiledMatcher[] {
    return this.common ? [tenantMatcher(tenant), ...matchers] : matchers;
  }

  /** Appends the matching series. Damage throws Corrupt, and those before it stay appended. */
  find(select: IndexSelect, found: IndexedSeries[]): void {
    this.#series.read(this.reader.select(this.matchers(select)), select, found);
  }

  /** Adds the label names of the matching series. Stops once the file has no other name. */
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

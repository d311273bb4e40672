/**
 * Wraps the reader of one index file with tenant filtering and a cache of the series that queries
 * have decoded.
 */

import type { Sized } from "../../../lib/cache/cache.ts";
import { type CompiledMatcher, printMatchers } from "../../../lib/labels/matcher.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { Tenant } from "../../../model/tenant.ts";
import { UNBOUNDED_WINDOW, type Window } from "../../tsdb/chunk-list.ts";
import type { IndexReader } from "../../tsdb/reader.ts";
import type { IndexedSeries, SeriesCache } from "../../tsdb/series-cache.ts";
import { TENANT_LABEL, tenantMatcher } from "../../tsdb/table.ts";

export interface IndexSelect extends Window {
  readonly tenant: Tenant;
  readonly matchers: readonly CompiledMatcher[];
}

/**
 * A selection is the cached list of the series that one stream selector matches. These limit the
 * selections per file and the series per selection.
 */
const MAX_SELECTIONS = 8;
const MAX_SELECTION_SERIES = 50_000;
/** The memory of a selection for each chunk, with the chunk's location in a segment. */
const SELECTED_CHUNK_BYTES = 64;

export class OpenIndex {
  readonly reader: IndexReader;
  /** Whether the file holds all tenants, distinguished by a tenant label. */
  readonly isMultiTenant: boolean;
  readonly #series: SeriesCache;
  readonly #maxBytes: number;
  /** The series that recent selectors matched, least recently used first. */
  readonly #selections = new Map<string, Sized<readonly IndexedSeries[]>>();
  #selectionBytes = 0;

  /** `maxBytes` limits the combined memory of the file and its cached series. */
  constructor(
    reader: IndexReader,
    { isMultiTenant, maxBytes }: { isMultiTenant: boolean; maxBytes: number },
  ) {
    this.reader = reader;
    this.#maxBytes = maxBytes;
    this.isMultiTenant = isMultiTenant;
    this.#series = reader.seriesCache(maxBytes, isMultiTenant ? TENANT_LABEL : undefined);
  }

  /** Memory in use, which grows as the file is queried. */
  get bytes(): number {
    return this.reader.heldBytes + this.#series.bytes + this.#selectionBytes;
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
   * Returns the matching series with all their chunks, whatever the window. Repeated calls return
   * the same array. Returns undefined if that cannot be kept, and the caller must then use `find`.
   */
  getSelection(select: IndexSelect): readonly IndexedSeries[] | undefined {
    // A filter such as `| trace_id="…"` adds a matcher that every stream without that label passes.
    // If no stream has the label, searches for different IDs can share a selection.
    const matchers = select.matchers.filter(
      ({ name, matchesEmpty }) => !matchesEmpty || this.reader.labelNames().includes(name),
    );
    const key = `${select.tenant} ${printMatchers(matchers)}`;
    const selection = this.#selections.get(key) ?? this.#readSelection(select);
    if (selection === undefined) return undefined;
    // Removing and reinserting the key makes it the most recently used.
    this.#removeSelection(key);
    if (this.#selections.size === MAX_SELECTIONS)
      this.#removeSelection(this.#selections.keys().next().value!);
    this.#selections.set(key, selection);
    this.#selectionBytes += selection.bytes;
    return selection.value;
  }

  #readSelection(select: IndexSelect): Sized<readonly IndexedSeries[]> | undefined {
    if (this.bytes >= this.#maxBytes) return undefined;
    const series: IndexedSeries[] = [];
    try {
      const refs = this.reader.select(this.matchers(select));
      if (refs.length > MAX_SELECTION_SERIES) return undefined;
      this.#series.read(refs, UNBOUNDED_WINDOW, series);
    } catch (error) {
      // `find` reports the damage, and returns the series before it.
      if (error instanceof Corrupt) return undefined;
      throw error;
    }
    const bytes = series.reduce((sum, { chunks }) => sum + SELECTED_CHUNK_BYTES * chunks.length, 0);
    return this.bytes + bytes < this.#maxBytes ? { value: series, bytes } : undefined;
  }

  #removeSelection(key: string): void {
    this.#selectionBytes -= this.#selections.get(key)?.bytes ?? 0;
    this.#selections.delete(key);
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
    // If the file is corrupt, the names from the series read before the error are still added.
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

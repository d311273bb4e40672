/**
 * Wraps the reader of one index file with tenant filtering and a cache of the series that queries
 * have decoded.
 */

import type { Sized } from "../../../lib/cache/cache.ts";
import { type CompiledMatcher, printMatchers } from "../../../lib/labels/matcher.ts";
import { checkPassSize, hashLabels32, isInPass } from "../../../lib/labels/stream-pass.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Select } from "../../../ports/log-source.ts";
import { UNBOUNDED_WINDOW, type Window } from "../../tsdb/chunk-list.ts";
import type { IndexReader } from "../../tsdb/reader.ts";
import type { IndexedSeries, SeriesCache } from "../../tsdb/series-cache.ts";
import { TENANT_LABEL, tenantMatcher, withoutTenant } from "../../tsdb/table.ts";

export interface IndexSelect extends Window {
  readonly tenant: Tenant;
  readonly matchers: readonly CompiledMatcher[];
  /** Is charged for the series of a file on disk, which are mostly decoded for one query. */
  readonly memory?: Select["memory"];
  /** Lets a file on disk leave out the streams that the caller would discard. */
  readonly filter?: StreamFilter | undefined;
}

export interface StreamFilter extends Pick<Select, "wants" | "pass"> {
  /** Receives the number of chunks of wanted streams that were left to other passes. */
  onOtherPasses(chunks: number): void;
}

/**
 * A selection is the cached list of the series that one stream selector matches. These limit the
 * selections per file and the series per selection.
 */
const MAX_SELECTIONS = 8;
const MAX_SELECTION_SERIES = 50_000;
const MAX_SELECTION_SERIES_ON_DISK = 5000;
/** The memory of a selection for each chunk, with the chunk's location in a segment. */
const SELECTED_CHUNK_BYTES = 64;
/** The memory of a label that a file on disk has decoded, without its value's characters. */
const DECODED_LABEL_BYTES = 64;
const SERIES_PER_BLOCK = 1024;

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
    if (!this.reader.isOnDisk) {
      this.#series.read(this.reader.select(this.matchers(select)), select, found);
      return;
    }
    for (const block of this.findInBlocks(select)) {
      let bytes = 0;
      for (const { stream } of block)
        for (const [, value] of stream.labels) bytes += DECODED_LABEL_BYTES + value.length;
      select.memory?.reserve(bytes);
      found.push(...block);
    }
  }

  /** Like `find`, for callers that need not hold all series at once. */
  *findInBlocks(select: IndexSelect): Generator<IndexedSeries[]> {
    const { filter } = select;
    const refs =
      filter !== undefined && this.reader.isOnDisk
        ? this.#selectFiltered(select, filter)
        : this.reader.select(this.matchers(select));
    for (let first = 0; first < refs.length; first += SERIES_PER_BLOCK) {
      const block: IndexedSeries[] = [];
      // If the file is corrupt, the series before the error are still yielded.
      let failure: { error: unknown } | undefined;
      try {
        this.#series.read(refs.subarray(first, first + SERIES_PER_BLOCK), select, block);
      } catch (error) {
        failure = { error };
      }
      yield block;
      if (failure !== undefined) throw failure.error;
    }
  }

  /** Seldom decodes labels. Throws TooManyStreams if this file alone overfills the pass. */
  #selectFiltered(select: IndexSelect, { wants, pass, onOtherPasses }: StreamFilter): Uint32Array {
    const refs: number[] = [];
    for (const cursor of this.reader.walk(this.matchers(select))) {
      const chunks = cursor.chunks(select).length;
      const { isMultiTenant } = this;
      const stream = {
        fingerprint: cursor.fingerprint,
        get labels() {
          return isMultiTenant ? withoutTenant(cursor.labels()) : cursor.labels();
        },
      };
      if (chunks === 0 || wants?.(stream) === false) continue;
      if (isInPass(hashLabels32(stream), pass)) refs.push(cursor.reference);
      else onOtherPasses(chunks);
    }
    checkPassSize(refs.length, pass);
    return Uint32Array.from(refs);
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
    const maxSeries = this.reader.isOnDisk ? MAX_SELECTION_SERIES_ON_DISK : MAX_SELECTION_SERIES;
    const series: IndexedSeries[] = [];
    try {
      const refs = this.reader.select(this.matchers(select));
      if (refs.length > maxSeries) return undefined;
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
    if (missing.size === 0) return;
    for (const block of this.findInBlocks(select)) {
      for (const { stream } of block) {
        for (const label of stream.labels) if (missing.delete(label[0])) names.add(label[0]);
        if (missing.size === 0) return;
      }
    }
  }
}

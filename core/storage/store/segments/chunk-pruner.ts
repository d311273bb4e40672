/**
 * Speeds up a search for a rare value, such as a trace ID, by ruling out thousands of chunks at
 * once.
 *
 * `ChunkPruner` searches each ID summary once. Of the segments that no summary covers, it searches the
 * ID index and then the row groups that remain. It keeps only the chunks that may match and those that are not indexed. It remembers
 * where each chunk is, so later searches with the same stream selector do no work for a chunk that
 * is ruled out. Chunks and indexes are immutable, so this never goes stale.
 */
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { IndexAccess, RowSearch, RowSet } from "../../../ports/chunk-index.ts";
import type { GroupFilter, Select } from "../../../ports/log-source.ts";
import { IdSummary } from "../../segment/id-summary.ts";
import type { LocatedChunks } from "../../segment/reader.ts";
import { countRows, hasRow } from "../../segment/row-set.ts";
import { overlaps, type Window } from "../../tsdb/chunk-list.ts";
import type { IndexedSeries } from "../../tsdb/series-cache.ts";
import type { SegmentCatalog } from "./catalog.ts";
import type { SegmentFinder } from "./finder.ts";

/** The series that a stream selector matches in one index file, which caches this array. */
type Selection = readonly IndexedSeries[];

export interface PruneRequest extends IndexAccess {
  readonly tenant: string;
  readonly window: Window;
  readonly groupFilter: GroupFilter;
  /** The statistics must not count the streams that a label policy or a shard excludes. */
  readonly wants?: Select["wants"] | undefined;
}

export type PrunerCatalog = Pick<SegmentCatalog, "search" | "countLookups">;

const CONCURRENT_GROUPS = 256;

export class ChunkPruner {
  readonly #segments: PrunerCatalog;
  readonly #locations = new WeakMap<Selection, ChunkLocations>();

  constructor(segments: PrunerCatalog) {
    this.#segments = segments;
  }

  /** Returns the chunks in the window that may match. A stream may occur more than once. */
  async prune(selections: readonly Selection[], request: PruneRequest): Promise<IndexedSeries[]> {
    const { tenant, stats, signal, window } = request;
    const tables = selections.map((selection) => this.#getLocations(selection));
    // This also keeps the indexes alive until they have been searched.
    const indexes = new Map<RowSearch, Parent | undefined>();
    let located = 0;
    await this.#segments.search({ tenant, stats, signal, purpose: "ids" }, (finder) => {
      for (const table of tables) {
        located += table.locate(finder, window);
        table.addIndexes(window, indexes);
      }
    });
    this.#segments.countLookups(located, 0);
    const matches = await this.#search(indexes, tables, request);
    return tables.flatMap((table) => table.listChunks(matches, request));
  }

  #getLocations(selection: Selection): ChunkLocations {
    let locations = this.#locations.get(selection);
    if (locations === undefined || locations.isOutdated()) {
      locations = new ChunkLocations(selection);
      this.#locations.set(selection, locations);
    }
    return locations;
  }

  async #search(indexes: Indexes, tables: ChunkLocations[], request: PruneRequest) {
    const search = request.groupFilter(new Set(tables.flatMap((table) => [...table.labelNames])));
    const parents = new Map<RowSearch | undefined, RowSet | "unreadable">();
    for (const parent of indexes.values()) parents.set(parent?.index.deref(), "all");
    await mapConcurrent([...parents.keys()], CONCURRENT_GROUPS, async (index) => {
      if (index !== undefined) parents.set(index, await search(index));
    });
    const matches = new Map<RowSearch | undefined, RowSet>();
    const remaining: RowSearch[] = [];
    for (const [index, parent] of indexes) {
      const groups = (parent && parents.get(parent.index.deref())) ?? "all";
      if (groups === "unreadable" || hasRow(groups, parent?.row ?? 0)) remaining.push(index);
      else matches.set(index, "none");
    }
    await mapConcurrent(remaining, CONCURRENT_GROUPS, async (index) => {
      if (index instanceof IdSummary) FAST_PATHS.idSummary.uses++;
      const rows = await search(index);
      if (rows !== "unreadable") matches.set(index, rows);
      // A merge may have replaced the segment, so the next search must locate its chunks again.
      else for (const table of tables) table.forget(index);
    });
    return matches;
  }
}

/** The search of a whole segment, and the row that stands for one of its groups. */
interface Parent {
  readonly index: WeakRef<RowSearch>;
  readonly row: number;
}

type Indexes = Map<RowSearch, Parent | undefined>;

/** The chunks [first, end) of a series. */
interface ChunkRange {
  readonly series: IndexedSeries;
  readonly first: number;
  readonly end: number;
}

/** Chunks with their rows in an index. In a summary, the one row is their row group. */
interface LocatedRange extends ChunkRange {
  readonly firstRow: number;
  readonly rows: number;
  readonly blocks: number;
}

/** The chunks of a selection that are in one index. */
class IndexEntries {
  /** The reference is weak, so that a segment which leaves the cache is freed. */
  readonly index: WeakRef<RowSearch>;
  readonly parent: Parent | undefined;
  readonly ranges: LocatedRange[] = [];
  /** The bounds of all chunks. */
  readonly extent = { fromMs: Infinity, throughMs: -Infinity };
  /** The latest start and the earliest end. A window that overlaps these overlaps every chunk. */
  readonly core = { fromMs: -Infinity, throughMs: Infinity };
  chunks = 0;
  blocks = 0;

  constructor(index: RowSearch, run?: LocatedChunks) {
    this.index = new WeakRef(index);
    const parent = run?.segment.groupSearch;
    this.parent = parent && { index: new WeakRef(parent), row: run.groupNumber };
  }

  /** The chunks of a range follow one another in time. */
  add(range: LocatedRange): void {
    const { extent, core } = this;
    const first = range.series.chunks[range.first]!;
    const last = range.series.chunks[range.end - 1]!;
    extent.fromMs = Math.min(extent.fromMs, first.fromMs);
    extent.throughMs = Math.max(extent.throughMs, last.throughMs);
    core.fromMs = Math.max(core.fromMs, last.fromMs);
    core.throughMs = Math.min(core.throughMs, first.throughMs);
    this.chunks += range.end - range.first;
    this.blocks += range.blocks;
    this.ranges.push(range);
  }
}

/** Where the chunks of one selection are indexed, as far as searches have needed to know. */
class ChunkLocations {
  readonly labelNames = new Set<string>();
  #missing: ChunkRange[];
  readonly #entries: IndexEntries[] = [];
  readonly #entriesByIndex = new WeakMap<RowSearch, IndexEntries>();
  #hasUnreadableIndex = false;

  constructor(selection: Selection) {
    this.#missing = selection.map((series) => ({ series, first: 0, end: series.chunks.length }));
    for (const { stream } of selection)
      for (const label of stream.labels) this.labelNames.add(label[0]);
  }

  /** Whether an index was unreadable or has been garbage collected. */
  isOutdated(): boolean {
    return this.#hasUnreadableIndex || this.#entries.some(({ index }) => !index.deref());
  }

  forget(index: RowSearch): void {
    this.#hasUnreadableIndex ||= this.#entriesByIndex.has(index);
  }

  /** Looks up the chunks in the window that are still missing. Returns how many it found. */
  locate(finder: SegmentFinder, window: Window): number {
    const missing: ChunkRange[] = [];
    let found = 0;
    for (const { series, first, end } of this.#missing) {
      let missingFrom = first;
      for (let index = first; index < end;) {
        const isWanted = overlaps(series.chunks[index]!, window);
        const count = isWanted ? this.#locateFrom(finder, series, index, end) : 0;
        if (count > 0 && missingFrom < index)
          missing.push({ series, first: missingFrom, end: index });
        index += Math.max(1, count);
        if (count > 0) missingFrom = index;
        found += count;
      }
      if (missingFrom < end) missing.push({ series, first: missingFrom, end });
    }
    this.#missing = missing;
    return found;
  }

  /** Returns the number of chunks that were located together with the one at `first`. */
  #locateFrom(finder: SegmentFinder, series: IndexedSeries, first: number, end: number): number {
    const { stream, chunks } = series;
    const summarized = FAST_PATHS.idSummary.isEnabled
      ? finder.findInSummary(stream.fingerprint, chunks[first]!)
      : "none";
    if (summarized === undefined) return 0;
    if (summarized !== "none") {
      const { summary, position } = summarized;
      const firstRow = summary.chunks.group[position]!;
      const blocks = summary.chunks.blocks[position]!;
      this.#add(summary, { series, first, end: first + 1, firstRow, rows: 1, blocks });
      return 1;
    }
    const run = finder.findRun(stream.fingerprint, chunks, first, end);
    if (run === undefined) return 0;
    const { group, count, firstRow, rows, blocks } = run;
    this.#add(group, { series, first, end: first + count, firstRow, rows, blocks }, run);
    return count;
  }

  #add(index: RowSearch, range: LocatedRange, run?: LocatedChunks): void {
    let entries = this.#entriesByIndex.get(index);
    if (entries === undefined) {
      entries = new IndexEntries(index, run);
      this.#entries.push(entries);
      this.#entriesByIndex.set(index, entries);
    }
    entries.add(range);
  }

  /** Adds the indexes that may have chunks in the window. */
  addIndexes(window: Window, indexes: Indexes): void {
    for (const entries of this.#entries) {
      const index = overlaps(entries.extent, window) ? entries.index.deref() : undefined;
      if (index !== undefined) indexes.set(index, entries.parent);
    }
  }

  /** Returns the remaining chunks in the window, and counts the others. */
  listChunks(matches: ReadonlyMap<RowSearch | undefined, RowSet>, request: PruneRequest) {
    const { window, wants, stats } = request;
    const remaining: { stream: StreamId; chunks: ChunkRef[] }[] = [];
    const keep = ({ series: { stream, chunks: all }, first, end }: ChunkRange) => {
      const chunks = all.slice(first, end).filter((ref) => overlaps(ref, window));
      if (chunks.length > 0 && wants?.(stream) !== false) remaining.push({ stream, chunks });
    };
    const skip = ({ series: { stream, chunks }, first, end, blocks }: LocatedRange) => {
      let count = 0;
      for (let index = first; index < end; index++) if (overlaps(chunks[index]!, window)) count++;
      if (count === 0 || wants?.(stream) === false) return;
      stats.chunksRef += count;
      stats.blocksSkipped += Math.round((blocks * count) / (end - first));
    };
    for (const entries of this.#entries) {
      if (!overlaps(entries.extent, window)) continue;
      const possible = matches.get(entries.index.deref()) ?? "all";
      if (possible === "none" && wants === undefined && overlaps(entries.core, window)) {
        stats.chunksRef += entries.chunks;
        stats.blocksSkipped += entries.blocks;
        continue;
      }
      for (const range of entries.ranges) {
        if (countRows(possible, range.firstRow, range.firstRow + range.rows) > 0) keep(range);
        else skip(range);
      }
    }
    this.#missing.forEach(keep);
    return remaining;
  }
}

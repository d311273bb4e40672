/**
 * Speeds up a search for a rare value, such as a trace ID, by ruling out thousands of chunks at
 * once.
 *
 * The full-text index (segments) covers chunks in batches called row groups. `ChunkPruner` tests
 * each row group once, and keeps only the chunks of the groups that may match and the chunks that
 * are not indexed. It remembers which group covers each chunk, so later searches with the same
 * stream selector skip that lookup. Chunks and row groups are immutable, so this never goes stale.
 */
import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type {
  ChunkIndex,
  ChunkKey,
  IndexAccess,
  IndexedChunk,
  RowGroup,
} from "../../../ports/chunk-index.ts";
import type { GroupFilter, Select } from "../../../ports/log-source.ts";
import type { Window } from "../../tsdb/chunk-list.ts";
import type { IndexedSeries } from "../../tsdb/series-cache.ts";

/** The series that a stream selector matches in one index file, which caches this array. */
type Selection = readonly IndexedSeries[];

export interface PruneRequest extends IndexAccess {
  readonly tenant: string;
  readonly window: Window;
  readonly groupFilter: GroupFilter;
  /** The statistics must not count the streams that a label policy or a shard excludes. */
  readonly wants?: Select["wants"] | undefined;
}

const CONCURRENT_GROUPS = 256;
/** The group number of a chunk that has not been found in a segment. */
const NOT_LOCATED = -1;

export class ChunkPruner {
  readonly #segments: ChunkIndex;
  readonly #locations = new WeakMap<Selection, ChunkLocations>();

  constructor(segments: ChunkIndex) {
    this.#segments = segments;
  }

  /** Returns the chunks in the window that may match. A stream may occur more than once. */
  async prune(selections: readonly Selection[], request: PruneRequest): Promise<IndexedSeries[]> {
    const tables = selections.map((selection) => this.#getLocations(selection));
    await this.#locate(tables, request);
    const ruledOut = await this.#ruleOutGroups(tables, request);
    return tables.flatMap((table) => table.listChunks(ruledOut, request));
  }

  #getLocations(selection: Selection): ChunkLocations {
    let locations = this.#locations.get(selection);
    if (locations === undefined || locations.hasLostGroups()) {
      locations = new ChunkLocations(selection);
      this.#locations.set(selection, locations);
    }
    return locations;
  }

  /** Looks up the chunks in the window that earlier searches have not found. */
  async #locate(tables: readonly ChunkLocations[], request: PruneRequest): Promise<void> {
    const missing = tables.flatMap((table) => table.listMissing(request));
    if (missing.length === 0) return;
    const found = await this.#segments.locate(missing, request);
    missing.forEach(({ table, position }, index) => {
      const chunk = found[index];
      if (chunk !== undefined) table.setLocation(position, chunk);
    });
  }

  async #ruleOutGroups(tables: readonly ChunkLocations[], { window, groupFilter }: PruneRequest) {
    const testGroup = groupFilter(new Set(tables.flatMap((table) => [...table.labelNames])));
    const groups = new Set(tables.flatMap((table) => table.listGroups(window)));
    const ruledOut = new Set<RowGroup>();
    await mapConcurrent([...groups], CONCURRENT_GROUPS, async (group) => {
      const verdict = await testGroup(group);
      if (verdict === "none") ruledOut.add(group);
      // A merge may have replaced the segment, so the next search must locate its chunks again.
      if (verdict === "unreadable") for (const table of tables) table.forget(group);
    });
    return ruledOut;
  }
}

interface MissingChunk extends ChunkKey {
  readonly table: ChunkLocations;
  readonly position: number;
}

/** The chunks of one selection, as parallel arrays. A chunk's index in them is its position. */
class ChunkLocations {
  readonly labelNames = new Set<string>();
  readonly #streams: StreamId[] = [];
  readonly #refs: ChunkRef[] = [];
  readonly #fromMs: number[] = [];
  readonly #throughMs: number[] = [];
  /** The number of blocks in each located chunk, for the statistics. */
  readonly #blocks: Int32Array;
  /** Indexes into `#groups`. */
  readonly #groupNumbers: Int32Array;
  /** The references are weak, so that a segment which leaves the cache is freed. */
  readonly #groups: (WeakRef<RowGroup> | undefined)[] = [];
  readonly #numberByGroup = new WeakMap<RowGroup, number>();
  /** These totals let a search skip the loops over the chunks if its window overlaps them all. */
  #latestFromMs = -Infinity;
  #earliestThroughMs = Infinity;
  #locatedChunks = 0;
  #locatedBlocks = 0;

  constructor(selection: Selection) {
    for (const { stream, chunks } of selection) {
      for (const label of stream.labels) this.labelNames.add(label[0]);
      for (const ref of chunks) {
        this.#streams.push(stream);
        this.#refs.push(ref);
        this.#fromMs.push(ref.fromMs);
        this.#throughMs.push(ref.throughMs);
        this.#latestFromMs = Math.max(this.#latestFromMs, ref.fromMs);
        this.#earliestThroughMs = Math.min(this.#earliestThroughMs, ref.throughMs);
      }
    }
    this.#blocks = new Int32Array(this.#refs.length);
    this.#groupNumbers = new Int32Array(this.#refs.length).fill(NOT_LOCATED);
  }

  /** Whether a row group was forgotten or garbage collected. */
  hasLostGroups(): boolean {
    return this.#groups.some((group) => group?.deref() === undefined);
  }

  forget(group: RowGroup): void {
    const number = this.#numberByGroup.get(group);
    if (number !== undefined) this.#groups[number] = undefined;
  }

  listMissing({ tenant, window }: PruneRequest): MissingChunk[] {
    const missing: MissingChunk[] = [];
    if (this.#isFullyLocated) return missing;
    for (let position = 0; position < this.#refs.length; position++) {
      if (this.#groupNumbers[position] !== NOT_LOCATED || !this.#overlaps(position, window))
        continue;
      const { fingerprint } = this.#streams[position]!;
      missing.push({ tenant, fingerprint, ref: this.#refs[position]!, table: this, position });
    }
    return missing;
  }

  setLocation(position: number, { group, blocks }: IndexedChunk): void {
    // Concurrent searches may locate the same chunk.
    if (this.#groupNumbers[position] !== NOT_LOCATED) return;
    this.#locatedChunks++;
    this.#locatedBlocks += blocks;
    let number = this.#numberByGroup.get(group);
    if (number === undefined) {
      number = this.#groups.push(new WeakRef(group)) - 1;
      this.#numberByGroup.set(group, number);
    }
    this.#groupNumbers[position] = number;
    this.#blocks[position] = blocks;
  }

  /** Returns the row groups of the chunks in the window. */
  listGroups(window: Window): RowGroup[] {
    if (this.#overlapsAll(window)) return this.#groups.flatMap((group) => group?.deref() ?? []);
    const isUsed = new Uint8Array(this.#groups.length);
    for (let position = 0; position < this.#refs.length; position++) {
      const number = this.#groupNumbers[position]!;
      if (number !== NOT_LOCATED && this.#overlaps(position, window)) isUsed[number] = 1;
    }
    const used = this.#groups.filter((_, number) => isUsed[number] === 1);
    return used.flatMap((group) => group?.deref() ?? []);
  }

  /** Returns a series for each remaining chunk in the window, and counts the other chunks. */
  listChunks(ruledOut: ReadonlySet<RowGroup | undefined>, { window, wants, stats }: PruneRequest) {
    const series: IndexedSeries[] = [];
    const isRuledOut = this.#groups.map((group) => ruledOut.has(group?.deref()));
    const isAllRuledOut = this.#isFullyLocated && !isRuledOut.includes(false);
    if (isAllRuledOut && wants === undefined && this.#overlapsAll(window)) {
      stats.chunksRef += this.#locatedChunks;
      stats.blocksSkipped += this.#locatedBlocks;
      return series;
    }
    for (let position = 0; position < this.#refs.length; position++) {
      if (!this.#overlaps(position, window)) continue;
      if (wants !== undefined && !wants(this.#streams[position]!)) continue;
      const number = this.#groupNumbers[position]!;
      if (number !== NOT_LOCATED && isRuledOut[number]) {
        stats.chunksRef++;
        stats.blocksSkipped += this.#blocks[position]!;
      } else {
        series.push({ stream: this.#streams[position]!, chunks: [this.#refs[position]!] });
      }
    }
    return series;
  }

  get #isFullyLocated(): boolean {
    return this.#locatedChunks === this.#refs.length;
  }

  #overlapsAll({ fromMs, throughMs }: Window): boolean {
    return fromMs <= this.#earliestThroughMs && throughMs > this.#latestFromMs;
  }

  #overlaps(position: number, { fromMs, throughMs }: Window): boolean {
    return fromMs <= this.#throughMs[position]! && throughMs > this.#fromMs[position]!;
  }
}

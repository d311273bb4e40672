/**
 * Lets a query skip in-memory chunks that cannot match its filters, so that a search for an ID
 * opens only the chunks that may contain it.
 *
 * The ingester's index consists of segments, each a group of rows from many chunks. `search`
 * applies the filters once to each segment. `rulesOut` then checks whether any match falls into the
 * row ranges (runs) of a given chunk.
 */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { RowGroup, RowSet } from "../../ports/chunk-index.ts";
import type { GroupFilter, Select } from "../../ports/log-source.ts";
import { countRows } from "../../storage/segment/row-set.ts";
import type { Run } from "./chunk-coverage.ts";
import type { MemChunk, Stream } from "./stream.ts";

/** The rows that may match one query, in the segments that have been searched so far. */
export class SegmentMatches {
  readonly #searchGroup: ReturnType<GroupFilter>;
  readonly #firstMs: number;
  readonly #lastMs: number;
  readonly #rowsByGroup = new Map<RowGroup, RowSet>();

  constructor(searchGroup: ReturnType<GroupFilter>, select: Select) {
    this.#searchGroup = searchGroup;
    this.#firstMs = nsToMsCeil(select.from);
    this.#lastMs = nsToMsCeil(select.through - 1n);
  }

  get hasSearched(): boolean {
    return this.#rowsByGroup.size > 0;
  }

  /** Searches the segments in which the streams have rows in the query's range, each only once. */
  async search(streams: readonly Stream[], pacer: Pacer): Promise<void> {
    for (const group of this.#findNewGroups(streams)) {
      const rows = await this.#searchGroup(group);
      this.#rowsByGroup.set(group, rows === "unreadable" ? "all" : rows);
      await pacer.step();
    }
  }

  /**
   * Whether the query can skip the chunk: all its rows in range were searched, and none matched.
   */
  rulesOut({ coverage, storedAs }: MemChunk): boolean {
    // Listing a flushed chunk keeps the query from fetching its copy in the store.
    if (coverage === undefined || coverage.runs.length === 0 || storedAs !== undefined)
      return false;
    if (coverage.tailStartMs <= this.#lastMs) return false;
    for (const run of coverage.runs) {
      const rows = this.#rowsByGroup.get(run.group) ?? "all";
      if (countRows(rows, run.firstRow, run.firstRow + run.rows) > 0 && this.#isInRange(run))
        return false;
    }
    return true;
  }

  #findNewGroups(streams: readonly Stream[]): Set<RowGroup> {
    const groups = new Set<RowGroup>();
    for (const { chunks } of streams) {
      for (const { coverage } of chunks) {
        for (const run of coverage?.runs ?? []) {
          const isKnown = groups.has(run.group) || this.#rowsByGroup.has(run.group);
          if (!isKnown && this.#isInRange(run)) groups.add(run.group);
        }
      }
    }
    return groups;
  }

  #isInRange({ firstMs, lastMs }: Run): boolean {
    return firstMs <= this.#lastMs && lastMs >= this.#firstMs;
  }
}

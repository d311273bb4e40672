/**
 * Speeds up queries over very many small streams. Normally a query gets a snapshot of every
 * chunk, which costs more than counting the chunk's few lines. Here it gets a span that knows only
 * the chunk's row ranges (runs) in the in-memory index, and finds the text when it is asked for.
 * Only a chunk's unindexed newest entries (its tail) still need a snapshot.
 *
 * If the query needs the text of a chunk that has changed in the meantime, it fails and is retried
 * with snapshots.
 */
import { ReaderLost } from "../../model/errors.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { MemoryIndex, MemorySpan, MsBounds, Select } from "../../ports/log-source.ts";
import type { Run } from "./chunk-coverage.ts";
import { ChunkSpan } from "./chunk-span.ts";
import type { MemChunk, Stream } from "./stream.ts";

export class IngesterRunListing {
  readonly #maxChunkRows: number;
  readonly #select: Select;
  readonly #codecs: Codecs;
  readonly #firstMs: number;
  readonly #lastMs: number;

  constructor(select: Select, maxChunkRows: number, codecs: Codecs) {
    this.#maxChunkRows = maxChunkRows;
    this.#select = select;
    this.#codecs = codecs;
    this.#firstMs = nsToMsCeil(select.from);
    this.#lastMs = nsToMsCeil(select.through - 1n);
  }

  /**
   * Returns for each stream the chunk to pass to `listSpans`, if any. Only the newest qualifies, so
   * that the listed runs cannot overlap. The loops are short and separate so that the
   * processor can wait for many cache misses at once.
   */
  chooseChunks(streams: readonly Stream[]): (MemChunk | undefined)[] {
    const newestChunks = streams.map(({ chunks }) => chunks[chunks.length - 1]);
    const runLists = newestChunks.map((chunk) => chunk?.coverage?.runs);
    const lastRuns = runLists.map((runs) => runs?.[runs.length - 1]);
    const rowCounts = lastRuns.map((run) => (run ? run.firstPosition + run.rows : 0));
    return newestChunks.map((chunk, index) => {
      const rows = rowCounts[index]!;
      // Only a snapshot keeps the query from fetching a flushed chunk's copy in the store.
      const qualifies = rows > 0 && rows <= this.#maxChunkRows && chunk!.storedAs === undefined;
      return qualifies ? chunk : undefined;
    });
  }

  /** Returns the spans of a chosen chunk's runs and tail, unless both are out of range. */
  listSpans(chunk: MemChunk): MemorySpan[] | undefined {
    const coverage = chunk.coverage!;
    const { tailStartMs } = coverage;
    const runs = this.#keepInRange(coverage.runs);
    const tail = tailStartMs > this.#lastMs ? undefined : this.#selectTail(chunk);
    if (runs.length === 0) return tail && [tail];
    const span = new RunSpan(this, chunk, runs);
    return tail === undefined ? [span] : [span, tail];
  }

  /** Returns a snapshot of some rows of a listed span. Throws ReaderLost if the chunk changed. */
  selectRows(span: RunSpan, selection: RunSelection, bounds?: MsBounds): MemorySpan {
    const { chunk, version, runs, minTime, maxTime } = span;
    if (chunk.coverage!.version !== version)
      throw new ReaderLost("an in-memory chunk has changed during the query");
    // This range leaves out the tail.
    const select = { ...this.#select, from: minTime, through: maxTime + 1n };
    return ChunkSpan.create(chunk, select, this.#codecs)!.select(selection, bounds, runs);
  }

  /** Allocates nothing if all runs are within the query's range. */
  #keepInRange(runs: readonly Run[]): readonly Run[] {
    if (runs[0]!.lastMs >= this.#firstMs && runs.at(-1)!.firstMs <= this.#lastMs) return runs;
    return runs.filter((run) => run.lastMs >= this.#firstMs && run.firstMs <= this.#lastMs);
  }

  #selectTail(chunk: MemChunk): MemorySpan | undefined {
    return ChunkSpan.create(chunk, this.#select, this.#codecs)?.select([]);
  }
}

type RunSelection = Parameters<MemoryIndex["select"]>[0];

/**
 * The indexed rows of one chunk. A query may create 100,000, so all but four members are computed,
 * and `declare` avoids field initializers.
 */
class RunSpan implements MemorySpan, MemoryIndex {
  declare readonly directListing: IngesterRunListing;
  declare readonly chunk: MemChunk;
  declare readonly version: number;
  declare readonly runs: readonly Run[];

  constructor(listing: IngesterRunListing, chunk: MemChunk, runs: readonly Run[]) {
    this.chunk = chunk;
    this.version = chunk.coverage!.version;
    this.directListing = listing;
    this.runs = runs;
  }

  get kind(): "memory" {
    return "memory";
  }

  get minTime(): bigint {
    return this.runs[0]!.minTime;
  }

  get maxTime(): bigint {
    return this.runs.at(-1)!.maxTime;
  }

  get bytes(): number {
    return 0;
  }

  get lineBytes(): number {
    let bytes = 0;
    for (const { rows, group } of this.runs) bytes += (rows * group.lineBytes) / group.rows;
    return Math.ceil(bytes);
  }

  get isFilling(): boolean {
    return true;
  }

  get indexed(): MemoryIndex {
    return this;
  }

  get hasTail(): boolean {
    return false;
  }

  select(selection: RunSelection, bounds?: MsBounds): MemorySpan {
    return this.directListing.selectRows(this, selection, bounds);
  }

  async open() {
    return await selectAll(this).open();
  }
}

function selectAll(span: RunSpan): MemorySpan {
  return span.select(span.runs.map(({ rows }) => Array.from({ length: rows }, (_, row) => row)));
}

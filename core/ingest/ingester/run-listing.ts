/**
 * Speeds up metric queries over very many small streams. Normally a query gets a snapshot (a span)
 * of every chunk, which costs more than counting the chunk's few lines. Here it instead gets one
 * flat list of the row ranges (runs) that those chunks have in the in-memory index. Only a chunk's
 * unindexed newest entries (its tail) still need a span.
 *
 * If the query later needs the text of a chunk that has changed in the meantime, it fails and is
 * retried with spans.
 */
import { ReaderLost } from "../../model/errors.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { MemorySpan, RunListing, RunReceiver, Select } from "../../ports/log-source.ts";
import { ChunkCoverage, clipRun, type Run } from "./chunk-coverage.ts";
import { ChunkSpan } from "./chunk-span.ts";
import type { MemChunk, Stream } from "./stream.ts";

export class IngesterRunListing implements RunListing {
  readonly runs: Run[] = [];
  streamCount = 0;
  readonly #receiver: RunReceiver;
  readonly #select: Select;
  readonly #codecs: Codecs;
  readonly #firstMs: number;
  readonly #lastMs: number;
  readonly #listedVersion = ChunkCoverage.latestVersion;

  /** Returns undefined if the query takes no direct runs from so many selected streams. */
  static open(select: Select, streams: number, codecs: Codecs): IngesterRunListing | undefined {
    const receiver = select.runReceiver;
    if (!select.allowsPushdown || !receiver || streams < receiver.minStreams) return undefined;
    const listing = new IngesterRunListing(receiver, select, codecs);
    return receiver.attach(listing) ? listing : undefined;
  }

  private constructor(receiver: RunReceiver, select: Select, codecs: Codecs) {
    this.#receiver = receiver;
    this.#select = select;
    this.#codecs = codecs;
    this.#firstMs = nsToMsCeil(select.from);
    this.#lastMs = nsToMsCeil(select.through - 1n);
  }

  /**
   * Returns for each stream the chunk to pass to `add`, if any. Only the newest qualifies, so that
   * the listed runs cannot overlap each other. The loops are short and separate so that the
   * processor can wait for many cache misses at once.
   */
  chooseChunks(streams: readonly Stream[]): (MemChunk | undefined)[] {
    const { maxChunkRows, accepts } = this.#receiver;
    const newestChunks = streams.map(({ chunks }) => chunks[chunks.length - 1]);
    const runLists = newestChunks.map((chunk) => chunk?.coverage?.runs);
    const rowCounts = runLists.map(countIndexedRows);
    return newestChunks.map((chunk, index) => {
      const rows = rowCounts[index]!;
      // Only a span keeps the query from fetching a flushed chunk's copy in the store.
      const qualifies = rows > 0 && rows <= maxChunkRows && chunk!.storedAs === undefined;
      return qualifies && accepts(streams[index]!) ? chunk : undefined;
    });
  }

  /** Lists a chosen chunk's runs in the query's range. Returns a span of its tail, if needed. */
  add(chunk: MemChunk): MemorySpan | undefined {
    const { runs, tailStartMs } = chunk.coverage!;
    const earlierRuns = this.runs.length;
    for (let index = 0; index < runs.length; index++) {
      const run = clipRun(runs[index]!, this.#firstMs, this.#lastMs);
      if (run !== undefined) this.runs.push(run);
    }
    const tail = tailStartMs > this.#lastMs ? undefined : this.#selectTail(chunk);
    if (this.runs.length === earlierRuns) return tail;
    this.streamCount++;
    // The caller counts the chunks that have a span.
    const { stats } = this.#select;
    if (stats !== undefined && tail === undefined) stats.ingesterChunks++;
    return tail;
  }

  /**
   * Returns a span for reading some rows of a listed run. Throws ReaderLost if the chunk changed.
   */
  selectRows(run: Run, rows: readonly number[]): MemorySpan {
    const { coverage, stream, minTime, maxTime } = run;
    if (coverage.version > this.#listedVersion)
      throw new ReaderLost("an in-memory chunk has changed during the query");
    const { chunks } = stream as Stream;
    const chunk = chunks.find((candidate) => candidate.coverage === coverage)!;
    // This range leaves out the tail.
    const select = { ...this.#select, from: minTime, through: maxTime + 1n };
    return ChunkSpan.create(chunk, select, this.#codecs)!.select([rows], [run]);
  }

  #selectTail(chunk: MemChunk): MemorySpan | undefined {
    return ChunkSpan.create(chunk, this.#select, this.#codecs)?.select([]);
  }
}

function countIndexedRows(runs: readonly Run[] | undefined): number {
  if (runs === undefined || runs.length === 0) return 0;
  const { firstPosition, rows } = runs[runs.length - 1]!;
  return firstPosition + rows;
}

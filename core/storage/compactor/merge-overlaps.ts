/**
 * Removes the copies of lines that overlapping chunks of a stream have, in tables of any age. Such
 * chunks come from replicas that cut at different times or missed lines, and from WAL replays.
 *
 * overlap-plan.ts chooses the chunks that stay. Each other chunk is compared with them, line by
 * line. If it shares no line, it stays too. Otherwise it leaves the index, and the lines that only
 * it has go into new chunks. Nothing has to wait for ingesters: a copy that arrives later is handled
 * by the next pass.
 */

import { forEachConcurrent } from "../../lib/concurrency/for-each-concurrent.ts";
import { once } from "../../lib/concurrency/once.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { msToNs } from "../../model/time.ts";
import { openObject } from "../chunk/object.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import type { StoredSeries } from "../tsdb/series-cursor.ts";
import { type Absorbed, absorbChunk, type OpenedChunk } from "./absorb-chunk.ts";
import { ChunkReplacement } from "./chunk-replacement.ts";
import { type JobOutcome, runIndexJob, type TenantIndex } from "./index-jobs.ts";
import { OVERLAPS_PREFIX } from "./keys.ts";
import { BlockReader, UncoveredLines } from "./line-coverage.ts";
import { type ChunkMergeOptions, type ChunkMergeReport, decodedBytes } from "./merge-chunks.ts";
import type { MergedChunk } from "./merge-entries.ts";
import {
  crossesTables,
  findNeighbours,
  isDecisiveFor,
  mayBeCopyOf,
  type OverlapPlan,
  planOverlaps,
} from "./overlap-plan.ts";
import { createTaskMemory, limitToShare, reserveForTask } from "./task-memory.ts";

const CONCURRENT_STREAMS = 16;
const MAX_STREAMS_BYTES = 64 << 20;
const STREAMS_MEMORY_SHARE = 1 / 4;
/** With more neighbours, a chunk is compared with one at a time, and none of them is rewritten. */
const MAX_OPEN_NEIGHBOURS = 4;
/** A chunk of the usual target size, with one decoded block. */
const MAX_OPENED_BYTES = 2 << 20;

/** Merges the overlapping chunks of all tables, newest first. */
export async function mergeOverlaps(options: ChunkMergeOptions): Promise<ChunkMergeReport> {
  const report = { chunksBefore: 0, chunksAfter: 0, duplicates: 0 };
  const job = {
    verb: "deduplicate",
    recordPrefix: OVERLAPS_PREFIX,
    afterMs: undefined,
    visit: (index: TenantIndex) => mergeInIndex(index, options, report),
  };
  const failures = await runIndexJob(job, options);
  return { ...report, failures };
}

/** What the streams of one index file share. */
interface IndexRun {
  readonly index: TenantIndex;
  readonly options: ChunkMergeOptions;
  readonly replacement: ChunkReplacement;
  readonly pacer: Pacer;
  /** The comparisons that changed nothing, in earlier passes and in this one. */
  readonly comparedBefore: ReadonlySet<number>;
  readonly compared: Set<number>;
  readonly counts: { read: number; created: number; duplicates: number };
  isInterrupted: boolean;
}

async function mergeInIndex(
  index: TenantIndex,
  options: ChunkMergeOptions,
  report: Omit<ChunkMergeReport, "failures">,
): Promise<JobOutcome> {
  const { clock, signal, schema, dryRun, onChunksMerged } = options;
  const run: IndexRun = {
    index,
    options,
    replacement: new ChunkReplacement(index, options),
    pacer: new Pacer(clock, signal, "background"),
    comparedBefore: new Set(index.notes),
    compared: new Set(),
    counts: { read: 0, created: 0, duplicates: 0 },
    isInterrupted: false,
  };
  async function* planStreams() {
    for (const cursor of index.reader.walk()) {
      if (run.isInterrupted) return;
      const chunks = cursor.chunks();
      const plan = planOverlaps(chunks, index.table, schema);
      if (plan !== undefined)
        yield { series: { ...cursor.read(), chunks }, plan, bytes: estimateMemoryBytes(chunks) };
      await run.pacer.step();
    }
  }
  await forEachConcurrent(
    planStreams(),
    ({ series, plan, bytes }) =>
      createTaskMemory(options).use(async (memory) => {
        const reserve = once(() => reserveForTask(memory, bytes, "overlapping chunks", options));
        await new StreamMerger(series, run, reserve).run(plan);
        onChunksMerged?.(index.table.name, run.replacement.originalCount);
      }),
    {
      concurrency: CONCURRENT_STREAMS,
      maxBytes: limitToShare(MAX_STREAMS_BYTES, STREAMS_MEMORY_SHARE, options),
      sizeOf: ({ bytes }) => bytes,
      signal,
    },
  );
  const key = await run.replacement.commit();
  report.chunksBefore += dryRun ? run.counts.read : run.replacement.originalCount;
  if (run.counts.duplicates > 0)
    options.meter.count("lokits_compactor_duplicate_lines_total", run.counts.duplicates);
  report.chunksAfter += run.counts.created;
  report.duplicates += run.counts.duplicates;
  if (!run.isInterrupted) return { key, notes: [...run.compared] };
  return { key: undefined, notes: [...new Set([...index.notes, ...run.compared])] };
}

/** A step holds a chunk and its neighbours, and at worst a new copy of each. */
function estimateMemoryBytes(refs: readonly ChunkRef[]): number {
  const sizes = refs.map((ref) => Math.min(decodedBytes(ref), MAX_OPENED_BYTES));
  const largest = sizes.sort((a, b) => b - a).slice(0, 1 + MAX_OPEN_NEIGHBOURS);
  return 2 * largest.reduce((sum, size) => sum + size, 0);
}

/** Visits the surplus chunks of one stream in time order. */
class StreamMerger {
  readonly #series: StoredSeries;
  readonly #run: IndexRun;
  readonly #reserve: () => Promise<void>;
  /** The chunks that stay, and that the remaining surplus ones may overlap. */
  #kept: ChunkRef[] = [];
  /** New chunks, which are uploaded only when no later step can replace them. */
  readonly #created = new Map<ChunkRef, MergedChunk>();
  readonly #opened = new Map<ChunkRef, Promise<OpenedChunk | undefined>>();
  readonly #isStored = new Map<ChunkRef, Promise<boolean>>();

  constructor(series: StoredSeries, run: IndexRun, reserve: () => Promise<void>) {
    this.#series = series;
    this.#run = run;
    this.#reserve = reserve;
  }

  async run({ kept, surplus }: OverlapPlan): Promise<void> {
    const upcoming = kept.toSorted((a, b) => b.fromMs - a.fromMs);
    for (const ref of surplus) {
      if (this.#run.isInterrupted) break;
      await this.#releaseBefore(ref.fromMs);
      while (upcoming.length > 0 && upcoming.at(-1)!.fromMs <= ref.throughMs)
        this.#kept.push(upcoming.pop()!);
      if (!(await this.#tryRemove(ref))) this.#kept.push(ref);
      await this.#run.pacer.step();
    }
    await this.#releaseBefore(Infinity);
  }

  /** Returns whether the chunk has left the index. */
  async #tryRemove(ref: ChunkRef): Promise<boolean> {
    const { index, options, comparedBefore, compared, counts } = this.#run;
    const { clock, untilMs = Infinity, dryRun } = options;
    const neighbours = findNeighbours(ref, this.#kept);
    const likelyCopies = neighbours.filter((other) => mayBeCopyOf(ref, other, index.table));
    if (likelyCopies.length === 0) return false;
    const comparison = likelyCopies.reduce(
      (hash, { checksum }) => (hash + checksum) >>> 0,
      Math.imul(ref.checksum, 0x9e3779b1),
    );
    if (!comparedBefore.has(comparison)) {
      // The first comparison ignores the deadline, so that every pass makes progress.
      if (index.space.isExhausted || (counts.read > 0 && clock.ticksMs() >= untilMs)) {
        this.#run.isInterrupted = true;
        return false;
      }
      counts.read++;
      if (dryRun) return true;
      await this.#reserve();
      const absorbed = await this.#compare(ref, neighbours).catch((error) =>
        this.#skip(ref, error),
      );
      if (absorbed !== undefined) return await this.#replace(ref, absorbed);
    }
    compared.add(comparison);
    return false;
  }

  /** Returns undefined if the chunk should stay. */
  async #compare(ref: ChunkRef, neighbourRefs: readonly ChunkRef[]) {
    const { index, options, pacer } = this.#run;
    const { table } = index;
    const areFew = neighbourRefs.length <= MAX_OPEN_NEIGHBOURS;
    const [chunk] = await Promise.all(
      [ref, ...(areFew ? neighbourRefs : [])].map((wanted) => this.#open(wanted)),
    );
    if (chunk === undefined) return undefined;
    const lines = new UncoveredLines(chunk.reader, pacer);
    const neighbours: OpenedChunk[] = [];
    let hasCopies = false;
    const isDecisive = (other: ChunkRef) => isDecisiveFor(ref, other, table);
    for (const other of neighbourRefs.toSorted((a, b) => +isDecisive(b) - +isDecisive(a))) {
      const neighbour = await this.#open(other);
      if (!areFew) this.#opened.delete(other);
      if (neighbour === undefined || !(await this.#checkStored(other))) continue;
      await lines.subtract(neighbour.reader);
      if (isDecisive(other)) hasCopies = lines.rows < chunk.reader.rows;
      if (areFew) neighbours.push(neighbour);
      if (lines.isEmpty) break;
    }
    if (!hasCopies) return undefined;
    const duplicates = chunk.reader.rows - lines.rows;
    const absorbed = await absorbChunk(
      {
        chunk,
        lines,
        neighbours,
        mayExtend: (neighbour) => !crossesTables(neighbour.ref, table),
        window: { from: msToNs(table.fromMs), through: msToNs(table.throughMs + 1) },
      },
      { ...options.chunkMerge, codecs: options.codecs, pacer },
    );
    // Only the last table of a chunk counts its duplicates.
    return { ...absorbed, duplicates: ref.throughMs > table.throughMs ? 0 : duplicates };
  }

  async #replace(
    ref: ChunkRef,
    { extended, created, duplicates }: Absorbed & { readonly duplicates: number },
  ): Promise<boolean> {
    const { index, replacement, counts } = this.#run;
    if (!index.space.take(created.map(({ object }) => object))) {
      this.#run.isInterrupted = true;
      return false;
    }
    const replaced = [ref, ...extended.map((neighbour) => neighbour.ref)];
    const originals = replaced.filter((other) => !this.#created.delete(other));
    await replacement.replace(this.#series, originals, []);
    this.#kept = this.#kept.filter((other) => !replaced.includes(other));
    for (const other of replaced) this.#opened.delete(other);
    for (const chunk of created) {
      this.#created.set(chunk.ref, chunk);
      this.#kept.push(chunk.ref);
    }
    counts.duplicates += duplicates;
    return true;
  }

  /** Forgets the chunks that end before a time, and hands the new ones among them over. */
  async #releaseBefore(ms: number): Promise<void> {
    this.#kept = this.#kept.filter(({ throughMs }) => throughMs >= ms);
    for (const ref of this.#opened.keys())
      if (ref.throughMs < ms || this.#opened.size > MAX_OPEN_NEIGHBOURS) this.#opened.delete(ref);
    for (const [ref, chunk] of this.#created) {
      const isCrowded = this.#created.size > MAX_OPEN_NEIGHBOURS;
      if (ref.throughMs >= ms && !isCrowded) continue;
      this.#created.delete(ref);
      // It cannot be read until its upload, so the next pass does any further comparing.
      this.#kept = this.#kept.filter((other) => other !== ref);
      this.#run.counts.created++;
      await this.#run.replacement.replace(this.#series, [], [chunk]);
    }
  }

  /** Returns undefined if the chunk is missing or damaged. */
  #open(ref: ChunkRef): Promise<OpenedChunk | undefined> {
    const { chunks, codecs, signal } = this.#run.options;
    const download = async () => {
      const created = this.#created.get(ref);
      const object = created
        ? openObject(created.object)
        : await chunks.get(this.#locate(ref), signal);
      if (object === undefined) throw new Corrupt("no such object");
      if (!labelsEqual(object.labels, this.#series.labels))
        throw new Corrupt("its labels differ from those in the index");
      return { ref, object, reader: new BlockReader(object.chunk, codecs) };
    };
    return this.#opened.getOrInsertComputed(ref, () =>
      download().catch((error) => this.#skip(ref, error)),
    );
  }

  /** A shared cache may still have a chunk that the store has lost. */
  #checkStored(ref: ChunkRef): Promise<boolean> {
    const { chunks } = this.#run.options;
    return this.#isStored.getOrInsertComputed(
      ref,
      async () =>
        this.#created.has(ref) || (await chunks.detectSchema(this.#locate(ref))) !== undefined,
    );
  }

  #skip(ref: ChunkRef, error: unknown): undefined {
    if (!(error instanceof Corrupt || isObjectRefused(error))) throw error;
    const { chunks, logger } = this.#run.options;
    logger.log("warn", "chunk is not deduplicated", {
      key: chunks.formatKey(this.#locate(ref)),
      err: error.message,
    });
    return undefined;
  }

  #locate(ref: ChunkRef) {
    return { tenant: this.#run.index.tenant, fingerprint: this.#series.fingerprint, ref };
  }
}

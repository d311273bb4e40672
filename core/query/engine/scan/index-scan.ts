/**
 * Answers as much of a query as possible from index segments, before any chunk is fetched. A
 * segment stores searchable columns about log lines (rows) in row groups, and each chunk occupies
 * consecutive rows of one group. The input is a list of targets, each holding a chunk's index entry
 * and a span: the part of the chunk that must still be read.
 *
 * The scan first evaluates the query's predicates on each row group, which gives the rows that
 * possibly match and those that certainly match. It then runs each consumer (pipeline of the query)
 * over the columns of the possible rows. Each row is either dropped, aggregated from columns, or
 * left in its target's span for the text scan, which reads the chunk. If one consumer needs a row's
 * text, all consumers get that row from the text scan.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { countsBytes } from "../../../logql/syntax/ast.ts";
import type { StreamId } from "../../../model/block.ts";
import { Bug, Corrupt, StoreUnreachable, Unavailable } from "../../../model/errors.ts";
import type { Label } from "../../../model/labels.ts";
import { addTextReason } from "../../../model/stats.ts";
import { NS_PER_MS, nsToMsCeil } from "../../../model/time.ts";
import type {
  IndexedChunk,
  RowGroup,
  RowMatch,
  RowSet,
  Timestamps,
} from "../../../ports/chunk-index.ts";
import type { RowSelection, Span } from "../../../ports/log-source.ts";
import { deriveStoredSpan, storedChunks } from "../../../ports/log-source.ts";
import {
  countRows,
  hasRow,
  intersect,
  listRows,
  newBitmap,
  union,
} from "../../../storage/segment/row-set.ts";
import { ColumnAggregator } from "../operators/columns/aggregate.ts";
import {
  type BatchResult,
  type ColumnBatch,
  ColumnPipeline,
} from "../operators/columns/column-pipeline.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { Consumer } from "../plan/physical.ts";
import { and, countSearches, type Predicate, TRUE } from "../plan/predicate.ts";
import type { ScanContext } from "../runtime/context.ts";
import { matchRows } from "./match-rows.ts";
import type { ScanBounds, ScanTarget } from "./scan-order.ts";

type IndexedTarget = ScanTarget & { readonly chunk: IndexedChunk };

/**
 * Chunks that are searched together, because they share a row group and the same label predicates
 * apply to their streams.
 */
interface SearchUnit {
  readonly group: RowGroup;
  /** One element per consumer. */
  readonly labelPredicates: readonly Predicate[];
  readonly targets: IndexedTarget[];
}

/** The chunks and rows of a search unit that may satisfy its predicates. */
interface Candidates extends Pick<SearchUnit, "group" | "targets"> {
  /** One element per consumer. */
  readonly matches: readonly RowMatch[];
  readonly possible: RowSet;
  readonly count: number;
}

/**
 * Row groups are read concurrently so that their requests can be coalesced. These limits bound the
 * memory used.
 */
const MAX_SEARCH_GROUPS = 256;
const CONCURRENT_SEARCHES = 2048;
const MAX_BATCH_ROWS = 1 << 19;
/**
 * Each consumer stores a result per row, so batches shrink when there are more consumers than this.
 */
const CONSUMERS_PER_FULL_BATCH = 8;
const MAX_BATCH_GROUPS = 48;

/**
 * The fraction of a block's scan cost that goes to decompression, which selecting fewer rows does
 * not reduce.
 */
const DECOMPRESSION_FRACTION = 1 / 4;

/**
 * The reasons why a fully indexed row may still need its text, indexed by the mark constants below.
 */
const MARK_REASONS = [
  "",
  "a delete is pending",
  "chunks overlap",
  "a window ends within a millisecond",
] as const;
const PENDING_DELETE = 1;
const OVERLAP = 2;
const WINDOW_EDGE = 3;

/**
 * Whether an error means that the index cannot be read, so that the scan should read the chunks
 * instead.
 */
export function isIndexFailure(error: unknown): boolean {
  return (
    error instanceof Corrupt || error instanceof Unavailable || error instanceof StoreUnreachable
  );
}

/** Looks up the targets in the index, and sets `chunk` on each one that is indexed. */
export async function locateChunks(targets: readonly ScanTarget[], context: ScanContext) {
  for (let rest = targets; rest.length > 0; ) {
    const index = chunkIndex(rest[0]!);
    const usesIndex = (target: ScanTarget) => chunkIndex(target) === index;
    const sameIndexTargets = rest.filter(usesIndex);
    rest =
      sameIndexTargets.length === rest.length ? [] : rest.filter((target) => !usesIndex(target));
    const found = await index?.locate(
      storedChunks(sameIndexTargets.map(({ span }) => span!)),
      context,
    );
    found?.forEach((chunk, position) => {
      sameIndexTargets[position]!.chunk = chunk;
    });
  }
}

function chunkIndex({ span }: ScanTarget) {
  return span?.kind === "stored" ? span.chunk.index : undefined;
}

function hasDeletes(span: Span): boolean {
  return span.kind === "stored" && span.hasDeletes;
}

export class IndexScan {
  /** Set if the index cannot help this query at all: the reason why every line must be read. */
  readonly bypassReason: string | undefined;
  readonly #consumers: readonly Consumer[];
  readonly #context: ScanContext;
  readonly #pacer: Pacer;
  readonly #pipelines: readonly ColumnPipeline[];
  readonly #aggregators: readonly ColumnAggregator[];
  readonly #ambiguousMs: Float64Array;
  readonly #maxConcurrentGroups: number;
  readonly #needsLengths: readonly boolean[];

  /** Throws BadRequest for an invalid stage. */
  constructor(consumers: readonly Consumer[], leaves: readonly LeafRun[], context: ScanContext) {
    const metrics = consumers.filter((consumer) => consumer.kind === "metric");
    this.#consumers = consumers;
    this.#context = context;
    this.#pacer = new Pacer(context.clock, context.signal);
    this.#pipelines = consumers.map((consumer) => new ColumnPipeline(consumer, context));
    this.#aggregators = metrics.map((consumer) => new ColumnAggregator(consumer, leaves));
    this.#ambiguousMs = Float64Array.from(this.#aggregators.flatMap((it) => it.ambiguousMs)).sort();
    this.#needsLengths = metrics.map(({ aggregation }) => countsBytes(aggregation.op));
    const searches = consumers
      .flatMap((it) => [
        it.linePredicate,
        and(it.labelPredicates.map(({ predicate }) => predicate)),
      ])
      .reduce((sum, predicate) => sum + countSearches(predicate), 0);
    this.#maxConcurrentGroups = Math.min(
      MAX_SEARCH_GROUPS,
      Math.ceil(CONCURRENT_SEARCHES / searches),
    );
    this.bypassReason = this.#pipelines.find(({ fixedOutcome }, position) => {
      const { linePredicate, labelPredicates } = consumers[position]!;
      return fixedOutcome && linePredicate === TRUE && labelPredicates.length === 0;
    })?.fixedOutcome;
  }

  /**
   * Aggregates the rows that the index can answer, and narrows each target's span to the rows that
   * must still be read.
   */
  async run(targets: readonly ScanTarget[]): Promise<void> {
    const units = this.#groupIntoSearchUnits(targets);
    while (units.length > 0) {
      const searches = units.splice(0, this.#maxConcurrentGroups).map((unit) => this.#search(unit));
      const found = (await Promise.all(searches)).filter((candidates) => candidates !== undefined);
      while (found.length > 0) {
        let count = 0;
        for (let rows = 0; rows < MAX_BATCH_ROWS && count < found.length; count++)
          rows +=
            found[count]!.count * Math.ceil(this.#consumers.length / CONSUMERS_PER_FULL_BATCH);
        const evaluations = found
          .splice(0, Math.min(count, MAX_BATCH_GROUPS))
          .map((candidates) =>
            this.#evaluate(candidates).catch((error) => this.#fallBack(candidates.targets, error)),
          );
        // Apply the results in a fixed order, so that floating-point sums are deterministic.
        for (const commit of await Promise.all(evaluations)) {
          await this.#pacer.step();
          commit?.();
        }
      }
    }
  }

  /**
   * Groups the targets into search units. A label predicate does not apply to a stream that has the
   * label itself, so such streams get a separate variant of the predicates.
   */
  #groupIntoSearchUnits(targets: readonly ScanTarget[]): SearchUnit[] {
    const all = this.#consumers.map(({ labelPredicates }) => labelPredicates);
    const names = new Set(all.flat().flatMap((condition) => condition.names));
    const variants = new Map<
      string,
      { predicates: Predicate[]; units: Map<RowGroup, SearchUnit> }
    >();
    const isFiltered = (label: Label) => names.has(label[0]);
    const variantFor = (streamLabelNames: readonly string[]) => {
      const key = streamLabelNames.join();
      if (!variants.has(key)) {
        const valid = all.map((consumerPredicates) =>
          consumerPredicates.filter(
            (condition) => !condition.names.some((n) => streamLabelNames.includes(n)),
          ),
        );
        const predicates = valid.map((consumerPredicates) =>
          and(consumerPredicates.map((condition) => condition.predicate)),
        );
        variants.set(key, { predicates, units: new Map() });
      }
      return variants.get(key)!;
    };
    const defaultVariant = variantFor([]);
    let stream: StreamId | undefined;
    let variant = defaultVariant;
    for (const target of targets) {
      const group = target.chunk?.group;
      if (group === undefined || this.bypassReason !== undefined) {
        const missing =
          target.span!.kind === "stored" ? "no index segment covers them" : "they are not stored";
        addTextReason(this.#context.stats, this.bypassReason ?? missing);
        continue;
      }
      if (names.size > 0 && target.stream !== stream) {
        stream = target.stream;
        const { labels } = stream;
        variant = labels.some(isFiltered)
          ? variantFor(labels.filter(isFiltered).map(([name]) => name))
          : defaultVariant;
      }
      let unit = variant.units.get(group);
      if (unit === undefined) {
        unit = { group, labelPredicates: variant.predicates, targets: [] };
        variant.units.set(group, unit);
      }
      unit.targets.push(target as IndexedTarget);
    }
    return [...variants.values()].flatMap(({ units }) => [...units.values()]);
  }

  #fallBack(targets: readonly ScanTarget[], error: unknown): undefined {
    if (!isIndexFailure(error)) throw error;
    addTextReason(this.#context.stats, "their index segment cannot be read", targets.length);
  }

  async #search({
    group,
    labelPredicates,
    targets: all,
  }: SearchUnit): Promise<Candidates | undefined> {
    const context = this.#context;
    const matching = this.#consumers.map(async ({ linePredicate }, position) => {
      const [line, labels] = await Promise.all([
        matchRows(linePredicate, group, context),
        matchRows(labelPredicates[position]!, group, context),
      ]);
      const possible = intersect(line.possible, labels.possible);
      return { possible, certain: line.certain === line.possible ? possible : line.certain };
    });
    const matches = await Promise.all(matching).catch((error) => this.#fallBack(all, error));
    if (matches === undefined) return undefined;
    await this.#pacer.step();
    const possible = matches.map((match) => match.possible).reduce(union);
    let count = 0;
    const targets = all.filter((target) => {
      const { firstRow, rows } = target.chunk;
      const matchCount = countRows(possible, firstRow, firstRow + rows);
      if (matchCount === 0) this.#skip(target);
      count += matchCount;
      return matchCount > 0;
    });
    return count === 0 ? undefined : { group, targets, matches, possible, count };
  }

  /**
   * Reads and evaluates the columns, and returns a function that commits the result. A failed read
   * therefore changes nothing.
   */
  async #evaluate(candidates: Candidates): Promise<() => void> {
    const { group, targets, matches, possible } = candidates;
    const context = this.#context;
    const isMetricQuery = this.#aggregators.length > 0;
    const [timestamps, lengths] = await Promise.all([
      isMetricQuery ? group.timestamps(context) : undefined,
      this.#needsLengths.includes(true) ? group.lengths(context) : undefined,
    ]);
    await this.#pacer.step();
    const batch = selectRows(candidates, timestamps);
    const { rows } = batch;
    const marks = timestamps && (await this.#markRows(targets, batch, timestamps));
    const results = await Promise.all(this.#pipelines.map((pipeline) => pipeline.run(batch)));
    return () => {
      const textRows = new TextRows(batch);
      for (const [position, result] of results.entries())
        textRows.add(result, matches[position]!, marks);
      for (const [position, aggregator] of this.#aggregators.entries()) {
        const consumerRows = matches[position]!.possible;
        context.stats.postFilterLines += aggregator.add({
          ...results[position]!,
          rows,
          excluded:
            consumerRows === possible
              ? textRows.flags
              : textRows.flags.map((flag, index) =>
                  hasRow(consumerRows, rows[index]!) ? flag : 1,
                ),
          timestamps: timestamps!,
          lengths: this.#needsLengths[position] ? lengths : undefined,
        });
      }
      context.stats.indexedLines += rows.length;
      targets.forEach((target, position) => {
        const reason = textRows.reasons[position];
        if (reason === undefined) this.#skip(target);
        else this.#narrow(target, textRows.rowsOf(position), reason);
      });
    };
  }

  /**
   * Marks the rows that must not be aggregated from columns. Returns an index into MARK_REASONS for
   * each row of the batch, or undefined if none is marked.
   */
  async #markRows(
    targets: readonly IndexedTarget[],
    { rows, bounds }: ColumnBatch,
    timestamps: Timestamps,
  ): Promise<Uint8Array | undefined> {
    const { baseMs, offsets } = timestamps;
    const edges = this.#ambiguousMs;
    const isEdge = (ms: number) => edges[lowerBound(edges, ms, 0, edges.length)] === ms;
    let marks: Uint8Array | undefined;
    for (const [index, target] of targets.entries()) {
      if (edges.length === 0 && needsNoMarks(target)) continue;
      const { chunk, span, extent, overlaps = [] } = target;
      const { low: minTime, high: maxTime } = extent!;
      const markTimeRange = (
        value: number,
        fromMs: number,
        lastMs: number,
        shouldMark = (_ms: number) => true,
      ) => {
        const { first, end } = rowsBetween(chunk, timestamps, fromMs, lastMs);
        const stop = bounds[index + 1]!;
        let position = lowerBound(rows, first, bounds[index]!, stop);
        for (; position < stop && rows[position]! < end; position++)
          if (shouldMark(baseMs + offsets[rows[position]!]!))
            (marks ??= new Uint8Array(rows.length))[position] = value;
      };
      if (hasDeletes(span!) || overlaps === "many") {
        markTimeRange(hasDeletes(span!) ? PENDING_DELETE : OVERLAP, -Infinity, Infinity);
        continue;
      }
      if (minTime > chunk.minTime && (minTime - 1n) % NS_PER_MS !== 0n)
        markTimeRange(WINDOW_EDGE, -Infinity, nsToMsCeil(minTime));
      if (maxTime < chunk.maxTime && maxTime % NS_PER_MS !== 0n)
        markTimeRange(WINDOW_EDGE, nsToMsCeil(maxTime), Infinity);
      const lastMs = baseMs + offsets[chunk.firstRow + chunk.rows - 1]!;
      let edge = lowerBound(edges, baseMs + offsets[chunk.firstRow]!, 0, edges.length);
      const endEdge = lowerBound(edges, lastMs + 1, edge, edges.length);
      // Iterate over the rows or over the window edges, whichever are fewer.
      if (endEdge - edge > chunk.rows) markTimeRange(WINDOW_EDGE, -Infinity, Infinity, isEdge);
      else for (; edge < endEdge; edge++) markTimeRange(WINDOW_EDGE, edges[edge]!, edges[edge]!);
      // Duplicates share a timestamp. Both copies are marked, and the text scan keeps one.
      for (const other of overlaps) {
        const times = await other.chunk?.group.timestamps(this.#context);
        markTimeRange(OVERLAP, nsToMsCeil(other.low), nsToMsCeil(other.high), (ms) => {
          const same = times && rowsBetween(other.chunk!, times, ms, ms);
          return same === undefined || same.first < same.end;
        });
        await this.#pacer.step();
      }
    }
    return marks;
  }

  #skip(target: IndexedTarget): void {
    this.#context.stats.blocksSkipped += target.chunk.blocks;
    target.span = undefined;
  }

  /**
   * Restricts the target's span to `rows`, which are ascending row numbers within the row group.
   */
  #narrow(target: IndexedTarget, rows: readonly number[], reason: string): void {
    const { stats } = this.#context;
    const { firstRow, blockRows } = target.chunk;
    addTextReason(stats, reason);
    stats.indexedLines -= rows.length;
    let decodedRows = 0;
    for (let block = 0, end = firstRow, position = 0; block < blockRows.length; block++) {
      end += blockRows[block]!;
      const next = lowerBound(rows, end, position, rows.length);
      if (next === position) stats.blocksSkipped++;
      else decodedRows += blockRows[block]!;
      position = next;
    }
    // Use a compact bitmap, because the selections of all chunks are held in memory at the same
    // time.
    const selected = newBitmap(target.chunk.rows);
    for (const row of rows) selected[(row - firstRow) >> 5]! |= 1 << ((row - firstRow) & 31);
    const work = DECOMPRESSION_FRACTION * decodedRows + (1 - DECOMPRESSION_FRACTION) * rows.length;
    target.span = withSelection(target.span!, selected, blockRows, work / target.chunk.rows);
  }
}

/** The rows of a batch that are left to the text scan. */
class TextRows {
  /** `flags[i]` is 1 if the batch's row `i` needs its text. */
  readonly flags: Uint8Array;
  /** For each target, the reason why its first flagged row needs its text. */
  readonly reasons: (string | undefined)[] = [];
  readonly #batch: ColumnBatch;

  constructor(batch: ColumnBatch) {
    this.flags = new Uint8Array(batch.rows.length);
    this.#batch = batch;
  }

  /**
   * Flags the rows whose text one consumer needs. Flags accumulate over calls. `marks[i]` is the
   * index in MARK_REASONS for the batch's row `i`.
   */
  add(
    { tuples, outcomes }: BatchResult,
    { possible, certain }: RowMatch,
    marks?: Uint8Array,
  ): void {
    const isDecided =
      possible === certain && outcomes.every((outcome) => typeof outcome !== "string");
    if (isDecided && marks === undefined) return;
    const { rows, bounds } = this.#batch;
    for (let position = 0, target = 0; position < rows.length; position++) {
      const outcome = outcomes[tuples[position]!];
      if (outcome === undefined || !hasRow(possible, rows[position]!)) continue;
      let reason = typeof outcome === "string" ? outcome : MARK_REASONS[marks?.[position] ?? 0];
      if (!reason && !hasRow(certain, rows[position]!))
        reason = "the index cannot decide a line filter";
      if (!reason) continue;
      while (position >= bounds[target + 1]!) target++;
      this.flags[position] = 1;
      this.reasons[target] ??= reason;
    }
  }

  /** Returns the flagged row numbers of the target with this index. */
  rowsOf(target: number): number[] {
    const { rows, bounds } = this.#batch;
    const found: number[] = [];
    for (let position = bounds[target]!; position < bounds[target + 1]!; position++)
      if (this.flags[position] === 1) found.push(rows[position]!);
    return found;
  }
}

function coversPartOfChunk({ low, high }: ScanBounds, chunk: IndexedChunk): boolean {
  return low > chunk.minTime || high < chunk.maxTime;
}

function needsNoMarks({ span, extent, overlaps, chunk }: IndexedTarget): boolean {
  return overlaps === undefined && !hasDeletes(span!) && !coversPartOfChunk(extent!, chunk);
}

/**
 * Lists the candidate rows as a batch. If `timestamps` is given, rows outside a target's time range
 * are excluded.
 */
function selectRows(candidates: Candidates, timestamps: Timestamps | undefined): ColumnBatch {
  const { group, targets, possible, count } = candidates;
  const rows = new Uint32Array(count);
  const bounds = [0];
  for (const { chunk, extent } of targets) {
    const { first, end } =
      timestamps && extent && coversPartOfChunk(extent, chunk)
        ? rowsBetween(chunk, timestamps, nsToMsCeil(extent.low), nsToMsCeil(extent.high))
        : { first: chunk.firstRow, end: chunk.firstRow + chunk.rows };
    bounds.push(listRows(possible, first, end, rows, bounds.at(-1)!));
  }
  const streams = targets.map(({ stream }) => stream);
  return { group, rows: rows.subarray(0, bounds.at(-1)), streams, bounds };
}

/** The rows of a chunk from one millisecond to another, both inclusive. */
function rowsBetween(chunk: IndexedChunk, times: Timestamps, fromMs: number, lastMs: number) {
  const stop = chunk.firstRow + chunk.rows;
  const first = lowerBound(times.offsets, fromMs - times.baseMs, chunk.firstRow, stop);
  return { first, end: lowerBound(times.offsets, lastMs + 1 - times.baseMs, first, stop) };
}

function rowsByBlock(selected: RowSet, blockRows: ArrayLike<number>): RowSelection {
  let end = 0;
  return Array.from(blockRows, (size) => {
    const first = end;
    end += size;
    if (countRows(selected, first, end) === size) return "all";
    const rows: number[] = [];
    listRows(selected, first, end, rows, 0);
    return rows.map((row) => row - first);
  });
}

/**
 * Returns a span that reads only the selected rows of its chunk. `costFraction` scales the span's
 * estimated cost.
 */
function withSelection(
  span: Span,
  selected: RowSet,
  blockRows: ArrayLike<number>,
  costFraction: number,
): Span {
  if (span.kind !== "stored") throw new Bug(`the index selected rows of a ${span.kind} span`);
  return deriveStoredSpan(span, {
    lineBytes: costFraction * (span.lineBytes ?? span.bytes),
    open: () => span.open(rowsByBlock(selected, blockRows)),
    data: () => span.data(rowsByBlock(selected, blockRows)),
  });
}

/**
 * Answers as much of a query as possible from the index, so that few chunks have to be read. The
 * index stores the words and fields of log lines (rows) as columns, in batches called row groups.
 *
 * Each chunk to scan is a "target", and its rows within one row group are a "run". A "consumer" is
 * one pipeline of the query.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { countsBytes } from "../../../logql/syntax/ast.ts";
import { type StreamId, sumRows } from "../../../model/block.ts";
import { addTextReason } from "../../../model/stats.ts";
import type {
  ChunkIndex,
  ChunkKey,
  Codes,
  IndexedRows,
  RowGroup,
  RowMatch,
  RowSet,
  Timestamps,
} from "../../../ports/chunk-index.ts";
import { countRows, hasRow, intersect, union } from "../../../storage/segment/row-set.ts";
import { ColumnAggregator } from "../operators/columns/aggregate.ts";
import type { ColumnBatch } from "../operators/columns/column-pipeline.ts";
import { IndexPipeline } from "../operators/columns/index-pipeline.ts";
import { matchRows } from "../operators/columns/match-rows.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import { toIndexCondition } from "../plan/index-condition.ts";
import type { Consumer } from "../plan/physical.ts";
import { and, combineForStream, countSearches, type Predicate, TRUE } from "../plan/predicate.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import { type Candidates, type GroupRuns, RowMarker, selectRows, TextRows } from "./batch-rows.ts";
import type { ColumnCacheOptions } from "./column-cache.ts";
import { createSecondPass, type Evaluation, type SecondPass } from "./extracted-scan.ts";
import { isIndexFailure } from "./index-failure.ts";
import { SpanNarrower } from "./narrow-spans.ts";
import { type PartRuns, PartTargets } from "./part-runs.ts";

/**
 * Runs that are searched together, because they share a row group and the same label predicates
 * apply to their streams.
 */
interface SearchUnit extends GroupRuns {
  /** One element per consumer. */
  readonly labelPredicates: readonly Predicate[];
  /** Set for a group of an ingester's part. It replaces `targets` and `runs`, which are empty. */
  readonly partRuns?: PartRuns;
}

/** The rows of one group that were evaluated, but not yet aggregated. */
interface EvaluatedRows {
  readonly candidates: Candidates;
  readonly batch: ColumnBatch;
  readonly timestamps: Timestamps | undefined;
  readonly lengths: Codes | undefined;
  /** One element per consumer. */
  readonly evaluations: readonly Evaluation[];
}

/**
 * Row groups are read concurrently so that their requests can be coalesced. These limits bound the
 * memory used.
 */
const MAX_SEARCH_GROUPS = 256;
const MAX_PART_GROUPS = 8;
const CONCURRENT_SEARCHES = 2048;
const MAX_BATCH_ROWS = 1 << 19;
/**
 * Each consumer stores a result per row, so batches shrink when there are more consumers than this.
 */
const CONSUMERS_PER_FULL_BATCH = 8;
const MAX_BATCH_GROUPS = 48;
/** A row's number, flags, column codes and result. */
const BATCH_ROW_BYTES = 16;
/** The fraction of the memory for queries that a batch may take. */
const BATCH_MEMORY_FRACTION = 1 / 16;

/** Looks up stored chunks in their index, and sets `chunk` on each target that is found. */
export async function locateChunks(targets: readonly ScanTarget[], context: ScanContext) {
  for (const [index, lookup] of groupByIndex(targets)) {
    const found = await index.locate(lookup.keys, context);
    found.forEach((chunk, position) => {
      lookup.targets[position]!.chunk = chunk;
    });
  }
}

function groupByIndex(targets: readonly ScanTarget[]) {
  const lookups = new Map<ChunkIndex, { targets: ScanTarget[]; keys: ChunkKey[] }>();
  for (const target of targets) {
    const { span, chunk } = target;
    const key = chunk === undefined && span?.kind === "stored" ? span.chunk : undefined;
    if (key?.index === undefined) continue;
    let lookup = lookups.get(key.index);
    if (lookup === undefined) {
      lookup = { targets: [], keys: [] };
      lookups.set(key.index, lookup);
    }
    lookup.targets.push(target);
    lookup.keys.push(key);
  }
  return lookups;
}

/**
 * Scans the index for the chunks that a query selected (its targets). Each target owns runs of
 * consecutive rows in some row groups. Other rows of a group are never used.
 *
 * For each group, the scan first searches for the rows that may pass the query's filters. It then
 * runs each of the query's pipelines (consumers) over the columns of those rows. A row is dropped,
 * aggregated from its columns or from columns that are extracted from its text, or left in its
 * target to be read as text afterwards. If one pipeline needs a row's text, all pipelines get that
 * row as text.
 */
export class IndexScan {
  /** Set if the index cannot help this query at all: the reason why every line must be read. */
  bypassReason: string | undefined;
  /** Whether the text of every row is needed, unless its extracted columns are cached. */
  readonly parsesAllText: boolean;
  readonly #consumers: readonly Consumer[];
  readonly #context: ScanContext;
  readonly #pacer: Pacer;
  readonly #pipelines: readonly IndexPipeline[];
  readonly #extractedScans: readonly (SecondPass | undefined)[];
  readonly #aggregators: readonly ColumnAggregator[];
  readonly #ambiguousMs: Float64Array;
  readonly #maxConcurrentGroups: number;
  readonly #needsLengths: readonly boolean[];
  #clipsByTime = false;

  /** Throws BadRequest for an invalid stage. Without `columnCache`, no text is read here. */
  constructor(
    consumers: readonly Consumer[],
    leaves: readonly LeafRun[],
    context: ScanContext,
    columnCache?: ColumnCacheOptions,
  ) {
    const metrics = consumers.filter((consumer) => consumer.kind === "metric");
    this.#consumers = consumers;
    this.#context = context;
    this.#pacer = new Pacer(context.clock, context.signal);
    this.#pipelines = consumers.map((consumer) => new IndexPipeline(consumer, context));
    this.#extractedScans = consumers.map(
      (consumer) => columnCache && createSecondPass(consumer, context, columnCache),
    );
    this.#aggregators = metrics.map((consumer) => new ColumnAggregator(consumer, leaves));
    this.#ambiguousMs = Float64Array.from(
      this.#aggregators.flatMap(({ ambiguousMs }) => ambiguousMs),
    ).sort();
    this.#needsLengths = metrics.map(({ aggregation }) => countsBytes(aggregation.op));
    const searches = consumers.reduce((sum, consumer) => sum + countConsumerSearches(consumer), 0);
    this.#maxConcurrentGroups = Math.min(
      MAX_SEARCH_GROUPS,
      Math.ceil(CONCURRENT_SEARCHES / searches),
    );
    const needsAllText = this.#pipelines.map(({ fixedOutcome }, position) => {
      const { linePredicate, labelPredicates } = consumers[position]!;
      return Boolean(fixedOutcome) && linePredicate === TRUE && labelPredicates.length === 0;
    });
    this.parsesAllText = needsAllText.includes(true);
    // The index is useless if some consumer needs the text of every row and has no predicate to
    // skip any.
    this.bypassReason = this.#pipelines.find(
      (_, position) => needsAllText[position] && !this.#extractedScans[position]?.yieldsSamples,
    )?.fixedOutcome;
  }

  /** Makes a log query drop the rows outside its time range, even if it can drop no others. */
  clipByTime(): void {
    this.#clipsByTime = true;
    this.bypassReason = undefined;
  }

  /**
   * Aggregates the rows that the index can answer, and narrows each target's span to the rows that
   * must still be read. `timeRange` applies to the targets that have no `extent`.
   * `shorten` gets the times of a log query's matches, and returns the range that is still needed.
   */
  async run(
    targets: readonly ScanTarget[],
    timeRange: ScanBounds,
    shorten?: (matchTimesMs: readonly number[]) => ScanBounds,
  ): Promise<void> {
    if (targets.length === 0) return;
    const { stats } = this.#context;
    if (this.bypassReason !== undefined)
      return addTextReason(stats, this.bypassReason, targets.length);
    const builder = new SearchUnitBuilder(this.#consumers, timeRange);
    builder.addTargets(targets);
    await this.#context.memory.child().use(async (memory) => {
      const narrower = new SpanNarrower(stats, memory, { listsMatchTimes: shorten !== undefined });
      await this.#scanUnits(builder.build(), timeRange, narrower, memory);
      narrower.apply(targets, shorten?.(narrower.matchTimesMs!) ?? timeRange);
    });
  }

  async #scanUnits(
    units: SearchUnit[],
    timeRange: ScanBounds,
    narrower: SpanNarrower,
    memory: MemoryReservation,
  ): Promise<void> {
    while (units.length > 0) {
      const searches = units
        .splice(0, this.#countConcurrentUnits(units))
        .map((unit) => this.#search(unit).catch((error) => fallBackToText(unit, error, narrower)));
      const found = (await Promise.all(searches)).filter((candidates) => candidates !== undefined);
      while (found.length > 0) {
        const batch = this.#takeBatch(found);
        const batchBytes = BATCH_ROW_BYTES * batch.reduce((sum, { count }) => sum + count, 0);
        memory.reserve(batchBytes);
        const evaluating = batch.map((unit) =>
          this.#evaluate(unit, timeRange).catch((error) => fallBackToText(unit, error, narrower)),
        );
        const evaluated = (await Promise.all(evaluating)).filter((rows) => rows !== undefined);
        for (const [position, scan] of this.#extractedScans.entries())
          await scan?.complete(evaluated.map(({ evaluations }) => evaluations[position]!));
        // Apply the results in a fixed order, so that floating-point sums are deterministic.
        for (const rows of evaluated) {
          await this.#pacer.step();
          this.#commit(rows, narrower);
        }
        memory.release(batchBytes);
      }
    }
  }

  /** A group of a part may get a run for each of its rows, so few of those are listed at a time. */
  #countConcurrentUnits(units: readonly SearchUnit[]): number {
    const first = units.slice(0, this.#maxConcurrentGroups);
    let partGroups = 0;
    const end = first.findIndex(({ partRuns }) => partRuns && ++partGroups > MAX_PART_GROUPS);
    return end < 0 ? first.length : end;
  }

  /** Completes the leaves of a metric query. */
  finish(): void {
    for (const aggregator of this.#aggregators) aggregator.finish();
  }

  /** Removes and returns as many of the first groups as may be evaluated concurrently. */
  #takeBatch(queue: Candidates[]): Candidates[] {
    const fittingRows = (BATCH_MEMORY_FRACTION * this.#context.memory.limitBytes) / BATCH_ROW_BYTES;
    const maxRows =
      Math.max(1, Math.min(MAX_BATCH_ROWS, fittingRows)) /
      Math.ceil(this.#consumers.length / CONSUMERS_PER_FULL_BATCH);
    const maxGroups = Math.min(queue.length, MAX_BATCH_GROUPS);
    let groups = 0;
    for (let rows = 0; rows < maxRows && groups < maxGroups; groups++) rows += queue[groups]!.count;
    return queue.splice(0, groups);
  }

  async #search(unit: SearchUnit): Promise<Candidates | undefined> {
    const matching = this.#consumers.map(async ({ linePredicate }, position) => {
      const [line, labels] = await Promise.all([
        matchRows(linePredicate, unit.group, this.#context),
        matchRows(unit.labelPredicates[position]!, unit.group, this.#context),
      ]);
      const possible = intersect(line.possible, labels.possible);
      // If the line filters are fully decided, keep both sets the same object, which is how later
      // code detects that.
      return { possible, certain: line.certain === line.possible ? possible : line.certain };
    });
    const matches = await Promise.all(matching);
    await this.#pacer.step();
    const possible = matches.map((match) => match.possible).reduce(union);
    if (possible === "none") return undefined;
    const runs = (await unit.partRuns?.list(possible, this.#context)) ?? unit;
    return findCandidates(runs, matches, possible);
  }

  /** Reads and evaluates the columns. It changes nothing, so a read may fail. */
  async #evaluate(candidates: Candidates, timeRange: ScanBounds): Promise<EvaluatedRows> {
    const { group, targets, matches } = candidates;
    const context = this.#context;
    const isMetricQuery = this.#aggregators.length > 0;
    // A log query usually uses the timestamps only where they cost no read.
    const usesTimestamps =
      isMetricQuery || this.#clipsByTime || targets[0]!.span?.kind === "memory";
    const [timestamps, lengths] = await Promise.all([
      usesTimestamps ? group.timestamps(context) : undefined,
      this.#needsLengths.includes(true) ? group.lengths(context) : undefined,
    ]);
    await this.#pacer.step();
    const batch = selectRows(candidates, timestamps, timeRange);
    const marker = isMetricQuery ? new RowMarker(candidates, batch, timestamps!) : undefined;
    const marks = await marker?.mark(this.#ambiguousMs, context, this.#pacer);
    const results = await Promise.all(this.#pipelines.map((pipeline) => pipeline.run(batch)));
    const evaluations = results.map((result, position) => ({
      runs: candidates,
      batch,
      marks,
      match: matches[position]!,
      result,
      readRows: 0,
    }));
    return { candidates, batch, timestamps, lengths, evaluations };
  }

  #commit(
    { candidates, batch, timestamps, lengths, evaluations }: EvaluatedRows,
    narrower: SpanNarrower,
  ): void {
    const { targets, runs, possible } = candidates;
    const { stats } = this.#context;
    const { rows } = batch;
    const textRows = new TextRows(batch);
    const { flags } = textRows;
    for (const { result, match, marks } of evaluations) textRows.add(result, match, marks);
    for (const [position, aggregator] of this.#aggregators.entries()) {
      const { result, match } = evaluations[position]!;
      stats.postFilterLines += aggregator.add({
        tuples: result.tuples,
        outcomes: result.outcomes,
        rows,
        excluded: match.possible === possible ? flags : flagOtherRows(flags, rows, match.possible),
        timestamps: timestamps!,
        lengths: this.#needsLengths[position] ? lengths : undefined,
      });
    }
    // Lines whose text was read are counted where that happens.
    let indexedLines = rows.length - Math.max(...evaluations.map(({ readRows }) => readRows));
    for (const [index, reason] of textRows.reasons) {
      const unread = textRows.listRun(index, runs[index]!.firstRow);
      indexedLines -= unread.length;
      narrower.keepForTextScan(targets[index]!, runs[index]!, unread, reason, timestamps);
    }
    stats.indexedLines += Math.max(0, indexedLines);
  }
}

function countConsumerSearches({ linePredicate, labelPredicates }: Consumer): number {
  const labelPredicate = and(labelPredicates.map(({ predicate }) => predicate));
  return countSearches(linePredicate) + countSearches(labelPredicate);
}

/** Returns the runs that have a possible match, or undefined if there are none. */
function findCandidates(
  unit: GroupRuns,
  matches: readonly RowMatch[],
  possible: RowSet,
): Candidates | undefined {
  if (possible === "all" && unit.runs.length > 0) {
    const { group, targets, runs } = unit;
    return { group, targets, runs, matches, possible, count: sumRows(runs) };
  }
  const targets: ScanTarget[] = [];
  const runs: IndexedRows[] = [];
  let count = 0;
  for (let index = 0; index < unit.runs.length; index++) {
    const run = unit.runs[index]!;
    const matchCount = countRows(possible, run.firstRow, run.firstRow + run.rows);
    if (matchCount === 0) continue;
    targets.push(unit.targets[index]!);
    runs.push(run);
    count += matchCount;
  }
  return count === 0 ? undefined : { group: unit.group, targets, runs, matches, possible, count };
}

/** Returns a copy of the rows' flags, in which those outside `accepted` are also set. */
function flagOtherRows(flags: Uint8Array, rows: Uint32Array, accepted: RowSet): Uint8Array {
  return flags.map((flag, position) => (hasRow(accepted, rows[position]!) ? flag : 1));
}

/** Leaves all rows of the runs to the text scan if the index has failed. Rethrows other errors. */
function fallBackToText(
  { targets, runs, partRuns }: GroupRuns & Pick<SearchUnit, "partRuns">,
  error: unknown,
  narrower: SpanNarrower,
): undefined {
  if (!isIndexFailure(error)) throw error;
  for (const target of partRuns?.targets ?? [])
    narrower.keepGroupForTextScan(target, partRuns!.source);
  for (const [index, run] of runs.entries())
    narrower.keepForTextScan(targets[index]!, run, "all", "their index segment cannot be read");
}

/** The label predicates that are valid for some streams, and the search units of those streams. */
interface PredicateVariant {
  readonly labelPredicates: readonly Predicate[];
  readonly units: Map<RowGroup, SearchUnit>;
  readonly inParts: PartTargets;
}

/**
 * Sorts runs into search units. A label predicate does not apply to a stream that has the label
 * itself, so such streams get a separate variant of the predicates.
 */
class SearchUnitBuilder {
  readonly #consumers: readonly Consumer[];
  readonly #filteredNames: ReadonlySet<string>;
  readonly #variants = new Map<string, PredicateVariant>();
  readonly #timeRange: ScanBounds;
  #lastStream: StreamId | undefined;
  #lastVariant: PredicateVariant | undefined;

  constructor(consumers: readonly Consumer[], timeRange: ScanBounds) {
    this.#timeRange = timeRange;
    const conditions = consumers.flatMap(({ labelPredicates }) => labelPredicates);
    this.#consumers = consumers;
    this.#filteredNames = new Set(conditions.flatMap(({ names }) => names));
  }

  addTargets(targets: readonly ScanTarget[]): void {
    for (const target of targets) {
      const variant = this.#getVariant(target.stream);
      const { chunk, span } = target;
      if (chunk !== undefined) addRun(variant, target, chunk);
      else if (span?.kind === "memory" && span.indexed?.groups.length)
        variant.inParts.add(target, span);
    }
  }

  build(): SearchUnit[] {
    return [...this.#variants.values()].flatMap(({ labelPredicates, units, inParts }) => [
      ...units.values(),
      ...inParts.listGroups().map((partRuns) => {
        const { group } = partRuns.source;
        return { group, labelPredicates, targets: [], runs: [], partRuns };
      }),
    ]);
  }

  #getVariant(stream: StreamId): PredicateVariant {
    const mayDiffer = this.#filteredNames.size > 0 && stream !== this.#lastStream;
    if (this.#lastVariant === undefined || mayDiffer) {
      this.#lastStream = stream;
      this.#lastVariant = this.#findVariant(stream);
    }
    return this.#lastVariant;
  }

  #findVariant(stream: StreamId): PredicateVariant {
    // The key lists the stream's label names that the query filters on.
    let key = "";
    const labels = stream.pickLabels?.(this.#filteredNames) ?? stream.labels;
    for (const label of labels) if (this.#filteredNames.has(label[0])) key += `${label[0]},`;
    return this.#variants.get(key) ?? this.#addVariant(key, labels);
  }

  #addVariant(key: string, labels: StreamId["labels"]): PredicateVariant {
    const isStreamLabel = (name: string) => labels.some((label) => label[0] === name);
    const labelPredicates = this.#consumers.map((consumer) =>
      toIndexCondition(combineForStream(consumer.labelPredicates, isStreamLabel)),
    );
    const variant = {
      labelPredicates,
      units: new Map(),
      inParts: new PartTargets(this.#timeRange),
    };
    this.#variants.set(key, variant);
    return variant;
  }
}

function addRun(
  { labelPredicates, units }: PredicateVariant,
  target: ScanTarget,
  run: IndexedRows,
) {
  const { group } = run;
  let unit = units.get(group);
  if (unit === undefined) {
    unit = { group, labelPredicates, targets: [], runs: [] };
    units.set(group, unit);
  }
  unit.targets.push(target);
  unit.runs.push(run);
}

/**
 * Answers as much of a query as possible from the index, so that few chunks have to be read. The
 * index stores the words and fields of log lines (rows) as columns, in batches called row groups.
 *
 * Each chunk to scan is a "target", and its rows within one row group are a "run". A "consumer" is
 * one pipeline of the query.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { StreamId } from "../../../model/block.ts";
import { addTextReason } from "../../../model/stats.ts";
import type {
  ChunkIndex,
  ChunkKey,
  IndexedRows,
  RowGroup,
  RowMatch,
} from "../../../ports/chunk-index.ts";
import { union } from "../../../storage/segment/row-set.ts";
import type { Candidates, GroupRuns } from "../groups/batch-rows.ts";
import {
  BATCH_ROW_BYTES,
  type EvaluatedRows,
  findCandidates,
  GroupEvaluator,
  MAX_BATCH_GROUPS,
} from "../groups/group-evaluator.ts";
import { isIndexFailure } from "../groups/index-failure.ts";
import { type PartRuns, PartTargets } from "../groups/part-runs.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import { toIndexCondition } from "../plan/index-condition.ts";
import type { Consumer } from "../plan/physical.ts";
import { combineForStream, type Predicate, TRUE } from "../plan/predicate.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import type { ColumnCacheOptions } from "./column-cache.ts";
import { createSecondPass, type SecondPass } from "./extracted-scan.ts";
import { SpanNarrower } from "./narrow-spans.ts";
import { PartScan, type PartUnit, type ThreadOptions } from "./part-scan.ts";

/**
 * Runs that are searched together, because they share a row group and the same label predicates
 * apply to their streams.
 */
interface SearchUnit extends GroupRuns {
  /** One element per consumer. */
  readonly labelPredicates: readonly Predicate[];
  /** Set for a group of an ingester's part. It replaces `targets` and `runs`, which are empty. */
  readonly partRuns?: PartRuns;
  /** Set if the group has been searched already: the rows that are still open. */
  readonly matches?: readonly RowMatch[] | undefined;
}

export interface IndexScanOptions {
  /** Without it, no text is read here. */
  readonly columnCache?: ColumnCacheOptions | undefined;
  readonly threads?: ThreadOptions | undefined;
}

const MAX_PART_GROUPS = 8;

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
  readonly #evaluator: GroupEvaluator;
  readonly #extractedScans: readonly (SecondPass | undefined)[];
  readonly #threads: ThreadOptions | undefined;
  #clipsByTime = false;

  /** Throws BadRequest for an invalid stage. */
  constructor(
    consumers: readonly Consumer[],
    leaves: readonly LeafRun[],
    context: ScanContext,
    { columnCache, threads }: IndexScanOptions = {},
  ) {
    this.#evaluator = new GroupEvaluator(consumers, leaves, context);
    this.#threads = threads;
    this.#extractedScans = consumers.map(
      (consumer) => columnCache && createSecondPass(consumer, context, columnCache),
    );
    const { pipelines } = this.#evaluator;
    const needsAllText = pipelines.map(({ fixedOutcome }, position) => {
      const { linePredicate, labelPredicates } = consumers[position]!;
      return Boolean(fixedOutcome) && linePredicate === TRUE && labelPredicates.length === 0;
    });
    this.parsesAllText = needsAllText.includes(true);
    // The index is useless if some consumer needs the text of every row and has no predicate to
    // skip any.
    this.bypassReason = pipelines.find(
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
    const { stats } = this.#evaluator.context;
    if (this.bypassReason !== undefined)
      return addTextReason(stats, this.bypassReason, targets.length);
    const builder = new SearchUnitBuilder(this.#evaluator.consumers, timeRange);
    builder.addTargets(targets);
    await this.#evaluator.context.memory.child().use(async (memory) => {
      const narrower = new SpanNarrower(stats, memory, { listsMatchTimes: shorten !== undefined });
      const scan = (units: SearchUnit[]) => this.#scanUnits(units, timeRange, narrower, memory);
      const parts = new PartScan(this.#evaluator, this.#threads, memory);
      const open = await parts.run(builder.listPartUnits(), () => scan(builder.listStoredUnits()));
      await scan(open.map((unit) => ({ ...unit, targets: [], runs: [] })));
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
          await this.#evaluator.pacer.step();
          this.#commit(rows, narrower);
        }
        memory.release(batchBytes);
      }
    }
  }

  /** A group of a part may get a run for each of its rows, so few of those are listed at a time. */
  #countConcurrentUnits(units: readonly SearchUnit[]): number {
    const first = units.slice(0, this.#evaluator.maxSearchGroups);
    let partGroups = 0;
    const end = first.findIndex(({ partRuns }) => partRuns && ++partGroups > MAX_PART_GROUPS);
    return end < 0 ? first.length : end;
  }

  /** Completes the leaves of a metric query. */
  finish(): void {
    this.#evaluator.finish();
  }

  /** Removes and returns as many of the first groups as may be evaluated concurrently. */
  #takeBatch(queue: Candidates[]): Candidates[] {
    const maxRows = this.#evaluator.maxBatchRows;
    const maxGroups = Math.min(queue.length, MAX_BATCH_GROUPS);
    let groups = 0;
    for (let rows = 0; rows < maxRows && groups < maxGroups; groups++) rows += queue[groups]!.count;
    return queue.splice(0, groups);
  }

  async #search(unit: SearchUnit): Promise<Candidates | undefined> {
    const { group, labelPredicates, partRuns } = unit;
    const matches = unit.matches ?? (await this.#evaluator.search(group, labelPredicates));
    const possible = matches.map((match) => match.possible).reduce(union);
    if (possible === "none") return undefined;
    const runs =
      partRuns?.list(await partRuns.source.listRuns(this.#evaluator.context), possible) ?? unit;
    return findCandidates(runs, matches, possible);
  }

  #evaluate(candidates: Candidates, timeRange: ScanBounds): Promise<EvaluatedRows> {
    // A log query usually uses the timestamps only where they cost no read.
    const usesTimes =
      this.#evaluator.leaves.length > 0 ||
      this.#clipsByTime ||
      candidates.targets[0]!.span?.kind === "memory";
    return this.#evaluator.evaluate(candidates, usesTimes ? timeRange : undefined);
  }

  #commit(evaluated: EvaluatedRows, narrower: SpanNarrower): void {
    const { candidates, batch, timestamps, evaluations } = evaluated;
    const { targets, runs } = candidates;
    const { stats } = this.#evaluator.context;
    const { rows } = batch;
    const textRows = this.#evaluator.aggregate(evaluated);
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

  listStoredUnits(): SearchUnit[] {
    return [...this.#variants.values()].flatMap(({ units }) => [...units.values()]);
  }

  listPartUnits(): PartUnit[] {
    return [...this.#variants.values()].flatMap(({ labelPredicates, inParts }) =>
      inParts
        .listGroups()
        .map((partRuns) => ({ group: partRuns.source.group, labelPredicates, partRuns })),
    );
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

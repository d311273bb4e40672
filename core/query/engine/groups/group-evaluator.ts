/** Runs a query's pipelines on one row group of the index at a time, and aggregates their samples. */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { countsBytes } from "../../../logql/syntax/ast.ts";
import { sumRows } from "../../../model/block.ts";
import type {
  Codes,
  IndexedRows,
  RowGroup,
  RowMatch,
  RowSet,
  Timestamps,
} from "../../../ports/chunk-index.ts";
import { countRows, hasRow, intersect } from "../../../storage/segment/row-set.ts";
import { ColumnAggregator } from "../operators/columns/aggregate.ts";
import type { BatchResult, ColumnBatch } from "../operators/columns/column-pipeline.ts";
import { IndexPipeline } from "../operators/columns/index-pipeline.ts";
import { matchRows } from "../operators/columns/match-rows.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { Consumer } from "../plan/physical.ts";
import { and, countSearches, type Predicate } from "../plan/predicate.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import { type Candidates, type GroupRuns, RowMarker, selectRows, TextRows } from "./batch-rows.ts";

/** What one consumer knows about a batch of rows. The second pass updates it. */
export interface Evaluation {
  readonly runs: GroupRuns;
  readonly batch: ColumnBatch;
  /** Nonzero for the positions that go to the text scan in any case. */
  readonly marks: Uint8Array | undefined;
  match: RowMatch;
  result: BatchResult;
  /** The number of rows whose text the second pass has read. */
  readRows: number;
}

/** The rows of one group that were evaluated, but not yet aggregated. */
export interface EvaluatedRows {
  readonly candidates: Candidates;
  readonly batch: ColumnBatch;
  readonly timestamps: Timestamps | undefined;
  readonly lengths: Codes | undefined;
  /** One element per consumer. */
  readonly evaluations: readonly Evaluation[];
}

/** Row groups are read concurrently so that their requests can be coalesced, within these limits. */
const MAX_SEARCH_GROUPS = 256;
const CONCURRENT_SEARCHES = 2048;
const MAX_BATCH_ROWS = 1 << 19;
export const MAX_BATCH_GROUPS = 48;
/**
 * Each consumer stores a result per row, so batches shrink when there are more consumers than this.
 */
const CONSUMERS_PER_FULL_BATCH = 8;
/** A row's number, flags, column codes and result. */
export const BATCH_ROW_BYTES = 16;
/** The fraction of the memory for queries that a batch may take. */
const BATCH_MEMORY_FRACTION = 1 / 16;

export class GroupEvaluator {
  readonly consumers: readonly Consumer[];
  readonly leaves: readonly LeafRun[];
  readonly context: ScanContext;
  readonly pacer: Pacer;
  readonly pipelines: readonly IndexPipeline[];
  /** The milliseconds within which a window begins or ends, ascending. */
  readonly ambiguousMs: Float64Array;
  /** The number of lookups in the search of one group. */
  readonly searches: number;
  readonly #aggregators: readonly ColumnAggregator[];
  readonly #needsLengths: readonly boolean[];

  /** Throws BadRequest for an invalid stage. */
  constructor(consumers: readonly Consumer[], leaves: readonly LeafRun[], context: ScanContext) {
    const metrics = consumers.filter((consumer) => consumer.kind === "metric");
    this.consumers = consumers;
    this.leaves = leaves;
    this.context = context;
    this.pacer = new Pacer(context.clock, context.signal);
    this.pipelines = consumers.map((consumer) => new IndexPipeline(consumer, context));
    this.#aggregators = metrics.map((consumer) => new ColumnAggregator(consumer, leaves));
    this.ambiguousMs = Float64Array.from(
      this.#aggregators.flatMap(({ ambiguousMs }) => ambiguousMs),
    ).sort();
    this.#needsLengths = metrics.map(({ aggregation }) => countsBytes(aggregation.op));
    this.searches = consumers.reduce((sum, consumer) => sum + countConsumerSearches(consumer), 0);
  }

  /** The number of groups that may be searched concurrently. */
  get maxSearchGroups(): number {
    return Math.min(MAX_SEARCH_GROUPS, Math.ceil(CONCURRENT_SEARCHES / this.searches));
  }

  /** The number of rows that may be evaluated concurrently. */
  get maxBatchRows(): number {
    const fittingRows = (BATCH_MEMORY_FRACTION * this.context.memory.limitBytes) / BATCH_ROW_BYTES;
    return (
      Math.max(1, Math.min(MAX_BATCH_ROWS, fittingRows)) /
      Math.ceil(this.consumers.length / CONSUMERS_PER_FULL_BATCH)
    );
  }

  /** `labelPredicates` and the result have one element per consumer. */
  async search(group: RowGroup, labelPredicates: readonly Predicate[]): Promise<RowMatch[]> {
    const matching = this.consumers.map(async ({ linePredicate }, position) => {
      const [line, labels] = await Promise.all([
        matchRows(linePredicate, group, this.context),
        matchRows(labelPredicates[position]!, group, this.context),
      ]);
      return restrictMatch(line, labels.possible);
    });
    const matches = await Promise.all(matching);
    await this.pacer.step();
    return matches;
  }

  /**
   * Reads and evaluates the columns. It changes nothing, so a read may fail. A log query reads the
   * timestamps only if it gives a `timeRange`.
   */
  async evaluate(candidates: Candidates, timeRange?: ScanBounds): Promise<EvaluatedRows> {
    const { group, matches } = candidates;
    const { context } = this;
    const isMetricQuery = this.#aggregators.length > 0;
    const [timestamps, lengths] = await Promise.all([
      isMetricQuery || timeRange !== undefined ? group.timestamps(context) : undefined,
      this.#needsLengths.includes(true) ? group.lengths(context) : undefined,
    ]);
    await this.pacer.step();
    const batch = selectRows(candidates, timestamps, timeRange);
    const marker = isMetricQuery ? new RowMarker(candidates, batch, timestamps!) : undefined;
    const marks = await marker?.mark(this.ambiguousMs, context, this.pacer);
    const results = await Promise.all(this.pipelines.map((pipeline) => pipeline.run(batch)));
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

  /** Adds the rows that no pipeline needs the text of to the leaves, and returns the others. */
  aggregate({ candidates, batch, timestamps, lengths, evaluations }: EvaluatedRows): TextRows {
    const { possible } = candidates;
    const { rows } = batch;
    const textRows = new TextRows(batch);
    const { flags } = textRows;
    for (const { result, match, marks } of evaluations) textRows.add(result, match, marks);
    for (const [position, aggregator] of this.#aggregators.entries()) {
      const { result, match } = evaluations[position]!;
      this.context.stats.postFilterLines += aggregator.add({
        tuples: result.tuples,
        outcomes: result.outcomes,
        rows,
        excluded: match.possible === possible ? flags : flagOtherRows(flags, rows, match.possible),
        timestamps: timestamps!,
        lengths: this.#needsLengths[position] ? lengths : undefined,
      });
    }
    return textRows;
  }

  /** Completes the leaves of a metric query. */
  finish(): void {
    for (const aggregator of this.#aggregators) aggregator.finish();
  }
}

/** If a match is fully decided, both sets stay the same object, which is how later code detects that. */
export function restrictMatch(match: RowMatch, rows: RowSet): RowMatch {
  const possible = intersect(match.possible, rows);
  return { possible, certain: match.certain === match.possible ? possible : match.certain };
}

function countConsumerSearches({ linePredicate, labelPredicates }: Consumer): number {
  const labelPredicate = and(labelPredicates.map(({ predicate }) => predicate));
  return countSearches(linePredicate) + countSearches(labelPredicate);
}

/** Returns the runs that have a possible match, or undefined if there are none. */
export function findCandidates(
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

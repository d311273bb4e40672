/**
 * Runs the `sort` stages of a log query while keeping only the lines that can still be returned.
 * `sort by ms desc | first 10` holds ten lines, however many it reads.
 */
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { Heap } from "../../../lib/spill/heap.ts";
import type { LabelSet } from "../../../logql/stages/label-set.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { ExtensionStage } from "../../../logql/syntax/ast-stages.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import { sortCooperatively } from "../operators/cooperative-sort.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { compareSortValues, type SortKey, type SortValue, sortValues } from "./global-stages.ts";
import {
  estimateLineMemory,
  type LinesInput,
  lineAt,
  type OrderedLine,
  streamRank,
} from "./ordered-rows.ts";
import { groupingForLabels, readUnorderedRows } from "./unordered-rows.ts";

/** Where a line would come in a read by time. The sort is stable, so this breaks its ties. */
interface ReadPosition {
  /** The timestamp, negated in a backward query. */
  readonly time: bigint;
  readonly streamRank: bigint;
}

/** The position of lines that are offered in their order. */
const ALREADY_ORDERED: ReadPosition = { time: 0n, streamRank: 0n };

interface Candidate {
  readonly values: readonly SortValue[];
  readonly position: ReadPosition;
  /** The number of lines that were offered before this one. */
  readonly sequence: number;
  /** Set once the line has been materialized. */
  line: OrderedLine | undefined;
  isEvicted: boolean;
}

/** The estimated heap size of a candidate, apart from its line. */
const CANDIDATE_BYTES = 200;

/** A bounded heap of the best lines so far. Call one of the `add` methods, and then `finish`. */
export class TopLines {
  readonly #input: LinesInput;
  readonly #keys: SortKey[] = [];
  readonly #capacity: number;
  /** Whether the end of the sorted order is kept, instead of its start. */
  readonly #keepsLast: boolean;
  /** The top of the heap is the candidate to evict next. */
  readonly #heap = new Heap<Candidate>((a, b) => this.#isWorse(a, b));
  #offered = 0;

  /** `stages` must start with a `sort`. `limit` is the number of lines that the query returns. */
  constructor(stages: readonly ExtensionStage[], limit: number, input: LinesInput) {
    const rest = [...stages];
    // A later sort takes precedence, and an earlier one breaks its ties.
    for (; rest[0]?.kind === "sort"; rest.shift()) this.#keys.unshift(...rest[0].by);
    this.#input = input;
    this.#capacity = countNeededLines(rest, limit);
    this.#keepsLast = rest[0]?.kind === "last";
  }

  /** Adds lines that come in the query's direction. */
  async addOrdered(batches: AsyncIterable<readonly OrderedLine[]>): Promise<void> {
    for await (const batch of batches) {
      for (const line of batch) {
        const candidate = this.#offer(line.labels, ALREADY_ORDERED);
        if (candidate !== undefined) this.#setLine(candidate, line);
      }
    }
  }

  /**
   * Reads and adds all lines of the query, without a merge by time. Rows first get only the labels
   * to sort by. The few that are still candidates at the end of their block then get all labels.
   */
  async addUnordered(log: LogExpr): Promise<void> {
    const { pipeline, request, context } = this.#input;
    const output = groupingForLabels(this.#keys.map(({ name }) => name));
    const keyPipeline = new LinePipeline(log, context, output);
    const isForward = request.direction === "forward";
    const pacer = new Pacer(context.clock, context.signal);
    for await (const { input, matches } of readUnorderedRows(keyPipeline, request, context)) {
      const rank = streamRank(input.stream);
      const candidatesByRow = new Map<number, Candidate>();
      for (let step = 0; step < matches.count; step++) {
        const index = isForward ? step : matches.count - 1 - step;
        const time = isForward ? matches.time(index) : -matches.time(index);
        const candidate = this.#offer(matches.labelsOf(index), { time, streamRank: rank });
        if (candidate !== undefined) candidatesByRow.set(matches.rows[index]!, candidate);
      }
      for (const [row, candidate] of candidatesByRow) {
        if (candidate.isEvicted) continue;
        await pacer.step();
        const match = pipeline.runSync(input, { first: row, end: row + 1 });
        // A filter on a template that uses `now` may reject the row the second time.
        if (match.count > 0) this.#setLine(candidate, lineAt(match, 0, input.stream));
      }
    }
  }

  /**
   * Returns the kept lines in sorted order. The caller must release their `estimateLineMemory` from
   * the budget.
   */
  async finish(pacer: Pacer): Promise<OrderedLine[]> {
    const sorted = await sortCooperatively(this.#heap.items, (a, b) => this.#compare(a, b), pacer);
    const lines = sorted.flatMap(({ line }) => line ?? []);
    this.#input.budget.release(CANDIDATE_BYTES * lines.length);
    return lines;
  }

  /** Returns the line's candidate, or undefined if enough better lines have been seen. */
  #offer(labels: LabelSet, position: ReadPosition): Candidate | undefined {
    const values = sortValues(labels.labels, this.#keys);
    const sequence = this.#offered++;
    const candidate = { values, position, sequence, line: undefined, isEvicted: false };
    if (this.#heap.size >= this.#capacity) {
      const worst = this.#heap.peek();
      if (worst === undefined || this.#isWorse(candidate, worst)) return undefined;
      this.#heap.pop();
      worst.isEvicted = true;
      if (worst.line) this.#input.budget.release(CANDIDATE_BYTES + estimateLineMemory(worst.line));
    }
    this.#heap.push(candidate);
    return candidate;
  }

  #setLine(candidate: Candidate, line: OrderedLine): void {
    this.#input.budget.reserve(CANDIDATE_BYTES + estimateLineMemory(line));
    candidate.line = line;
  }

  #isWorse(a: Candidate, b: Candidate): boolean {
    return this.#keepsLast ? this.#compare(a, b) < 0 : this.#compare(a, b) > 0;
  }

  #compare(a: Candidate, b: Candidate): number {
    return (
      compareSortValues(a.values, b.values, this.#keys) ||
      compareBigInts(a.position.time, b.position.time) ||
      compareBigInts(a.position.streamRank, b.position.streamRank) ||
      a.sequence - b.sequence
    );
  }
}

/** Returns how many sorted lines the stages after the sort need. */
function countNeededLines([next, ...later]: readonly ExtensionStage[], limit: number): number {
  if (next === undefined) return limit;
  if (next.kind === "first" && later.length === 0) return Math.min(next.count, limit);
  return next.kind === "first" || next.kind === "last" ? next.count : Infinity;
}

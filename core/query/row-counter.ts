/**
 * Collects the samples of a metric query by outlines: no text is read. Rows of one kind (row-kinds.ts) fare alike, so a
 * line for each kind goes through the stages for all of them.
 */

import { labelValue } from "../labels/labels.ts";
import { ERROR } from "../logql/stages/error-labels.ts";
import { compileExtractor, type Extractor } from "../logql/stages/extract.ts";
import { LabelSet } from "../logql/stages/label-set.ts";
import { PipelineError } from "../logql/stages/pipeline-error.ts";
import type { Samples } from "../logql/stages/samples.ts";
import { countsBytes, type RangeAggregation } from "../logql/syntax/ast.ts";
import type { StreamId } from "../model/block.ts";
import type { Outline, OutlineNeed } from "../model/outline.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock } from "../ports/clock.ts";
import { addAlike, addKinds } from "./add-rows.ts";
import { cutRows, type MsEdges, type MsWindow, momentsIn, msEdgesOf, rowOf } from "./cut-rows.ts";
import type { MetricWork } from "./metric-work.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import { type KindSamples, kindsOf, type RowKinds } from "./row-kinds.ts";
import { StandIns } from "./stand-ins.ts";
import { type UnwrappedColumn, unwrappedColumn } from "./unwrapped-values.ts";
import { type WordFilter, wordFilters, wordTest } from "./word-filters.ts";

export interface RowCounterTools {
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Those of the work, which take the samples. */
  readonly leaves: readonly LeafRun[];
}

interface CountedRead {
  readonly filters: readonly WordFilter[];
  readonly aggregation: RangeAggregation;
  readonly extractor: Extractor;
  readonly isBytes: boolean;
  readonly leaves: readonly number[];
}

export class RowCounter {
  readonly #leaves: readonly LeafRun[];
  readonly #edges: readonly MsEdges[];
  readonly #reads: readonly CountedRead[];
  readonly #search: ByteSearch;
  readonly #standIns: StandIns;

  constructor({ scan }: MetricWork, need: OutlineNeed, { search, clock, leaves }: RowCounterTools) {
    this.#leaves = leaves;
    this.#edges = this.#leaves.map(({ panes }) => msEdgesOf(panes));
    this.#search = search;
    this.#standIns = new StandIns(need.metadata);
    this.#reads = scan.reads.map(({ aggregation, leaves: own }) => {
      const { range } = aggregation;
      const { filters, others } = wordFilters(range.log.stages);
      const rest = { ...aggregation, range: { ...range, log: { ...range.log, stages: others } } };
      return {
        filters,
        aggregation: rest,
        extractor: compileExtractor(rest, { search, now: () => clock.now() }),
        isBytes: countsBytes(aggregation.op),
        leaves: own,
      };
    });
  }

  /** Gives how many rows the window has; undefined when their text has to be read after all: nothing was taken then. */
  take(stream: StreamId, outline: Outline, window: MsWindow): number | undefined {
    const range = momentsIn(outline, window);
    const runs = this.#edges.map((edges) => cutRows(outline, range, edges));
    if (!runs.every((each) => each !== undefined)) return undefined;
    const own = this.#unwrappedOf(stream, outline);
    const kinds = this.#kindsOf(outline, own);
    const samples = kinds && this.#samplesOf(stream, kinds, outline.words ?? []);
    if (samples === undefined) return undefined;
    this.#reads.forEach(({ isBytes, leaves }, read) => {
      const rows = { ...samples[read]!, bytes: isBytes ? outline.bytes : undefined, own };
      for (const leaf of leaves) {
        if (kinds!.ofRows === undefined) addAlike(this.#leaves[leaf]!, runs[leaf]!, rows);
        else addKinds(this.#leaves[leaf]!, runs[leaf]!, rows, kinds!.ofRows);
      }
    });
    return rowOf(outline, range.end) - rowOf(outline, range.first);
  }

  /** Undefined when a line fails in a stage: whether that counts depends on its time. */
  #samplesOf(
    stream: StreamId,
    kinds: RowKinds,
    words: readonly ValueColumn[],
  ): KindSamples[] | undefined {
    const { lines } = kinds;
    try {
      return this.#reads.map(({ extractor, filters }) => {
        const hasWords = wordTest(filters, words, kinds);
        const run = (own: StreamId) =>
          extractor.forStream(own).run(lines, { first: 0, end: lines.rows });
        const standIn = this.#standIns.of(stream);
        const found = run(standIn);
        const { count, rows, labels, values } =
          standIn !== stream && hasError(found) ? run(stream) : found;
        const all: KindSamples = {
          sets: new Array<LabelSet | undefined>(lines.rows).fill(undefined),
          values: new Float64Array(lines.rows),
        };
        for (let index = 0; index < count; index++) {
          const kind = rows[index]!;
          if (!hasWords(kind)) continue;
          all.sets[kind] = labels instanceof LabelSet ? labels : labels[index];
          all.values[kind] = values[index]!;
        }
        return all;
      });
    } catch (error) {
      if (error instanceof PipelineError) return undefined;
      throw error;
    }
  }

  /** Only where no other label of that name takes its place. */
  #unwrappedOf({ labels }: StreamId, { fields, metadata }: Outline): UnwrappedColumn | undefined {
    const [{ aggregation }, ...others] = this.#reads as [CountedRead];
    const name = aggregation.range.unwrap?.name;
    if (name === undefined || fields === undefined || others.length > 0) return undefined;
    if (labels.some(([other]) => other === name)) return undefined;
    if (metadata.some((column) => column.name === name)) return undefined;
    return unwrappedColumn(aggregation, fields, this.#search);
  }

  #kindsOf(outline: Outline, unwrapped: UnwrappedColumn | undefined): RowKinds | undefined {
    const { fields } = outline;
    if (fields === undefined || unwrapped === undefined) return kindsOf(outline);
    // Of a column whose values are taken by themselves a kind has to know whether there is one.
    const columns = fields.columns.map((column) =>
      column === unwrapped.column ? unwrapped.presence : column,
    );
    return kindsOf({ ...outline, fields: { ...fields, columns } });
  }
}

function hasError({ labels }: Samples): boolean {
  const sets = labels instanceof LabelSet ? [labels] : labels;
  return sets.some((set) => labelValue(set.labels, ERROR) !== "");
}

/**
 * Tells by the outline of a chunk which of its lines a log query may want, so that blocks without any are not read. It is
 * enough that none is missed: who reads the others runs all stages over them.
 */

import { fieldParserOf } from "../logql/stages/field-parser.ts";
import { metricHints } from "../logql/stages/hints.ts";
import { compilePipeline, type Pipeline } from "../logql/stages/pipeline.ts";
import { templateFields } from "../logql/stages/template.ts";
import type { Stage } from "../logql/syntax/ast-stages.ts";
import type { StreamId } from "../model/block.ts";
import type { Outline, OutlineNeed } from "../model/outline.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { RowTest } from "../ports/log-source.ts";
import { kindsOf } from "./row-kinds.ts";
import { type WordFilter, wordFilters, wordTest } from "./word-filters.ts";

/** Undefined when the stages say nothing of lines that an outline could tell. */
export function rowTestOf(stages: readonly Stage[], search: ByteSearch): RowTest | undefined {
  const known = knownStages(stages);
  if (known.filters.length === 0 && known.stages.length === 0) return undefined;
  return new StagesTest(known, search);
}

interface KnownStages {
  readonly filters: readonly WordFilter[];
  /** A parser and label filters, in their order. */
  readonly stages: readonly Stage[];
}

/** What is known of the first stages; other filters among them are left to whoever reads the lines. */
function knownStages(all: readonly Stage[]): KnownStages {
  const filters: WordFilter[] = [];
  const stages: Stage[] = [];
  let hasParser = false;
  for (const stage of all) {
    if (stage.kind === "line-filter") filters.push(...wordFilters([stage]).filters);
    else if (stage.kind === "label-filter") stages.push(stage);
    else if (!hasParser && fieldParserOf(stage) !== undefined) {
      hasParser = true;
      stages.push(stage);
    } else break;
  }
  // A parser that no filter follows tells nothing, and a chunk may lack its columns.
  return { filters, stages: stages.slice(0, stages.findLastIndex(isLabelFilter) + 1) };
}

function isLabelFilter({ kind }: Stage): boolean {
  return kind === "label-filter";
}

class StagesTest implements RowTest {
  readonly need: OutlineNeed;
  readonly #filters: readonly WordFilter[];
  readonly #pipeline: Pipeline;

  constructor({ filters, stages }: KnownStages, search: ByteSearch) {
    const grouping = { without: false, names: [] };
    const names = metricHints({ stages, grouping, fieldsOf: templateFields }).wanted ?? "all";
    const parser = stages.map(fieldParserOf).find((found) => found !== undefined);
    this.need = {
      metadata: names,
      ...(parser === undefined ? {} : { fields: { parser, names } }),
      words: new Set(filters.map(({ word }) => word)),
    };
    this.#filters = filters;
    this.#pipeline = compilePipeline({ kind: "log", matchers: [], stages }, { search });
  }

  wanted(stream: StreamId, outline: Outline): Uint8Array | undefined {
    const kinds = kindsOf(outline);
    if (kinds?.ofRows === undefined) return undefined;
    const { lines } = kinds;
    const { numbers } = kinds.ofRows;
    const hasWords = wordTest(this.#filters, outline.words ?? [], kinds);
    const passing = new Uint8Array(lines.rows);
    const { rows, count } = this.#pipeline
      .forStream(stream)
      .run(lines, { first: 0, end: lines.rows });
    for (let index = 0; index < count; index++) {
      const kind = rows[index]!;
      if (hasWords(kind)) passing[kind] = 1;
    }
    const wanted = new Uint8Array(numbers.length);
    for (let row = 0; row < wanted.length; row++) wanted[row] = passing[numbers[row]!]!;
    return wanted;
  }
}

/** Line filters on words whose rows are known, at the start of a query: `|= "error" != "timeout"`. */

import type { Stage } from "../logql/syntax/ast-stages.ts";
import type { ValueColumn } from "../model/value-column.ts";
import { isWord } from "../model/words.ts";
import type { RowKinds } from "./row-kinds.ts";

export interface WordFilter {
  readonly word: string;
  /** Whether lines must have it, or must not. */
  readonly isWanted: boolean;
}

/** The filters that the stages begin with, and the other stages. */
export function wordFilters(stages: readonly Stage[]): {
  filters: readonly WordFilter[];
  others: readonly Stage[];
} {
  const filters: WordFilter[] = [];
  for (const stage of stages) {
    if (stage.kind !== "line-filter" || stage.ip || stage.or.length > 0) break;
    if ((stage.op !== "|=" && stage.op !== "!=") || !isWord(stage.match)) break;
    filters.push({ word: stage.match, isWanted: stage.op === "|=" });
  }
  return { filters, others: stages.slice(filters.length) };
}

/** Whether lines of a kind pass the filters. `words` are those that the kinds were made with. */
export function wordTest(
  filters: readonly WordFilter[],
  words: readonly ValueColumn[],
  { hasWord }: Pick<RowKinds, "hasWord">,
): (kind: number) => boolean {
  const tests = filters.map(({ word, isWanted }) => {
    return { place: words.findIndex(({ name }) => name === word), isWanted };
  });
  return (kind) => tests.every(({ place, isWanted }) => hasWord(kind, place) === isWanted);
}

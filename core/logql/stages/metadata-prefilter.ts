/**
 * Speeds up filters such as `| trace_id="4bf9"`. Before any parser has run, a label can come only
 * from the stream or from structured metadata. Rows whose metadata lacks the value can therefore be
 * skipped without building their labels.
 */
import type { Block } from "../../model/block.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Labels } from "../../model/labels.ts";
import type { LabelFilter, Stage } from "../syntax/ast-stages.ts";
import type { BaseLabels } from "./base-labels.ts";
import type { NameTable } from "./name-table.ts";
import type { BlockPredicate, Selection } from "./selection.ts";
import { TRAITS } from "./traits.ts";

/** With more alternatives, prefiltering a row costs as much as building its labels. */
const MAX_PAIRS = 16;

/**
 * Returns one list of alternative name-value pairs per condition. A line can pass the stages only
 * if its stream or metadata has at least one pair from every list.
 */
export function findRequiredPairs(stages: readonly Stage[]): Labels[] {
  const end = stages.findIndex(({ kind }) => TRAITS[kind].isFilter !== true);
  return (end < 0 ? stages : stages.slice(0, end)).flatMap((stage) =>
    stage.kind === "label-filter" ? getFilterPairs(stage.filter) : [],
  );
}

function getFilterPairs(filter: LabelFilter): Labels[] {
  switch (filter.kind) {
    case "and":
      return [...getFilterPairs(filter.left), ...getFilterPairs(filter.right)];
    case "or": {
      // One list from each side is enough: a line that passes either side has a pair from their
      // union.
      const [left] = getFilterPairs(filter.left);
      const [right] = getFilterPairs(filter.right);
      if (left === undefined || right === undefined) return [];
      return left.length + right.length > MAX_PAIRS ? [] : [[...left, ...right]];
    }
    case "string": {
      const { name, op, value } = filter.matcher;
      // Neither `a=""` nor `__error__="x"` requires a pair: a missing label equals "", and stages
      // can set labels that start with `__`.
      return op !== "=" || value === "" || name.startsWith("__") ? [] : [[[name, value]]];
    }
    default:
      return [];
  }
}

/**
 * Keeps rows that have one of the values under any name. The label filter checks them afterwards.
 */
export class MetadataPrefilter implements BlockPredicate {
  readonly #ids: readonly number[];
  readonly #values: readonly string[];

  constructor(pairs: Labels, names: NameTable) {
    this.#ids = pairs.map(([name]) => names.id(name));
    this.#values = pairs.map(([, value]) => value);
  }

  /** Removes rows from the selection, unless the stream's labels (`base`) have one of the names. */
  narrow(block: Block, selection: Selection, base: BaseLabels): void {
    if (!this.#ids.some((id) => base.has(id)) && FAST_PATHS.metadataPrefilter.take())
      selection.narrow(block, this, true);
  }

  /**
   * Sets `marks[i]` to 1 if row `rows[i]` has one of the values. Row r owns the pairs [pairStarts[r],
   * pairStarts[r + 1]). Each pair is two indexes into `symbols`: name, then value.
   */
  mark({ metadata }: Block, rows: Uint32Array, marks: Uint8Array): void {
    if (metadata === undefined) return;
    const { symbols, pairStarts, pairs } = metadata;
    for (const value of this.#values) {
      for (let index = 0; index < rows.length; index++) {
        const row = rows[index]!;
        for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++)
          if (symbols[pairs[2 * pair + 1]!] === value) marks[index] = 1;
      }
    }
  }
}

/**
 * What a query wants of structured metadata, such as `| trace_id="4bf9"`. Before any stage that makes labels, a label is the stream's
 * or the metadata's: so rows, and whole chunks, that lack the value are passed over without a look at their labels.
 */
import type { Block } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { LabelFilter, Stage } from "../syntax/ast-stages.ts";
import type { Names } from "./names.ts";
import type { BlockTest, Selection } from "./selection.ts";
import type { StreamBase } from "./stream-base.ts";
import { TRAITS } from "./traits.ts";

/** More alternatives than this cost a row as much as its labels do. */
const PAIRS_MAX = 16;

/** A line is dropped unless, of each of these lists, its stream or its metadata has a pair. */
export function neededPairsOf(stages: readonly Stage[]): Labels[] {
  const end = stages.findIndex(({ kind }) => TRAITS[kind].isFilter !== true);
  return (end < 0 ? stages : stages.slice(0, end)).flatMap((stage) =>
    stage.kind === "label-filter" ? pairsOf(stage.filter) : [],
  );
}

function pairsOf(filter: LabelFilter): Labels[] {
  switch (filter.kind) {
    case "and":
      return [...pairsOf(filter.left), ...pairsOf(filter.right)];
    case "or": {
      const [[left], [right]] = [pairsOf(filter.left), pairsOf(filter.right)];
      if (left === undefined || right === undefined) return [];
      return left.length + right.length > PAIRS_MAX ? [] : [[...left, ...right]];
    }
    case "string": {
      const { name, op, value } = filter.matcher;
      // A label that is not there is equal to "", and those with two underscores come from elsewhere.
      return op !== "=" || value === "" || name.startsWith("__") ? [] : [[[name, value]]];
    }
    default:
      return [];
  }
}

/** Keeps the rows that have one of the values, under whatever name: the label filter looks at them afterwards. */
export class PairPrefilter implements BlockTest {
  readonly #ids: readonly number[];
  readonly #values: readonly string[];

  constructor(pairs: Labels, names: Names) {
    this.#ids = pairs.map(([name]) => names.id(name));
    this.#values = pairs.map(([, value]) => value);
  }

  narrow(block: Block, selection: Selection, base: StreamBase): void {
    if (!this.#ids.some((id) => base.has(id))) selection.narrow(block, this, true);
  }

  mark({ metadata }: Block, rows: Uint32Array, marks: Uint8Array): void {
    if (metadata === undefined) return;
    const { symbols, firsts, pairs } = metadata;
    for (const value of this.#values) {
      for (let index = 0; index < rows.length; index++) {
        const row = rows[index]!;
        for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++)
          if (symbols[pairs[2 * pair + 1]!] === value) marks[index] = 1;
      }
    }
  }
}

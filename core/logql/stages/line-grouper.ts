/**
 * Groups the rows of a block by what a parser captures from their lines, so that the stages of a
 * metric query run once per group instead of once per row. In a count by status code with `regexp`,
 * a line then costs only the regex search and a map lookup.
 */
import type { Block } from "../../model/block.ts";
import { MAX_GROUPS, type RowGroups } from "./metadata.ts";
import type { RowStage } from "./row.ts";

/** Grouping is abandoned after a block with this many rows, if most were in groups of their own. */
const MIN_SAMPLE_ROWS = 64;

/** A lone surrogate, which decoded text never contains. */
const KEY_SEPARATOR = "\ud800";

/** Appends a capture to a line's key, which is undefined before the first capture. */
export function extendLineKey(key: string | undefined, capture: string): string {
  return key === undefined ? capture : key + KEY_SEPARATOR + capture;
}

export class LineGrouper {
  readonly #parser: RowStage;
  #isWorthwhile = true;

  /** Returns undefined unless exactly one stage reads the line, and that stage has line keys. */
  static tryCreate(stages: readonly RowStage[]): LineGrouper | undefined {
    const [parser, ...others] = stages.filter((stage) => !stage.labelsOnly);
    return parser?.getLineKey && others.length === 0 ? new LineGrouper(parser) : undefined;
  }

  private constructor(parser: RowStage) {
    this.#parser = parser;
  }

  /** Returns undefined if the captures have too many distinct values. */
  group(block: Block, rows: Uint32Array): RowGroups | undefined {
    if (!this.#isWorthwhile) return undefined;
    const grouped = this.#groupLines(block, rows);
    const groupCount = grouped?.firstRows.length ?? rows.length;
    this.#isWorthwhile = rows.length < MIN_SAMPLE_ROWS || groupCount <= rows.length / 2;
    return grouped;
  }

  #groupLines({ text, starts, ends }: Block, rows: Uint32Array): RowGroups | undefined {
    const groups = new Uint8Array(rows.length);
    const firstRows: number[] = [];
    const groupByKey = new Map<string | undefined, number>();
    for (let index = 0; index < rows.length; index++) {
      const row = rows[index]!;
      const key = this.#parser.getLineKey!(text, starts[row]!, ends[row]!);
      let group = groupByKey.get(key);
      if (group === undefined) {
        if (firstRows.length === MAX_GROUPS) return undefined;
        group = firstRows.push(row) - 1;
        groupByKey.set(key, group);
      }
      groups[index] = group;
    }
    return { groups, firstRows };
  }
}

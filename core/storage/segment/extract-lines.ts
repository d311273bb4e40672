/**
 * Copies one chunk's parsed lines out of the ingester's in-memory index, where they are mixed with
 * those of other chunks. When the chunk is flushed, its stored index is built from this copy, so
 * the lines need not be parsed twice. The copy is self-contained: it can go to another thread and
 * outlive the in-memory index.
 */
import { sumRows } from "../../model/block.ts";
import { LineParser, type ParsedLines, type Pause } from "./line-parser.ts";
import type { MemoryGroup } from "./memory-group.ts";
import { MAX_ROWS } from "./memory-group-builder.ts";

/** Preparing to copy from a group costs as much as parsing about this many lines. */
const MIN_AVERAGE_RUN_ROWS = 32;
const ROWS_BETWEEN_PAUSES = 2048;

/** Consecutive rows of the in-memory index that belong to the chunk. */
interface Run {
  readonly group: MemoryGroup;
  readonly firstRow: number;
  readonly rows: number;
}

/**
 * Copies the row ranges in `runs`, in order, and returns them in batches. The result may be empty
 * or end early, if parsing the remaining lines again is cheaper or gives a better index.
 */
export async function extractLines(runs: readonly Run[], pause: Pause): Promise<ParsedLines[]> {
  const totalRows = sumRows(runs);
  if (totalRows < MIN_AVERAGE_RUN_ROWS * runs.length) return [];
  const parts: ParsedLines[] = [];
  for (const batch of splitByRows(runs)) {
    const part = await copyRuns(batch, pause);
    if (!part?.isComplete) break;
    parts.push(part);
  }
  return parts;
}

/** Reading a whole spilled group for one run would cost more than parsing the lines. */
async function copyRuns(runs: readonly Run[], pause: Pause): Promise<ParsedLines | undefined> {
  const sources = runs.map(({ group }) => group.data?.lines);
  if (sources.includes(undefined)) return undefined;
  const parser = new LineParser();
  for (const [index, { firstRow, rows }] of runs.entries()) {
    const end = firstRow + rows;
    for (let row = firstRow; row < end; row += ROWS_BETWEEN_PAUSES) {
      parser.copyRows(sources[index]!, row, Math.min(end, row + ROWS_BETWEEN_PAUSES));
      await pause();
    }
  }
  // The stored segment applies its own size limits.
  return await parser.pack(Number.POSITIVE_INFINITY, pause);
}

function splitByRows(runs: readonly Run[]): Run[][] {
  const batches: Run[][] = [];
  let freeRows = 0;
  for (const run of runs) {
    if (run.rows > freeRows) {
      batches.push([]);
      freeRows = MAX_ROWS;
    }
    batches.at(-1)!.push(run);
    freeRows -= run.rows;
  }
  return batches;
}

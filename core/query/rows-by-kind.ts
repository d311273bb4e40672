/**
 * Counts the rows of a kind between two edges by a search among its rows, and not by a look at all. A panel that asks again and
 * again then costs as much as it has points, however many lines are behind them.
 */
import { firstAfter, type RowRuns } from "./cut-rows.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import type { KindNumbers, KindSamples, KindsOfRows, RowsByKind } from "./row-kinds.ts";

/** A search takes about as long as a look at so many rows. */
const ROWS_A_SEARCH = 8;

/** For aggregations that add up what all rows of a kind share. False where a look at each row is quicker: nothing is added then. */
export function addByKind(
  leaf: LeafRun,
  { panes, starts }: RowRuns,
  { sets, values }: KindSamples,
  kinds: KindsOfRows,
): boolean {
  let searches = 0;
  for (let kind = 0; kind < sets.length; kind++) if (sets[kind] !== undefined) searches++;
  if (ROWS_A_SEARCH * searches * panes.length > starts.at(-1)! - starts[0]!) return false;
  kinds.byKind ??= rowsByKind(kinds.numbers, sets.length);
  const { firsts, rows } = kinds.byKind;
  for (let kind = 0; kind < sets.length; kind++) {
    const set = sets[kind];
    if (set === undefined) continue;
    const own = { first: firsts[kind]!, end: firsts[kind + 1]! };
    let at = firstAfter(rows, starts[0]! - 1, own.first, own);
    for (let run = 0; run < panes.length && at < own.end; run++) {
      if (rows[at]! >= starts[run + 1]!) continue;
      const end = firstAfter(rows, starts[run + 1]! - 1, at, own);
      leaf.addSum(set, panes[run]!, (end - at) * values[kind]!);
      at = end;
    }
  }
  return true;
}

function rowsByKind(kinds: KindNumbers, count: number): RowsByKind {
  const firsts = new Uint32Array(count + 1);
  for (let row = 0; row < kinds.length; row++) firsts[kinds[row]! + 1]!++;
  for (let kind = 0; kind < count; kind++) firsts[kind + 1]! += firsts[kind]!;
  const [next, rows] = [firsts.slice(), new Uint32Array(kinds.length)];
  for (let row = 0; row < kinds.length; row++) rows[next[kinds[row]!]!++] = row;
  return { firsts, rows };
}

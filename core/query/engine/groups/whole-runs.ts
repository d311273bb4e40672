/**
 * Scans the runs of an ingester's parts that a query needs whole. It does not matter which chunks those
 * belong to, so adjacent runs whose streams the query cannot tell apart form one range of rows. Ranges
 * are plain data, so any thread can scan them. What stays open goes to the scan by chunk in ../scan/index-scan.ts.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { StreamId } from "../../../model/block.ts";
import type { RowGroup, RowMatch } from "../../../ports/chunk-index.ts";
import type { IndexedGroup } from "../../../ports/log-source.ts";
import { addRange, newBitmap, union } from "../../../storage/segment/row-set.ts";
import type { Predicate } from "../plan/predicate.ts";
import type { GroupRuns } from "./batch-rows.ts";
import {
  BATCH_ROW_BYTES,
  type EvaluatedRows,
  findCandidates,
  type GroupEvaluator,
  restrictMatch,
} from "./group-evaluator.ts";
import { isIndexFailure } from "./index-failure.ts";
import { type GroupTargets, listRanges, NOT_WHOLE, type RowRanges } from "./part-runs.ts";

/**
 * For each consumer, the rows of a group that still have to be looked at. After "failed" that is all
 * of them, because the index could not be read.
 */
export type OpenRows = readonly RowMatch[] | "none" | "failed";

export interface GroupScan {
  readonly source: Pick<IndexedGroup, "group" | "listRuns">;
  /** One element per consumer. */
  readonly labelPredicates: readonly Predicate[];
  /** Without them, the group is only searched. */
  readonly targets: GroupTargets | undefined;
}

export interface ScannedGroups {
  /** One element for each group. */
  readonly open: OpenRows[];
  /** The number of rows that were evaluated, and of those among them that need their text. */
  readonly evaluatedRows: number;
  readonly textRows: number;
}

interface PreparedGroup {
  readonly matches: readonly RowMatch[];
  /** The rows of the runs that are not whole. */
  readonly otherRows: Int32Array | "all" | "none";
  readonly evaluated?: EvaluatedRows | undefined;
}

/**
 * `classes` has one stream of each class, at the latest when a target is given that class.
 * The caller closes `memory` afterwards.
 */
export async function scanWholeRuns(
  scans: readonly GroupScan[],
  classes: readonly StreamId[],
  evaluator: GroupEvaluator,
  memory: MemoryReservation,
): Promise<ScannedGroups> {
  const preparing = scans.map((scan) =>
    prepareGroup(scan, classes, evaluator, memory).catch((error) => {
      if (!isIndexFailure(error)) throw error;
      return undefined;
    }),
  );
  const scanned = { open: [] as OpenRows[], evaluatedRows: 0, textRows: 0 };
  // The groups are aggregated in a fixed order, so that floating-point sums are deterministic.
  for (const prepared of await Promise.all(preparing)) {
    if (prepared === undefined) {
      scanned.open.push("failed");
      continue;
    }
    let openRows = prepared.otherRows;
    if (prepared.evaluated !== undefined) {
      await evaluator.pacer.step();
      const { group, rows } = prepared.evaluated.batch;
      const { flags, reasons } = evaluator.aggregate(prepared.evaluated);
      scanned.evaluatedRows += rows.length;
      if (reasons.size > 0) {
        const bitmap = newBitmap(group.rows);
        scanned.textRows += addFlaggedRows(bitmap, rows, flags);
        openRows = union(openRows, bitmap);
      }
    }
    const matches = prepared.matches.map((match) => restrictMatch(match, openRows));
    scanned.open.push(matches.every(({ possible }) => possible === "none") ? "none" : matches);
  }
  evaluator.context.stats.indexedLines += scanned.evaluatedRows - scanned.textRows;
  return scanned;
}

async function prepareGroup(
  { source, labelPredicates, targets }: GroupScan,
  classes: readonly StreamId[],
  evaluator: GroupEvaluator,
  memory: MemoryReservation,
): Promise<PreparedGroup> {
  const { group } = source;
  const matches = await evaluator.search(group, labelPredicates);
  const possible = matches.map((match) => match.possible).reduce(union);
  if (possible === "none" || targets === undefined) return { matches, otherRows: "all" };
  const ranges = listRanges(await source.listRuns(evaluator.context), targets, possible);
  const { whole, otherRows } = divideRanges(ranges, group, classes);
  const candidates = findCandidates(whole, matches, possible);
  memory.reserve(BATCH_ROW_BYTES * (candidates?.count ?? 0));
  return { matches, otherRows, evaluated: candidates && (await evaluator.evaluate(candidates)) };
}

function divideRanges(ranges: RowRanges, group: RowGroup, classes: readonly StreamId[]) {
  const whole: GroupRuns = { group, targets: [], runs: [] };
  let otherRows: Int32Array | undefined;
  for (let index = 0; index < ranges.length; index += 3) {
    const firstRow = ranges[index]!;
    const end = ranges[index + 1]!;
    if (ranges[index + 2] === NOT_WHOLE) {
      otherRows ??= newBitmap(group.rows);
      addRange(otherRows, firstRow, end);
      continue;
    }
    const rows = end - firstRow;
    whole.targets.push({ stream: classes[ranges[index + 2]!]!, span: undefined });
    // Nothing reads the times of a whole run.
    whole.runs.push({ group, firstRow, rows, minTime: 0n, maxTime: 0n, isWhole: true });
  }
  return { whole, otherRows: otherRows ?? ("none" as const) };
}

/** Returns their number. */
function addFlaggedRows(bitmap: Int32Array, rows: Uint32Array, flags: Uint8Array): number {
  let count = 0;
  for (let position = 0; position < rows.length; position++) {
    if (flags[position] === 0) continue;
    bitmap[rows[position]! >> 5]! |= 1 << (rows[position]! & 31);
    count++;
  }
  return count;
}

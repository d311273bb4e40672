/**
 * Orders entries with equal timestamps when replicas differ. Entries that precede a shared entry in
 * one replica stay before it, whichever replica is read first: [v2] and [v1, v2] merge to [v1, v2].
 *
 * Entries already placed keep their order, even if a third replica has them reversed.
 */
import { compareTimes } from "../../lib/bytes/timestamp-lanes.ts";
import { NO_ROW } from "./row-index.ts";

/** The concatenated rows of several replicas. */
export interface ReplicaRows {
  readonly lanes: Uint32Array;
  /** Row numbers sorted by time, then replica. Undefined if the rows are already in that order. */
  readonly order: Uint32Array | undefined;
  /** For each row, its first occurrence in that order, or NO_ROW if it is the first. */
  readonly duplicateOf: Int32Array;
  /** The replica ID of each row. */
  readonly replicaByRow: Uint32Array;
}

/**
 * Fills `kept` with the unique rows. They form a backward-linked list, so a run moves in constant
 * time.
 */
export function orderByReplicas(
  { lanes, order, duplicateOf, replicaByRow }: ReplicaRows,
  kept: Uint32Array,
): void {
  const previous = new Int32Array(duplicateOf.length);
  /**
   * The last replica that had each kept row. A duplicate within one replica says nothing about
   * order.
   */
  const seenIn = replicaByRow.slice();
  let last = NO_ROW;
  /** The start of the trailing run of rows that only the current replica has. */
  let runStart = NO_ROW;
  for (let at = 0; at < duplicateOf.length; at++) {
    const row = order === undefined ? at : order[at]!;
    const original = duplicateOf[row]!;
    const replica = replicaByRow[row]!;
    if (
      runStart !== NO_ROW &&
      (replicaByRow[runStart] !== replica || compareTimes(lanes, runStart, lanes, row) !== 0)
    )
      runStart = NO_ROW;
    if (original === NO_ROW) {
      previous[row] = last;
      last = row;
      if (runStart === NO_ROW) runStart = row;
    } else if (seenIn[original] !== replica) {
      seenIn[original] = replica;
      if (runStart === NO_ROW) continue;
      const runEnd = last;
      last = previous[runStart]!;
      previous[runStart] = previous[original]!;
      previous[original] = runEnd;
      runStart = NO_ROW;
    }
  }
  for (let at = kept.length - 1, row = last; at >= 0; at--, row = previous[row]!) kept[at] = row;
}

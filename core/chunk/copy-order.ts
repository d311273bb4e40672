/**
 * The order of entries of one moment where replicas have different ones. What a replica has before an entry that another has
 * too stays before it, whichever of them is read first:
 *
 *     a missed one         v2
 *     b has both       v1  v2        together v1 v2, also with a first
 *
 * Entries that are placed stay in their order: two that came from different replicas are not turned by a third that has both.
 */
import { compareTimes } from "../bytes/lanes.ts";
import { NO_ROW } from "./row-index.ts";

/** Rows of several copies, laid end to end. */
export interface Copies {
  readonly lanes: Uint32Array;
  /** All rows by time; those of one moment copy by copy. Undefined where they lie so. */
  readonly order: Uint32Array | undefined;
  /** By row, the first in that order that is the same entry; NO_ROW for that one itself. */
  readonly twins: Int32Array;
  /** By row, the number of its copy. */
  readonly copyOf: Uint32Array;
}

/** Fills `kept` with the rows that have no twin. They are a list linked from its end, so that moving some takes no time. */
export function orderAsCopies({ lanes, order, twins, copyOf }: Copies, kept: Uint32Array): void {
  const before = new Int32Array(twins.length);
  /** By row that is kept, the last copy that had it: what was sent to one copy twice tells nothing the second time. */
  const seenIn = copyOf.slice();
  let last = NO_ROW;
  /** The first of the rows at the end of the list that only the copy at hand has. */
  let own = NO_ROW;
  for (let at = 0; at < twins.length; at++) {
    const row = order === undefined ? at : order[at]!;
    const [twin, copy] = [twins[row]!, copyOf[row]!];
    if (own !== NO_ROW && (copyOf[own] !== copy || compareTimes(lanes, own, lanes, row) !== 0))
      own = NO_ROW;
    if (twin === NO_ROW) {
      before[row] = last;
      last = row;
      if (own === NO_ROW) own = row;
    } else if (seenIn[twin] !== copy) {
      seenIn[twin] = copy;
      if (own === NO_ROW) continue;
      const ownLast = last;
      last = before[own]!;
      before[own] = before[twin]!;
      before[twin] = ownLast;
      own = NO_ROW;
    }
  }
  for (let at = kept.length - 1, row = last; at >= 0; at--, row = before[row]!) kept[at] = row;
}

/**
 * Passes pushed rows to the pattern detector. It yields regularly, since detection takes longer
 * than the rest of a push.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { sliceRows } from "../../storage/chunk/replicas.ts";
import type { EntriesToLog } from "../../storage/wal/record.ts";

/**
 * Receives pushed rows. `accepted` lists the indexes of the accepted rows, or is undefined if all
 * were accepted. The bytes are valid only until the push ends.
 */
export type ObserveRows = (
  tenant: Tenant,
  stream: StreamId,
  rows: Block,
  accepted: Uint32Array | undefined,
) => void;

interface ObservedBatch<Stream extends StreamId> {
  readonly tenant: Tenant;
  /** `logged[i]` is the stream that the rows of `groups[i]` belong to. */
  readonly logged: readonly Stream[];
  readonly isWanted?: (stream: Stream) => boolean;
  readonly groups: readonly Pick<EntriesToLog, "rows" | "selection">[];
}

/** The number of rows passed to the observer before checking whether to yield to the event loop. */
const ROWS_PER_SLICE = 4096;

export async function observeAcceptedRows<Stream extends StreamId>(
  observe: ObserveRows,
  { tenant, logged, groups, isWanted }: ObservedBatch<Stream>,
  clock: Clock,
): Promise<void> {
  const pacer = new Pacer(clock, undefined, "ingest");
  for (const [index, group] of groups.entries()) {
    if (isWanted?.(logged[index]!) === false) continue;
    // Reading `rows` builds the stream's columns, which a replica needs only for those that it owns.
    const { rows, selection } = group;
    const count = selection?.length ?? rows.rows;
    for (let first = 0; first < count; first += ROWS_PER_SLICE) {
      const end = Math.min(count, first + ROWS_PER_SLICE);
      // A selection holds indexes into the whole block, so the selection is sliced instead.
      const passWholeBlock = selection !== undefined || count <= ROWS_PER_SLICE;
      observe(
        tenant,
        logged[index]!,
        passWholeBlock ? rows : sliceRows(rows, first, end),
        selection?.subarray(first, end),
      );
      await pacer.step();
    }
  }
}

/** Shows the rows of a push to whoever finds patterns in them. That takes longer than all the rest of a push, so it gives turns. */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { sliceRows } from "../../storage/chunk/replicas.ts";
import type { EntriesToLog } from "../../storage/wal/record.ts";

/** Told of rows that were taken, undefined for all of them. Their bytes go away with the push. */
export type ObserveRows = (
  tenant: Tenant,
  stream: StreamId,
  rows: Block,
  taken: Uint32Array | undefined,
) => void;

interface Taken {
  readonly tenant: Tenant;
  /** The stream of each group. */
  readonly logged: readonly StreamId[];
  readonly groups: readonly Pick<EntriesToLog, "rows" | "selection">[];
}

/** Rows between two checks of the time slice. */
const ROWS_AT_ONCE = 4096;

export async function observeAll(
  observe: ObserveRows,
  { tenant, logged, groups }: Taken,
  clock: Clock,
): Promise<void> {
  const pacer = new Pacer(clock, undefined, "ingest");
  for (const [at, { rows, selection }] of groups.entries()) {
    const count = selection?.length ?? rows.rows;
    for (let first = 0; first < count; first += ROWS_AT_ONCE) {
      const end = Math.min(count, first + ROWS_AT_ONCE);
      const isAll = selection !== undefined || count <= ROWS_AT_ONCE;
      observe(
        tenant,
        logged[at]!,
        isAll ? rows : sliceRows(rows, first, end),
        selection?.subarray(first, end),
      );
      await pacer.step();
    }
  }
}

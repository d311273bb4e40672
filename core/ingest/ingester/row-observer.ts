/**
 * Passes pushed rows to the pattern detector. It yields regularly, since detection takes longer
 * than the rest of a push.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { sliceRows } from "../../storage/chunk/replicas.ts";

/** Receives accepted rows. Their bytes are valid only until the push ends. */
export type ObserveRows = (tenant: Tenant, stream: StreamId, rows: Block) => void;

/** The number of rows passed to the observer before checking whether to yield to the event loop. */
const ROWS_PER_SLICE = 4096;

export async function observeAcceptedRows(
  observe: ObserveRows,
  tenant: Tenant,
  accepted: Iterable<{ readonly stream: StreamId; readonly rows: Block }>,
  clock: Clock,
): Promise<void> {
  const pacer = new Pacer(clock, undefined, "ingest");
  for (const { stream, rows } of accepted) {
    for (let first = 0; first < rows.rows; first += ROWS_PER_SLICE) {
      const end = Math.min(rows.rows, first + ROWS_PER_SLICE);
      observe(tenant, stream, end - first === rows.rows ? rows : sliceRows(rows, first, end));
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
  }
}

/**
 * Passes pushed rows to the pattern detector. It yields regularly, since detection takes longer
 * than the rest of a push.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { RowRange } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";

/** Receives accepted rows. Their bytes are valid only until the push ends. */
export type ObserveRows = (
  tenant: Tenant,
  stream: StreamId,
  batch: Block,
  first: number,
  end: number,
) => void;

/** The number of rows passed to the observer before checking whether to yield to the event loop. */
const ROWS_PER_SLICE = 4096;

export async function observeAcceptedRows(
  observe: ObserveRows,
  tenant: Tenant,
  accepted: Iterable<RowRange & { readonly stream: StreamId }>,
  clock: Clock,
): Promise<void> {
  const pacer = new Pacer(clock, undefined, "ingest");
  for (const { stream, batch, first, end } of accepted) {
    for (let row = first; row < end; row += ROWS_PER_SLICE) {
      observe(tenant, stream, batch, row, Math.min(end, row + ROWS_PER_SLICE));
      const pause = pacer.step();
      if (pause !== undefined) await pause;
    }
  }
}

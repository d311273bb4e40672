/** The context of a whole query, with the Scanner interface through which it reads log rows. */

import type { CacheRegion } from "../../../lib/cache/cache.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { ScannedBlock, ScanRequest, Sequence } from "../spans/scan-request.ts";
import type { CachedRows } from "./scanned-chunks.ts";

export interface QueryContext extends ScanContext {
  readonly scanner: Scanner;
  /** Past the series limit, the first series are returned with a warning in place of an error. */
  readonly partialSeries?: boolean;
}

export interface Scanner {
  /**
   * Yields blocks in time order: by their first row in a forward scan, and by their last row in a
   * backward scan. Blocks that start outside the requested range come first, in any order. The blocks
   * of one stream are deduplicated and do not overlap. Rows always ascend within a block, and some
   * may lie outside the range. Ending the iteration stops the scan.
   */
  scan(request: ScanRequest, context: ScanContext): AsyncIterable<ScannedBlock>;
  /**
   * Set if the inputs are sequences, such as files. Log queries then keep the inputs' line order,
   * and `scan` sorts rows only within each block.
   */
  readonly sequences?: ((request: ScanRequest, context: ScanContext) => Sequence[]) | undefined;
  /**
   * Scans for a metric query, and adds the samples of the deduplicated rows to `leaves`, the plan's
   * range aggregations.
   */
  aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext): Promise<void>;
  /** Whether `aggregate` keeps the states of panes for later queries. */
  readonly cachesPanes?: boolean;
  /** Where log queries keep their rows. `scope` names the source, and the form of the rows. */
  readonly rowCache?:
    | { readonly region: CacheRegion<CachedRows>; readonly scope: string }
    | undefined;
}

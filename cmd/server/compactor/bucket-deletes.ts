/**
 * Applies delete requests for CLI commands that read a bucket without a server. Deleted lines stay
 * in their chunks until the compactor rewrites those, so every reader must filter them out.
 */

import type { Tenant } from "../../../core/model/tenant.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import { BucketDeleteRequests, byAge } from "../../../core/storage/deletes/bucket-request-store.ts";
import { FilteredSource } from "../../../core/storage/deletes/filtered-source.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { runtime } from "../../platform/runtime.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";

/** Returns a source of the buckets' logs that omits the lines matched by their delete requests. */
export function withoutDeletedLines(buckets: Buckets): LogSource {
  const { clock, search } = runtime;
  const logger = stderrLogger("warn");
  const stores = new Set(buckets.all.map(({ objects }) => objects));
  const requestStores = Array.from(
    stores,
    (objects) => new BucketDeleteRequests({ objects, clock, logger }),
  );
  const list = async (tenant?: Tenant) => {
    const lists = await Promise.all(requestStores.map((store) => store.list(tenant)));
    return lists.flat().sort(byAge);
  };
  const listUnreadable = () => requestStores.flatMap((store) => store.listUnreadable());
  const deps = { requests: { list, listUnreadable }, limits: COMMAND_LIMITS, meter: NOOP_METER };
  const activeDeletes = new ActiveDeletes({ ...deps, clock, logger, search });
  return new FilteredSource(buckets.source, activeDeletes);
}

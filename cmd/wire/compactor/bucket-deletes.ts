/** Applies the delete requests in a bucket when it is read without a server. */
import { ActiveDeletes } from "../../../core/deletes/active.ts";
import { BucketDeleteRequests, byAge } from "../../../core/deletes/bucket-home.ts";
import { FilteredSource } from "../../../core/deletes/filtered-source.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import { UNMETERED } from "../../../core/ports/meter.ts";
import type { Buckets } from "../../../core/store/objects/buckets.ts";
import { COMMAND_LIMITS } from "../query/command-limits.ts";
import { runtime } from "../runtime.ts";
import { stderrJournal } from "../telemetry/journal.ts";

export function withoutDeletedLines(buckets: Buckets): LogSource {
  const { clock, search } = runtime;
  const journal = stderrJournal("warn");
  const stores = new Set(buckets.all.map(({ objects }) => objects));
  const homes = Array.from(
    stores,
    (objects) => new BucketDeleteRequests({ objects, clock, journal }),
  );
  const list = async (tenant?: Tenant) => {
    const lists = await Promise.all(homes.map((home) => home.list(tenant)));
    return lists.flat().sort(byAge);
  };
  const unread = () => homes.flatMap((home) => home.unread());
  const parts = { requests: { list, unread }, limits: COMMAND_LIMITS, meter: UNMETERED };
  return new FilteredSource(
    buckets.source,
    new ActiveDeletes({ ...parts, clock, journal, search }),
  );
}

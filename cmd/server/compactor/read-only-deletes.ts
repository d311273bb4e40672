/**
 * Hides the lines of pending delete requests on a read-only server. It reads Loki's requests where
 * they are, because importing them would write to the bucket.
 */
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import { FilteredSource } from "../../../core/storage/deletes/filtered-source.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import { type Deletes, openBucketRequests, resolveDeleteRequestStore } from "./deletes.ts";
import { readLokiDeleteRequests } from "./loki-deletes.ts";

const NO_COUNTS = { linesMatched: 0, linesRemoved: 0, chunksRemoved: 0, chunksRewritten: 0 };

export async function openReadOnlyDeletes(
  settings: AppSettings,
  telemetry: { readonly logger: Logger; readonly meter: Meter },
): Promise<Deletes> {
  const filters = await openStoredFilters(settings, telemetry);
  return {
    requests: undefined,
    routes: [],
    filters,
    generation: (tenants) => filters.generation(tenants),
    withoutDeletedLines: (source) => new FilteredSource(source, filters),
    close: async () => {},
  };
}

/** Returns the filters of the requests that lokits and Loki have stored. It writes nothing. */
export async function openStoredFilters(
  settings: AppSettings,
  telemetry: { readonly logger: Logger; readonly meter: Meter },
): Promise<ActiveDeletes> {
  const { clock } = runtime;
  const { objects } = await resolveDeleteRequestStore(settings);
  const own = await openBucketRequests(settings, telemetry.logger);
  // A processed request must outlast cached index files, but Loki does not record when it finished.
  const lastPendingMs = new Map<string, number>();
  const withReceipt = (request: DeleteRequest): DeleteRequest => {
    const key = `${request.tenant}/${request.id}/${request.part}`;
    if (request.status === "received") {
      lastPendingMs.set(key, clock.nowMs());
      return request;
    }
    return { ...request, receipt: { ...NO_COUNTS, processedMs: lastPendingMs.get(key) ?? 0 } };
  };
  const requests = {
    list: async () => [
      ...(await own.list()),
      ...((await readLokiDeleteRequests(settings, objects)) ?? []).map(withReceipt),
    ],
    listUnreadable: () => own.listUnreadable(),
  };
  return new ActiveDeletes({ ...telemetry, requests, limits: settings.limits, clock });
}

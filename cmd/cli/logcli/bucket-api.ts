/**
 * Lets commands such as `lokits labels --store …` work without a server. They normally call Loki's
 * HTTP API, so this file runs the server's own routes in this process, on top of the bucket. It is
 * imported on demand, so that other commands do not load the storage code.
 */

import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import { mountRoutes } from "../../../core/server/http/router.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../../core/server/http/services.ts";
import { TENANT_HEADER } from "../../../core/server/http/tenant.ts";
import { detectedRoutes } from "../../../core/server/routes/detected-routes.ts";
import { indexRoutes } from "../../../core/server/routes/index-routes.ts";
import { labelRoutes } from "../../../core/server/routes/label-routes.ts";
import { Metrics } from "../../../core/server/telemetry/metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { withoutDeletedLines } from "../../server/compactor/bucket-deletes.ts";
import { COMMAND_LIMITS } from "../../stores/command-limits.ts";
import { openBuckets } from "../../stores/open-buckets.ts";
import { createRemoteSchemaConfigReader } from "../../stores/remote-schema.ts";
import type { Flags } from "../../terminal/flags.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { resolveBucketTenant } from "../query/bucket.ts";

interface BucketLocation {
  readonly store: string | undefined;
  readonly config: string | undefined;
}

/** Opens a bucket and creates an in-process querier for it that hides deleted lines. */
export async function openBucketQuerier(flags: Flags, location: BucketLocation) {
  const readConfig = await createRemoteSchemaConfigReader(flags, location);
  const buckets = await openBuckets({
    ...location,
    readConfig,
    logger: NOOP_LOGGER,
    mustExist: true,
  });
  const tenant = await resolveBucketTenant(buckets, flags.text("org-id"));
  const limits = {
    forTenant: () => ({ ...COMMAND_LIMITS.forTenant(tenant), volumeEnabled: true }),
  };
  const query = new Querier({ sources: [withoutDeletedLines(buckets)], limits, ...runtime });
  return { query, buckets, tenant, limits };
}

/** Returns the bucket's implementation of `LokiApi` (see loki-api.ts). */
export async function openBucketApi(flags: Flags, location: BucketLocation, signal?: AbortSignal) {
  const { query, buckets, tenant, limits } = await openBucketQuerier(flags, location);
  const services = { limits, clock: runtime.clock, metrics: new Metrics() };
  const context = { getQueryService: () => query, services, settings: DEFAULT_HTTP_SETTINGS };
  const routes = [...labelRoutes(context), ...indexRoutes(context), ...detectedRoutes(context)];
  const app = mountRoutes(routes, {
    prefix: "",
    tenantSettings: DEFAULT_HTTP_SETTINGS,
    // In-process requests need no instrumentation, so the observer does nothing.
    observer: { begin: () => () => {} },
  });
  const bounds = await buckets.bounds(tenant);
  return {
    get: async (path: string, query: URLSearchParams): Promise<unknown> => {
      const request = new Request(`http://bucket${path}?${query}`, {
        headers: { [TENANT_HEADER]: tenant },
        signal: signal ?? null,
      });
      const response = await app.fetch(request);
      if (!response.ok) throw new Error((await response.text()).trim());
      return await response.json();
    },
    timeRangeParams: () => {
      const { start, end } = parseTimeRangeFlags(flags, runtime.clock.now());
      const bucketStartMs = BigInt(bounds.fromMs);
      // The bucket's upper bound is inclusive, but `end` is exclusive.
      const bucketEndMs = BigInt(bounds.throughMs + 1);
      return new URLSearchParams({
        start: String(start ?? bucketStartMs * 1_000_000n),
        end: String(end ?? bucketEndMs * 1_000_000n),
      });
    },
  };
}

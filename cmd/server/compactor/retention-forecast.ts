/**
 * Creates the HTTP route that forecasts how much stored data retention will delete, without
 * deleting anything. The web UI shows the forecast on its storage screen.
 */
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Route } from "../../../core/server/http/route.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { retentionRoutes } from "../../../core/server/routes/retention-routes.ts";
import { compactorSettings } from "../../../core/server/settings/compactor-settings.ts";
import { createRetentionForecast } from "../../../core/storage/compactor/retention-forecast.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";

export function createRetentionForecastRoutes(
  { loaded: { config }, schema, limits, http }: AppSettings,
  buckets: Buckets,
  unflushed: LogSource | undefined,
): Route[] {
  // The forecast uses the compactor's settings, except those for delete requests.
  const { deletes: _, ...compactionSettings } = compactorSettings(config);
  const forecast = createRetentionForecast(
    {
      ...runtime,
      ...compactionSettings,
      locations: listIndexLocations(buckets),
      schema,
      tenantLimits: limits,
    },
    unflushed,
  );
  const readFreeDiskBytes = async () => (await buckets.all.at(-1)!.measureDisk?.())?.free;
  return retentionRoutes({ forecast, freeBytes: readFreeDiskBytes, limits, settings: http });
}

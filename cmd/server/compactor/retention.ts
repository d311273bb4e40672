/** Wires the retention forecast route to a server's buckets. */
import { statfs } from "node:fs/promises";
import type { Route } from "../../../core/server/http/route.ts";
import { retentionRoutes } from "../../../core/server/routes/retention-routes.ts";
import { compactorSettings } from "../../../core/server/settings/compactor-settings.ts";
import { createRetentionForecast } from "../../../core/storage/compactor/retention-forecast.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import { listIndexLocations } from "./compactor.ts";

export function wireRetentionRoutes(
  { loaded: { config }, schema, limits, http }: AppSettings,
  buckets: Buckets,
): Route[] {
  const { deletes: _, ...compactionSettings } = compactorSettings(config);
  const forecast = createRetentionForecast({
    ...runtime,
    ...compactionSettings,
    locations: listIndexLocations(buckets),
    schema,
    tenantLimits: limits,
  });
  const freeBytes = async () => {
    if (schema.at(-1)?.objectStore !== "filesystem") return undefined;
    // The directory does not exist until the first chunk is stored.
    const disk = await statfs(config.text("storage_config.filesystem.directory")).catch(
      () => undefined,
    );
    return disk && disk.bavail * disk.bsize;
  };
  return retentionRoutes({ forecast, freeBytes, limits, settings: http });
}

/** The route that tells of retention, over the buckets of a server. */
import { statfs } from "node:fs/promises";
import type { Route } from "../../../core/server/http/route.ts";
import { retentionRoutes } from "../../../core/server/routes/retention-routes.ts";
import { compactorSettings } from "../../../core/server/settings/compactor-settings.ts";
import { outlookOf } from "../../../core/storage/compactor/outlook.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { AppSettings } from "../config.ts";
import { sitesOf } from "./compactor.ts";

export function retentionOf(
  { loaded: { config }, schema, limits, http }: AppSettings,
  buckets: Buckets,
): Route[] {
  const { deletes: _, ...pass } = compactorSettings(config);
  const outlook = outlookOf({
    ...runtime,
    ...pass,
    sites: sitesOf(buckets),
    schema,
    tenantLimits: limits,
  });
  const freeBytes = async () => {
    if (schema.at(-1)?.objectStore !== "filesystem") return undefined;
    // The folder is not there before somebody has stored a chunk.
    const disk = await statfs(config.text("storage_config.filesystem.directory")).catch(
      () => undefined,
    );
    return disk && disk.bavail * disk.bsize;
  };
  return retentionRoutes({ outlook, freeBytes, limits, settings: http });
}

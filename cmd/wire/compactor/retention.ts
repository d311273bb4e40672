/** The route that tells of retention, over the buckets of a server. */
import { statfs } from "node:fs/promises";
import { outlookOf } from "../../../core/compactor/outlook.ts";
import { retentionRoutes } from "../../../core/http/retention-routes.ts";
import type { Route } from "../../../core/http/route.ts";
import { compactorSettings } from "../../../core/settings/compactor-settings.ts";
import type { Buckets } from "../../../core/store/objects/buckets.ts";
import type { AppSettings } from "../config.ts";
import { runtime } from "../runtime.ts";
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

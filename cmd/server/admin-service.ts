/**
 * Connects the HTTP status routes (`/ready`, `/services`, `/config`, `/log_level` and the build
 * information) to the running server. Their handlers see only the `Admin` interface created here.
 */
import type { Admin } from "../../core/server/http/services.ts";
import type { ModuleManager } from "../../core/server/lifecycle/module-manager.ts";
import type { LineLogger } from "../../core/server/telemetry/logger.ts";
import { BUILD } from "../platform/version.ts";
import type { AppSettings } from "./config.ts";

export function createAdmin(
  settings: AppSettings,
  { modules, logger }: { readonly modules: ModuleManager; readonly logger: LineLogger },
): Admin {
  return {
    ready: () => modules.ready(),
    config: settings.printConfig,
    services: () => modules.states(),
    logLevel: () => logger.level,
    setLogLevel: (level) => {
      logger.level = level;
    },
    build: BUILD,
  };
}

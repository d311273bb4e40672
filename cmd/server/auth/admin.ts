/** Supplies the data for `/ready`, `/services`, `/config` and `/buildinfo`. */
import type { Admin } from "../../../core/server/http/services.ts";
import type { ModuleManager } from "../../../core/server/lifecycle/module-manager.ts";
import type { LineLogger } from "../../../core/server/telemetry/logger.ts";
import { BUILD } from "../../platform/version.ts";
import type { AppSettings } from "../config.ts";

export function createAdmin(
  settings: AppSettings,
  { target, logger }: { readonly target: ModuleManager; readonly logger: LineLogger },
): Admin {
  return {
    ready: () => target.ready(),
    config: settings.printConfig,
    services: () => target.states(),
    logLevel: () => logger.level,
    setLogLevel: (level) => {
      logger.level = level;
    },
    build: BUILD,
  };
}

/** What `/ready`, `/services`, `/config` and `/buildinfo` tell of this process. */
import type { Admin } from "../../../core/server/http/services.ts";
import type { Target } from "../../../core/server/lifecycle/target.ts";
import type { LineJournal } from "../../../core/server/telemetry/journal.ts";
import { BUILD } from "../../platform/version.ts";
import type { AppSettings } from "../config.ts";

export function makeAdmin(
  settings: AppSettings,
  { target, journal }: { readonly target: Target; readonly journal: LineJournal },
): Admin {
  return {
    ready: () => target.ready(),
    config: settings.printConfig,
    services: () => target.states(),
    logLevel: () => journal.level,
    setLogLevel: (level) => {
      journal.level = level;
    },
    build: BUILD,
  };
}
